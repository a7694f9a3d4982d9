package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

const (
	// introduceTimeout limits one Introduce call, in which two nodes exchange their IDs and addresses. A
	// slower peer counts as unreachable.
	introduceTimeout = time.Second
	// maxIntroduceInterval is the retry interval for peers that have not answered yet.
	maxIntroduceInterval = 2 * time.Second
)

// bootstrap decides whether and how a node may start, given the data in its directory.
//
// A voter that lost its disk has forgotten its votes and the writes that it acknowledged. If it returned
// under the same ID, it could help elect a leader that lacks an acknowledged write. So bootstrap refuses
// two cases: a directory whose log is gone, and a new directory for a node ID that a peer remembers with a
// different directory. It cannot detect the second case while all such peers are unreachable; see
// DESIGN.md. With Config.Join, the node waits for its peers instead, and then joins as a new member.
func (n *Node) bootstrap(ctx context.Context, log LogStore, snapshots raft.SnapshotStore) error {
	if n.identity.Removed {
		return n.removedError()
	}
	if n.identity.Diverged != "" {
		return n.divergedError(n.identity.Diverged)
	}
	exists, err := raft.HasExistingState(log, log, snapshots)
	if err != nil {
		return fmt.Errorf("look for existing state: %w", err)
	}
	// Use the stored term to tell whether the log has survived, because every node with data has stored a
	// term. A raft snapshot is not enough: it lacks the node's votes and the entries acknowledged after the
	// snapshot.
	term, err := log.GetUint64([]byte(keyCurrentTerm))
	if err == nil && term == firstTerm && n.wasFoundingInterrupted(snapshots) {
		return n.found(log)
	}
	if exists && err == nil && term > 0 {
		return n.identity.setStarted()
	}
	if exists || n.identity.hasStarted() {
		return fmt.Errorf("%w: %s is missing or empty. %s", ErrForgotten, filepath.Join(n.cfg.Dir, logName), n.recoveryAdvice())
	}
	founds, err := n.shouldFound(ctx)
	if err != nil {
		return err
	}
	if !founds {
		n.startedEmpty.Store(true)
		return nil
	}
	return n.found(log)
}

// wasFoundingInterrupted reports whether a node in the first term has not finished found. No leader has that term, so
// only found and Restore store it, and Restore also writes a snapshot.
func (n *Node) wasFoundingInterrupted(snapshots raft.SnapshotStore) bool {
	kept, err := snapshots.List()
	return err == nil && len(kept) == 0 && len(n.cfg.Bootstrap) > 0 && !n.identity.hasStarted()
}

// found writes the first term and the first entry of a new cluster. Every initial voter does so itself. That is safe
// because they all write the same entry, whichever of them is then elected.
//
// Unlike raft.BootstrapCluster, found can be repeated after a crash between the two writes.
func (n *Node) found(log LogStore) error {
	if err := log.SetUint64([]byte(keyCurrentTerm), firstTerm); err != nil {
		return fmt.Errorf("write the first term: %w", err)
	}
	entry := &raft.Log{
		Index: 1,
		Term:  firstTerm,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(initialConfiguration(n.cfg.Bootstrap)),
	}
	if err := log.StoreLog(entry); err != nil {
		return fmt.Errorf("write the first entry: %w", err)
	}
	return n.identity.setFounded()
}

// shouldFound reports whether a node without data starts as an initial voter. Otherwise it waits to be added.
func (n *Node) shouldFound(ctx context.Context) (bool, error) {
	switch {
	case len(n.cfg.Bootstrap) == 0:
		return false, nil
	case len(n.cfg.Join) > 0:
		return n.discoverCluster(ctx)
	}
	return true, n.checkPeersForLostData(ctx)
}

// checkPeersForLostData runs when this node has no data. It asks all other initial voters whether they remember this
// node's ID with an earlier data directory, which would mean that the data was lost.
func (n *Node) checkPeersForLostData(ctx context.Context) error {
	refusals := make([]error, len(n.cfg.Bootstrap))
	var group sync.WaitGroup
	for i, s := range n.cfg.Bootstrap {
		if s.ID != n.cfg.ID {
			group.Go(func() {
				if err := n.exchangeIdentityWith(ctx, s.ID, s.Address); status.Code(err) == codes.FailedPrecondition {
					refusals[i] = fmt.Errorf("%w: node %s: %w", ErrForgotten, s.ID, err)
				}
			})
		}
	}
	group.Wait()
	for _, err := range refusals {
		if err != nil {
			return err
		}
	}
	return nil
}

// exchangeIdentityWith sends a peer this node's address and the random ID of its data directory (its instance ID),
// and receives the peer's in return. It fails if a different node responds at the address.
func (n *Node) exchangeIdentityWith(ctx context.Context, id, address string) error {
	if n.cfg.PeerConn == nil {
		return nil
	}
	resp, err := n.sendIntroduce(ctx, address)
	if err != nil {
		return err
	}
	if resp.GetId() != id {
		return fmt.Errorf("node %s is at %s, not %s", resp.GetId(), address, id)
	}
	known, err := n.recordPeerInstance(id, resp.GetInstance())
	if err != nil {
		return err
	}
	if known == resp.GetInstance() {
		n.recordIntroduction(id, resp.GetAddress(), resp.GetNode())
	}
	return nil
}

// recordIntroduction records the address and the release of an admitted peer whose instance is on record.
func (n *Node) recordIntroduction(id, address string, description *clusterv1.NodeDescription) {
	n.admission.recordAdmitted(id, description == nil)
	if address != "" {
		n.addresses.setAnnounced(id, address)
	}
}

// sendIntroduce sends this node's Introduce request to the node at an address, and returns the response. If the error
// wraps ErrOtherCluster, it returns the response too.
func (n *Node) sendIntroduce(ctx context.Context, address string) (*clusterv1.IntroduceResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return nil, err
	}
	response, err := clusterv1.NewPeerClient(conn).Introduce(ctx, &clusterv1.IntroduceRequest{
		Id:       n.cfg.ID,
		Instance: n.identity.instanceID(),
		Address:  n.cfg.Address,
		Node:     n.admission.describe(),
	})
	if err != nil {
		return nil, err
	}
	return response, n.admission.checkIntroduction(response)
}

// recordPeerInstance records which data directory (instance) the node with the given ID uses, and returns the instance
// that is on record afterward. If a current member is already known with a different instance, it keeps
// and returns the old one, so the caller can tell that the node's directory was replaced.
func (n *Node) recordPeerInstance(id, instance string) (known string, err error) {
	return n.identity.recordPeerInstance(id, instance, !n.mayBeMember(id))
}

// mayBeMember reports whether a node is a member. Until raft is running, it assumes that every node is.
func (n *Node) mayBeMember(id string) bool { return n.raft.Load() == nil || n.memberAddress(id) != "" }

// runIdentityExchangeLoop keeps sending this node's address and instance (the random ID of its data directory) to the
// members that have not exchanged them with it yet. The more members know the instance, the more likely one
// of them is to notice if this node returns with an empty disk. Members that know the address can reach a
// node that has moved.
func (n *Node) runIdentityExchangeLoop(ctx context.Context, r *raft.Raft) {
	var mu sync.Mutex
	refused := make(map[raft.ServerID]bool)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, maxIntroduceInterval) {
		var group sync.WaitGroup
		for _, s := range r.GetConfiguration().Configuration().Servers {
			mu.Lock()
			skip := refused[s.ID] || s.ID == raft.ServerID(n.cfg.ID) || n.addresses.getAnnounced(string(s.ID)) != ""
			mu.Unlock()
			if skip {
				continue
			}
			group.Go(func() {
				if n.exchangeIdentityAtKnownAddresses(ctx, s) {
					mu.Lock()
					defer mu.Unlock()
					refused[s.ID] = true
				}
			})
		}
		group.Wait()
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// exchangeIdentityAtKnownAddresses introduces this node to a peer, trying both its address in the membership and its
// address in the Bootstrap list. It reports whether the peer refused.
func (n *Node) exchangeIdentityAtKnownAddresses(ctx context.Context, s raft.Server) (refused bool) {
	try := []string{string(s.Address)}
	for _, f := range n.cfg.Bootstrap {
		if f.ID == string(s.ID) && f.Address != try[0] {
			try = append(try, f.Address)
		}
	}
	for _, address := range try {
		switch err := n.exchangeIdentityWith(ctx, string(s.ID), address); {
		case status.Code(err) == codes.FailedPrecondition:
			// The peer remembers a different data directory for this node's ID. This node does have its
			// data, so the peer's record is the outdated one.
			n.cfg.Logger.Warn("a peer expects this node to have another data directory", "peer", s.ID, "error", err)
			return true
		case err == nil:
			return false
		}
	}
	return false
}

// onConfigurationCommitted is called with each committed membership, in log order.
func (n *Node) onConfigurationCommitted(index uint64, c raft.Configuration) {
	n.addresses.applyConfiguration(c, index > n.lastAtStart.Load())
	if err := n.identity.pruneRemovedPeers(func(id string) bool { return inConfiguration(c, id) }); err != nil {
		n.cfg.Logger.Warn("can't write the node's identity", "error", err)
	}
}

func inConfiguration(c raft.Configuration, id string) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// initialConfiguration returns the membership that a cluster begins with.
func initialConfiguration(servers []Server) (c raft.Configuration) {
	for _, s := range servers {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	return c
}
