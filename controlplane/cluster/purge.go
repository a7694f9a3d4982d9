package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/posternhq/postern/controlplane/state"
)

// This file removes unencrypted history from a node's disk. After the leader has encrypted (sealed) all
// records, their old contents remain in the log, in raft snapshots and in the free pages of raft.db. Each
// node takes new raft snapshots until normal retention has deleted the old snapshots and entries, so the
// log always reaches back to the older retained snapshot. The node then rewrites raft.db to drop the free
// pages.

const (
	// purgeCheckInterval is how often a node checks whether it must delete old log entries and snapshots that may
	// contain unencrypted records.
	purgeCheckInterval = 200 * time.Millisecond
	// purgePause is the pause between the raft snapshots that a purge takes. Snapshot names contain the
	// time in milliseconds, so the pause keeps the names distinct.
	purgePause = 10 * time.Millisecond
	// purgedKey is a key in raft's stable store. Its value is the log index before which all entries and
	// snapshots have been erased from disk.
	purgedKey = "PurgedBefore"
)

// rewriter is a LogStore whose file may contain entries that were deleted.
type rewriter interface {
	// rewrite replaces the file with one that contains only the current entries and values.
	rewrite() error
}

// runPurgeLoop removes old log entries and raft snapshots from this node's disk, because they may contain
// records in clear text or under an old key. It does so each time the leader has finished encrypting all
// records, which it marks by writing the key's ID into the Sealing record. It runs until ctx ends. A purge
// that is interrupted is repeated at the next start.
func (n *Node) runPurgeLoop(ctx context.Context, r *raft.Raft, log LogStore, kept *trackedSnapshotStore) {
	var purged uint64
	for pause := purgeCheckInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		sealing := n.store.View().Get(state.SealingRecordKey())
		before := sealing.GetModifyIndex()
		if sealing.GetSealing().GetKeyId() == "" || before == purged {
			continue
		}
		err := n.purgeHistoryBefore(r, log, kept, before)
		switch {
		case err == nil:
			purged = before
			pause = purgeCheckInterval
		case errors.Is(err, raft.ErrNothingNewToSnapshot), errors.Is(err, raft.ErrRaftShutdown):
			// After a start, raft takes no snapshot until it has applied an entry, so try again later.
		default:
			n.cfg.Logger.Warn("unencrypted history is still on disk; retrying", "error", err)
			pause = min(2*pause, time.Minute)
		}
	}
}

// purgeHistoryBefore removes the entries and raft snapshots before an index from the disk, unless that has been done.
func (n *Node) purgeHistoryBefore(r *raft.Raft, log LogStore, kept *trackedSnapshotStore, before uint64) error {
	purged, err := log.GetUint64([]byte(purgedKey))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return fmt.Errorf("read the index of the last purge: %w", err)
	}
	if purged >= before {
		return nil
	}
	for taken := 0; ; taken++ {
		found, err := hasHistoryBefore(log, kept, before)
		if err != nil {
			return err
		}
		if !found {
			break
		}
		if taken > retainedSnapshots {
			return fmt.Errorf("entries or raft snapshots before index %d were not deleted", before)
		}
		time.Sleep(purgePause)
		if err := r.Snapshot().Error(); err != nil {
			return fmt.Errorf("take a raft snapshot: %w", err)
		}
	}
	if file, ok := log.(rewriter); ok {
		if err := file.rewrite(); err != nil {
			return fmt.Errorf("rewrite %s: %w", logName, err)
		}
	}
	if err := log.SetUint64([]byte(purgedKey), before); err != nil {
		return fmt.Errorf("record the purge: %w", err)
	}
	n.cfg.Logger.Info("history purged", "index", before)
	return nil
}

// hasHistoryBefore reports whether the log or a raft snapshot has state from before an index.
func hasHistoryBefore(log LogStore, kept *trackedSnapshotStore, before uint64) (bool, error) {
	first, err := log.FirstIndex()
	if err != nil {
		return false, fmt.Errorf("find the first index of the log: %w", err)
	}
	all, err := kept.List()
	if err != nil {
		return false, fmt.Errorf("list the raft snapshots: %w", err)
	}
	return first != 0 && first < before || len(all) > 0 && all[len(all)-1].Index < before, nil
}
