package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// snapshots wraps the raft snapshot store, and keeps a boundedLog informed about the snapshots that are
// taken.
type snapshots struct {
	raft.SnapshotStore
	log *boundedLog
	// least is the minimum growth of the log, in bytes, between two snapshots (Config.SnapshotBytes).
	least int64
	// fault is called for each failed write.
	fault func(error)
}

func watchSnapshots(inner raft.SnapshotStore, log *boundedLog, least int64, fault func(error)) (*snapshots, error) {
	s := &snapshots{SnapshotStore: inner, log: log, least: least, fault: fault}
	log.olderSnapshot = s.older
	kept, err := s.List()
	if err != nil {
		return nil, fmt.Errorf("list the raft snapshots: %w", err)
	}
	s.size(0)
	if len(kept) > 0 {
		s.size(kept[0].Size)
	}
	return s, nil
}

// size sets how many bytes the log may grow before the next snapshot, given the size of the newest
// snapshot. A large state takes longer to write, so it is written less often.
func (s *snapshots) size(newest int64) { s.log.limit.Store(min(max(newest, s.least), 2*s.least)) }

// older returns the index of the second newest snapshot, 0 if there is none.
func (s *snapshots) older() (uint64, error) {
	kept, err := s.List()
	if err != nil || len(kept) < 2 {
		return 0, err
	}
	return kept[1].Index, nil
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	configuration raft.Configuration,
	configurationIndex uint64,
	t raft.Transport,
) (raft.SnapshotSink, error) {
	before := s.log.grown.Load()
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, t)
	if err != nil {
		s.fault(err)
		return nil, err
	}
	return &countedSink{SnapshotSink: sink, to: s, before: before}, nil
}

// countedSink counts the bytes of a raft snapshot as it is written. When the snapshot is complete, it
// resets the log's growth counter and sets when the next snapshot is due.
type countedSink struct {
	raft.SnapshotSink
	to *snapshots
	// before is the log's count of bytes written since the previous snapshot, as of the start of this
	// snapshot.
	before int64
	size   int64
	closed bool
}

// Write implements raft.SnapshotSink.
func (c *countedSink) Write(b []byte) (int, error) {
	n, err := c.SnapshotSink.Write(b)
	c.size += int64(n)
	if err != nil {
		c.to.fault(err)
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
		c.to.fault(err)
		return err
	}
	c.to.size(c.size)
	c.to.log.grown.Add(-c.before)
	return nil
}

// takeSnapshots takes a raft snapshot whenever the log has grown by enough bytes. Raft's own trigger counts
// only entries, whatever their size.
func (n *Node) takeSnapshots(ctx context.Context, r *raft.Raft, log *boundedLog) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-log.due:
		}
		for pause := 100 * time.Millisecond; log.grown.Load() > log.limit.Load(); pause = min(2*pause, time.Minute) {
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
	// lastSnapshotBytes is the log size above which taking a snapshot at shutdown is worthwhile.
	lastSnapshotBytes = 1 << 20
	// lastSnapshotPatience bounds how long a node that stops waits for its last snapshot.
	lastSnapshotPatience = 10 * time.Second
)

// snapshotAtEnd takes a raft snapshot before the node stops. The next start then reads
// the state instead of applying the log again, which takes several times as long.
func (n *Node) snapshotAtEnd(r *raft.Raft, log *boundedLog) {
	if log.grown.Load() < lastSnapshotBytes || n.disk.err() != nil {
		return
	}
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		n.cfg.Logger.Info("could not take a raft snapshot at shutdown; the next start will take longer", "error", err)
	}
}
