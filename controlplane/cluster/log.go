package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// readAtOnce is how many entries raft reads for one message to a follower. The
// transport sends as many of them as fit into maxAppendBytes, so more would
// be read in vain.
const readAtOnce = 16

// entryOverhead is added to the data of an entry wherever entries are counted in
// bytes, so that many small ones count, too.
const entryOverhead = 100

func entryBytes(log *raft.Log) int { return len(log.Data) + entryOverhead }

// boundedLog is the log as raft sees it. Raft counts entries, which may have a
// hundred bytes or megabytes; boundedLog limits by bytes what is kept on disk. It also
// finds entries that have changed on disk.
//
// Invariant: the log reaches back to the older of the two raft snapshots that
// are kept, or to its own beginning while there is one snapshot. So if the
// newest snapshot is damaged, the older one and the log still have everything.
type boundedLog struct {
	LogStore
	// olderSnapshot returns the index up to which entries may be deleted.
	olderSnapshot func() (uint64, error)
	// grown is the number of bytes written since the last raft snapshot, limit the
	// number at which the next one is due, and due has capacity 1.
	grown, limit atomic.Int64
	due          chan struct{}
	// damage is the last damaged entry that was read. Raft drops the error's type.
	damage atomic.Pointer[error]
	// recent are the latest entries, which raft sends and applies without reading them back. So a
	// disk that takes writes, but can't be read, doesn't stop a leader whose heartbeats go on.
	recent [readAtOnce]atomic.Pointer[raft.Log]
}

// maxRecentBytes bounds an entry that stays in memory when another one follows. Until then raft
// asks for it many times a second.
const maxRecentBytes = 1 << 20

func newBoundedLog(inner LogStore) *boundedLog {
	return &boundedLog{LogStore: inner, due: make(chan struct{}, 1)}
}

// StoreLog implements raft.LogStore.
func (l *boundedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (l *boundedLog) StoreLogs(logs []*raft.Log) error {
	for _, log := range logs {
		completeSeal(log)
	}
	if err := l.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	for _, log := range logs {
		l.count(log)
		previous := &l.recent[(log.Index-1)%readAtOnce]
		if old := previous.Load(); old != nil && len(old.Data) > maxRecentBytes {
			previous.Store(nil)
		}
		l.recent[log.Index%readAtOnce].Store(log)
	}
	return nil
}

// count adds an entry that a start from the last snapshot would have to apply.
func (l *boundedLog) count(log *raft.Log) {
	if l.grown.Add(int64(entryBytes(log))) > l.limit.Load() {
		signal(l.due)
	}
}

// GetLog implements raft.LogStore.
func (l *boundedLog) GetLog(index uint64, log *raft.Log) error {
	if recent := l.recent[index%readAtOnce].Load(); recent != nil && recent.Index == index {
		*log = *recent
		return nil
	}
	if err := l.LogStore.GetLog(index, log); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return err // raft compares it
		}
		return l.broken(fmt.Errorf("entry %d of the log: %w", index, err))
	}
	if log.Index != index || !intact(log) {
		return l.broken(fmt.Errorf("entry %d of the log has changed since it was written", index))
	}
	return nil
}

func (l *boundedLog) broken(err error) error {
	err = fmt.Errorf("%w: %w", ErrDamaged, err)
	l.damage.Store(&err)
	return err
}

// DeleteRange implements raft.LogStore. Raft deletes the end of the log, which
// another leader has replaced, or its beginning, which a snapshot has made
// redundant.
func (l *boundedLog) DeleteRange(from, to uint64) error {
	for i := range l.recent {
		l.recent[i].Store(nil)
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to < last {
		older, err := l.olderSnapshot()
		if err != nil {
			return err
		}
		if to = min(to, older); to < from {
			return nil
		}
	}
	return l.LogStore.DeleteRange(from, to)
}

// IsMonotonic implements raft.MonotonicLogStore. It makes raft delete the whole
// log when it installs a leader's snapshot. Otherwise, the log would have a gap, and
// before that entries that the snapshot doesn't contain.
func (l *boundedLog) IsMonotonic() bool { return true }
