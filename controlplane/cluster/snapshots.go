package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// trackedSnapshotStore wraps the raft snapshot store, and keeps a boundedLog informed about the snapshots that are
// taken.
type trackedSnapshotStore struct {
	raft.SnapshotStore
	log *boundedLog
	// minThreshold is the minimum growth of the log, in bytes, between two snapshots (Config.SnapshotBytes).
	minThreshold int64
	disk         *diskHealth
}

func newTrackedSnapshotStore(inner raft.SnapshotStore, log *boundedLog, least int64, disk *diskHealth) (*trackedSnapshotStore, error) {
	s := &trackedSnapshotStore{SnapshotStore: inner, log: log, minThreshold: least, disk: disk}
	log.listSnapshots = s.List
	kept, err := s.List()
	if err != nil {
		return nil, fmt.Errorf("list the raft snapshots: %w", err)
	}
	s.updateThreshold(0)
	if len(kept) > 0 {
		s.updateThreshold(kept[0].Size)
	}
	return s, nil
}

// updateThreshold sets how many bytes the log may grow before the next snapshot, given the size of the newest
// snapshot. A large state takes longer to write, so it is written less often.
func (s *trackedSnapshotStore) updateThreshold(newest int64) {
	s.log.snapshotThreshold.Store(min(max(newest, s.minThreshold), 2*s.minThreshold))
}

// Create implements raft.SnapshotStore.
func (s *trackedSnapshotStore) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	configuration raft.Configuration,
	configurationIndex uint64,
	t raft.Transport,
) (raft.SnapshotSink, error) {
	before := s.log.bytesSinceSnapshot.Load()
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, t)
	if err != nil {
		s.disk.recordFileError(err)
		return nil, err
	}
	return &countedSink{SnapshotSink: sink, store: s, logBytesAtStart: before}, nil
}

// countedSink counts the bytes of a raft snapshot as it is written. When the snapshot is complete, it
// resets the log's growth counter and sets when the next snapshot is due.
type countedSink struct {
	raft.SnapshotSink
	store *trackedSnapshotStore
	// logBytesAtStart is the log's count of bytes written since the previous snapshot, as of the start of this
	// snapshot.
	logBytesAtStart int64
	size            int64
	closed          bool
}

// Write implements raft.SnapshotSink.
func (c *countedSink) Write(b []byte) (int, error) {
	n, err := c.SnapshotSink.Write(b)
	c.size += int64(n)
	if err != nil {
		c.store.disk.recordFileError(err)
	}
	return n, err
}

// Close implements raft.SnapshotSink. Raft may call it twice.
func (c *countedSink) Close() error {
	err := c.SnapshotSink.Close()
	if c.closed {
		return err
	}
	c.closed = true
	if err != nil {
		c.store.disk.recordFileError(err)
		return err
	}
	// A follower that catches up from a snapshot may have no entry to write, which would show that its disk works again.
	c.store.disk.clearWriteError()
	c.store.updateThreshold(c.size)
	c.store.log.bytesSinceSnapshot.Add(-c.logBytesAtStart)
	return nil
}

// runSnapshotLoop takes a raft snapshot whenever the log has grown by enough bytes. Raft's own trigger counts
// only entries, whatever their size.
func (n *Node) runSnapshotLoop(ctx context.Context, r *raft.Raft, log *boundedLog) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-log.snapshotDue:
		}
		pause := 100 * time.Millisecond
		for ; log.bytesSinceSnapshot.Load() > log.snapshotThreshold.Load(); pause = min(2*pause, time.Minute) {
			err := r.Snapshot().Error()
			if err == nil {
				break
			}
			if !errors.Is(err, raft.ErrNothingNewToSnapshot) {
				n.cfg.Logger.Info("no raft snapshot yet", "error", err)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	}
}

const (
	// shutdownSnapshotMinBytes is the log size above which taking a snapshot at shutdown is worthwhile.
	shutdownSnapshotMinBytes = 1 << 20
	// shutdownSnapshotTimeout bounds how long a node that stops waits for its last snapshot.
	shutdownSnapshotTimeout = 10 * time.Second
)

// maybeSnapshotOnShutdown takes a raft snapshot before the node stops. The next start then reads
// the state instead of applying the log again, which takes several times as long.
func (n *Node) maybeSnapshotOnShutdown(r *raft.Raft, log *boundedLog) {
	if log.bytesSinceSnapshot.Load() < shutdownSnapshotMinBytes || n.disk.err() != nil {
		return
	}
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		n.cfg.Logger.Info("could not take a raft snapshot at shutdown; the next start will take longer", "error", err)
	}
}
