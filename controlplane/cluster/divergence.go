package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/buildinfo"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

const (
	// comparePauseFactor sets the pause between two comparisons of this node's state with the leader's. The pause
	// is this multiple of the time that hashing the state took, which limits the cost to about 1% of a
	// core.
	comparePauseFactor = 100
	// compareTimeout limits the wait for the leader's hash and for the entries up to its index.
	compareTimeout = 30 * time.Second
	// maxRecordedViews is how many versions of its state a follower buffers while it waits for the leader's
	// state hash. The comparison works if the leader is at most this many log entries ahead.
	maxRecordedViews = 256
)

// buildID identifies this program's version and commit. Nodes compare their state hashes only if their builds
// match. Different builds could hash the same state differently, because unknown protobuf fields are
// encoded in a different order.
var buildID = buildinfo.Version + " " + buildinfo.Commit()

// StateHash returns the hash of this node's newest state, which followers compare with their own to detect
// divergence.
func (s *PeerServer) StateHash(context.Context, *clusterv1.StateHashRequest) (*clusterv1.StateHashResponse, error) {
	v := s.node.store.View()
	sum := v.Hash()
	return &clusterv1.StateHashResponse{Index: v.Index(), Hash: sum[:], Build: buildID}, nil
}

// DescribeDivergence describes how this node's state differed from the leader's at the last comparison. It
// is empty if they were equal. The comparison can't tell which of the two is wrong.
func (n *Node) DescribeDivergence() string {
	if d := n.divergence.Load(); d != nil {
		return *d
	}
	return ""
}

// runDivergenceCheckLoop periodically compares this node's state with the leader's, until ctx ends.
func (n *Node) runDivergenceCheckLoop(ctx context.Context) {
	for pause := n.cfg.CompareInterval; sched.Sleep(ctx, pause); {
		leader, address := n.Leader()
		if leader == n.cfg.ID {
			// A leader has nothing to compare with, so clear any earlier finding. The followers now compare
			// their states with this node's.
			n.divergence.Store(nil)
			continue
		}
		if leader == "" || n.cfg.PeerConn == nil {
			continue
		}
		own, theirs, err := n.fetchLeaderHashAndLocalView(ctx, address)
		if err != nil {
			n.cfg.Logger.Debug("the state was not compared with the leader's", "error", err)
			continue
		}
		began := time.Now()
		sum := own.Hash()
		pause = max(n.cfg.CompareInterval, comparePauseFactor*time.Since(began))
		if bytes.Equal(sum[:], theirs) {
			n.divergence.Store(nil)
			continue
		}
		text := fmt.Sprintf("its state has diverged from that of the leader %s: the hashes differ at version %d", leader, own.Index())
		if n.divergence.Swap(&text) == nil {
			n.cfg.Logger.Error("this node's state has diverged from the leader's; run postern doctor",
				"leader", leader, "index", own.Index())
		}
	}
}

// fetchLeaderHashAndLocalView asks the leader for the hash of its state. It returns that hash together with this
// node's own state at the same log index, so that the two can be compared.
func (n *Node) fetchLeaderHashAndLocalView(ctx context.Context, address string) (own *state.View, theirs []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return nil, nil, err
	}
	// The leader's hash will be for a log index that is not known yet, and writes continue meanwhile. So
	// start recording each version of the local state before sending the request.
	views := make(chan *state.View, maxRecordedViews)
	n.fsm.recording.Store(&views)
	defer n.fsm.recording.Store(nil)
	own = n.store.View()
	response, err := clusterv1.NewPeerClient(conn).StateHash(ctx, &clusterv1.StateHashRequest{})
	if err != nil {
		return nil, nil, err
	}
	if response.GetBuild() != buildID {
		return nil, nil, fmt.Errorf("the leader runs another build, %s", response.GetBuild())
	}
	for own.Index() < response.GetIndex() {
		select {
		case own = <-views:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
	if own.Index() != response.GetIndex() {
		return nil, nil, errors.New("this node has no View at the leader's index")
	}
	return own, response.GetHash(), nil
}
