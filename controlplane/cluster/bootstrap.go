package cluster

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// bootstrap decides whether and how a node may start, given the data in its directory.
//
// A node that lost its disk has forgotten its votes and the writes that it acknowledged, so it must not return under
// the same raft ID. A node that joins gets a new ID. An initial voter cannot, so it first asks the other initial voters
// whether it had data before. With Config.Join, it waits for their responses, and then joins as a new member.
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
		return n.resume(log)
	}
	if exists || n.identity.hasStarted() {
		return fmt.Errorf("%w: %s is missing or empty. %s", ErrForgotten, filepath.Join(n.cfg.Dir, logName), n.recoveryAdvice())
	}
	founds, err := n.shouldFound(ctx)
	if err != nil {
		return err
	}
	if err := n.assignRaftID(log, founds); err != nil {
		return err
	}
	// An empty initial voter of a restored cluster waits for the restored state. With a first entry of its own, it could
	// win an election with the votes of other empty nodes.
	if !founds || n.metRestoredPeer.Load() {
		return nil
	}
	return n.found(log)
}

// resume prepares the start of a node that has data. Its identity file may have been deleted.
func (n *Node) resume(log LogStore) error {
	id, err := n.storedRaftID(log)
	if err != nil {
		return err
	}
	if err := n.identity.setRaftID(id); err != nil {
		return err
	}
	return n.identity.setStarted()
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
	if err := n.admission.cluster.setUnlessIdentified(Identity{Origin: foundedOrigin}); err != nil {
		return err
	}
	return n.identity.setFounded()
}

// shouldFound reports whether a node without data starts as an initial voter. Otherwise it waits to be added.
func (n *Node) shouldFound(ctx context.Context) (bool, error) {
	if len(n.cfg.Bootstrap) == 0 {
		return false, nil
	}
	// The node asks as the initial voter that it would be.
	if err := n.identity.setRaftID(n.cfg.ID); err != nil {
		return false, err
	}
	if len(n.cfg.Join) > 0 {
		return n.discoverCluster(ctx)
	}
	return true, n.checkPeersForLostData(ctx)
}

// checkPeersForLostData runs when this node has no data. It returns an error if another initial voter shows that this
// node's name has had another data directory.
func (n *Node) checkPeersForLostData(ctx context.Context) error {
	refusals := make([]error, len(n.cfg.Bootstrap))
	var group sync.WaitGroup
	for i, s := range n.cfg.Bootstrap {
		if s.ID != n.cfg.ID {
			group.Go(func() { refusals[i] = n.checkPeerForLostData(ctx, s) })
		}
	}
	group.Wait()
	return cmp.Or(refusals...)
}

func (n *Node) checkPeerForLostData(ctx context.Context, peer Server) error {
	response, err := n.sendIntroduce(ctx, peer.Address)
	members := response.GetMembers()
	switch {
	case status.Code(err) == codes.FailedPrecondition:
		return fmt.Errorf("%w: node %s: %w", ErrForgotten, peer.ID, err)
	case err != nil, NameOf(response.GetId()) != peer.ID:
		// A majority of the initial voters can start without the others.
		return nil
	case CheckName(n.cfg.ID, members) != nil:
		return fmt.Errorf("%w: node %s: %w", ErrForgotten, peer.ID, nameTakenError(n.cfg.ID))
	case len(members) > 0 && !slices.Contains(members, n.cfg.ID):
		return fmt.Errorf("node %s has no data, and is %w that node %s is in: start it with --join %s",
			n.cfg.ID, ErrNoMember, peer.ID, peer.Address)
	}
	if response.GetNode().GetCluster().GetRestoredUnixNano() != 0 {
		n.metRestoredPeer.Store(true)
	}
	return n.recordIntroduction(response)
}

// initialConfiguration returns the membership that a cluster begins with.
func initialConfiguration(servers []Server) (c raft.Configuration) {
	for _, s := range servers {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	return c
}
