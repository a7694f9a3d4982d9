package cluster

import (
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
	if err := n.admission.cluster.setUnlessIdentified(Identity{Origin: foundedOrigin}); err != nil {
		return err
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
