package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

const (
	// comparePauseFactor sets the pause between two comparisons of this node's state with the leader's. The pause
	// is this multiple of the time that hashing the state took, which limits the cost to about 1% of a
	// core.
	comparePauseFactor = 100
	// compareTimeout limits the wait for another node's hash and for the entries up to its index.
	compareTimeout = 30 * time.Second
	// hashAttempts is how often a node asks other nodes for the hash of its own newest version. Under writes the first
	// attempt may fail, because only that request makes the other nodes retain older versions.
	hashAttempts = 3
)

// ErrDiverged is wrapped by the error with which a node stops when its state differs from the majority's.
var ErrDiverged = errors.New("the node's state has diverged")

// StateHash returns the hash of this node's state, which other nodes compare with their own to detect divergence.
func (s *PeerServer) StateHash(ctx context.Context, req *clusterv1.StateHashRequest) (*clusterv1.StateHashResponse, error) {
	n := s.node
	if len(req.GetHash()) > 0 {
		// A follower sends its hash when that differs from this node's.
		sched.Signal(n.disputed)
	}
	v := n.store.View()
	if req.GetIndex() != 0 {
		time.AfterFunc(compareTimeout, n.fsm.history.record(n.store))
		var err error
		if v, err = n.viewAt(ctx, req.GetIndex()); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
	}
	sum := v.Hash()
	return &clusterv1.StateHashResponse{Id: n.cfg.ID, Index: v.Index(), Hash: sum[:], Build: buildID()}, nil
}

// DescribeDivergence describes how this node's state differed from the leader's at the last comparison. It
// is empty if they were equal. A difference persists only while no majority shows which of the two is wrong.
func (n *Node) DescribeDivergence() string {
	if d := n.divergence.Load(); d != nil {
		return *d
	}
	return ""
}

// runDivergenceCheckLoop periodically compares this node's state with the leader's, until ctx ends. After a difference,
// both nodes ask the voters, and a node that the majority contradicts stops.
func (n *Node) runDivergenceCheckLoop(ctx context.Context) {
	if n.cfg.PeerConn == nil {
		return
	}
	for pause := n.cfg.CompareInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-n.disputed:
		case <-time.After(pause):
			differs, hashing, err := n.compareWithLeader(ctx)
			if err != nil {
				n.cfg.Logger.Debug("the state was not compared with the leader's", "error", err)
				continue
			}
			pause = max(n.cfg.CompareInterval, comparePauseFactor*hashing)
			if !differs {
				n.divergence.Store(nil)
				continue
			}
		}
		if finding := n.compareWithMajority(ctx); finding != "" {
			n.stopDiverged(finding)
			return
		}
	}
}

// compareWithLeader reports whether this node's state differs from the leader's, and how long hashing it took. It
// notifies the leader of a difference.
func (n *Node) compareWithLeader(ctx context.Context) (differs bool, hashing time.Duration, err error) {
	leader, address := n.Leader()
	switch leader {
	case n.cfg.ID:
		return false, 0, nil
	case "":
		return false, 0, ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	// The leader's hash will be for a log index that is not known yet, and writes continue meanwhile.
	stopRecording := n.fsm.history.record(n.store)
	defer stopRecording()
	before := n.store.View()
	theirs, err := n.fetchStateHash(ctx, leader, address, &clusterv1.StateHashRequest{})
	if err != nil {
		return false, 0, err
	}
	own, err := n.viewAt(ctx, theirs.GetIndex())
	if err != nil && n.store.View().Index() > before.Index() {
		// Too many entries were applied while the leader hashed its state. Name the version instead.
		own, theirs, err = n.fetchHashOfOwnVersion(ctx, leader, address)
	}
	if err != nil {
		return false, 0, err
	}
	began := time.Now()
	sum := own.Hash()
	hashing = time.Since(began)
	if bytes.Equal(sum[:], theirs.GetHash()) {
		return false, hashing, nil
	}
	text := fmt.Sprintf("its state has diverged from that of the leader %s: the hashes differ at version %d", leader, own.Index())
	if n.divergence.Swap(&text) == nil {
		n.cfg.Logger.Error("this node's state has diverged from the leader's; run postern doctor",
			"leader", leader, "index", own.Index())
	}
	// If the notification is lost, the next comparison repeats it.
	_, _ = n.fetchStateHash(ctx, leader, address, &clusterv1.StateHashRequest{Index: own.Index(), Hash: sum[:]})
	return true, hashing, nil
}

// fetchHashOfOwnVersion returns this node's newest View, and another node's hash of the same version.
func (n *Node) fetchHashOfOwnVersion(
	ctx context.Context, id, address string,
) (own *state.View, theirs *clusterv1.StateHashResponse, err error) {
	for range hashAttempts {
		own = n.store.View()
		theirs, err = n.fetchStateHash(ctx, id, address, &clusterv1.StateHashRequest{Index: own.Index()})
		if err == nil {
			break
		}
	}
	return own, theirs, err
}

// compareWithMajority describes how this node's state differs from the majority's. It returns "" if the states are
// equal, or if no majority has the same state.
func (n *Node) compareWithMajority(ctx context.Context) string {
	for range hashAttempts {
		own := n.store.View()
		if own.Index() == 0 {
			return ""
		}
		hash, majority := n.findMajority(ctx, own)
		if majority == nil {
			continue
		}
		if sum := own.Hash(); bytes.Equal(sum[:], hash) {
			return ""
		}
		return fmt.Sprintf("at version %d it differs from the state that the majority (%s) agrees on",
			own.Index(), strings.Join(majority, ", "))
	}
	return ""
}

// findMajority returns the hash that a majority of the voters has at the version of own, and the IDs of those voters.
// It returns nil if it finds no such majority. A single node is never enough.
func (n *Node) findMajority(ctx context.Context, own *state.View) ([]byte, []string) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	members := n.raft.Load().GetConfiguration().Configuration().Servers
	responses := make(chan *clusterv1.StateHashResponse, len(members))
	voters := 0
	for _, s := range members {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		asking.Go(func() {
			if n.isSelf(s.ID) {
				sum := own.Hash()
				responses <- &clusterv1.StateHashResponse{Id: n.cfg.ID, Hash: sum[:]}
				return
			}
			// After an error the response is nil, and the voter abstains.
			response, _ := n.fetchStateHash(ctx, NameOf(s.ID), n.addressOf(s), &clusterv1.StateHashRequest{Index: own.Index()})
			responses <- response
		})
	}
	holders := map[string][]string{}
	for range voters {
		response := <-responses
		if response == nil {
			continue
		}
		hash := string(response.GetHash())
		holders[hash] = append(holders[hash], response.GetId())
		if len(holders[hash]) > max(voters/2, 1) {
			slices.Sort(holders[hash])
			return response.GetHash(), holders[hash]
		}
	}
	return nil, nil
}

// fetchStateHash asks a node for a hash, and checks that the hash can be compared with this node's.
func (n *Node) fetchStateHash(
	ctx context.Context, id, address string, req *clusterv1.StateHashRequest,
) (*clusterv1.StateHashResponse, error) {
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return nil, err
	}
	response, err := clusterv1.NewPeerClient(conn).StateHash(ctx, req)
	switch {
	case err != nil:
		return nil, err
	case response.GetBuild() != buildID():
		return nil, fmt.Errorf("node %s runs another build, %s", id, response.GetBuild())
	case response.GetId() != id:
		return nil, fmt.Errorf("node %s is at %s, not %s", response.GetId(), address, id)
	}
	return response, nil
}

// stopDiverged ends Run, and marks the directory so that neither a restart nor a backup uses its state.
func (n *Node) stopDiverged(finding string) {
	// Cut raft off first. Handing over the leadership could send this state to a follower in a raft snapshot.
	n.gate.close()
	n.refreshLeadership()
	err := errors.Join(n.divergedError(finding), n.identity.setDiverged(finding))
	select {
	case n.failed <- err:
	default:
		// Another failure is already stopping the node.
	}
}

func (n *Node) divergedError(finding string) error {
	return fmt.Errorf("%w: %s. %s", ErrDiverged, finding, n.recoveryAdvice())
}
