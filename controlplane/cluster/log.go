package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// maxAppendEntries is the number of entries that raft reads for one message to a follower. The transport adds or
// removes entries until the message reaches its messageLimit, so reading more large entries would be wasted.
const maxAppendEntries = 16

// entryOverhead is added to the size of each log entry when the log is measured in bytes, so that a large
// number of tiny entries also counts.
const entryOverhead = 100

func entryBytes(log *raft.Log) int { return len(log.Data) + entryOverhead }

// boundedLog is the log as raft sees it. Raft limits its log by the number of entries, but an entry can
// have a hundred bytes or several megabytes, so boundedLog limits the log on disk by bytes. It also detects
// entries that were corrupted on disk.
//
// Invariant: the log reaches back to the older of the two retained raft snapshots, or to its own beginning
// while there is only one snapshot. So if the newest snapshot is damaged, the older snapshot and the log
// still contain everything.
type boundedLog struct {
	LogStore
	// listSnapshots returns the raft snapshots, the newest first.
	listSnapshots func() ([]*raft.SnapshotMeta, error)
	// bytesSinceSnapshot is the number of bytes written since the last raft snapshot, and snapshotThreshold is the
	// number at which the next snapshot is due. The channel snapshotDue, of capacity 1, signals that the limit was
	// reached.
	bytesSinceSnapshot, snapshotThreshold atomic.Int64
	snapshotDue                           chan struct{}
	// damage is the error for the last damaged entry that was read. It is recorded here because raft
	// discards the error's type.
	damage atomic.Pointer[error]
	// preempt is Config.Preempt.
	preempt func()
	// recent caches the latest log entries, so that raft can send and apply them without reading the disk.
	// Without the cache, a leader whose disk fails only on reads would stop replicating. Its heartbeats
	// would continue, so no other node would replace it.
	recent [maxAppendEntries]atomic.Pointer[raft.Log]
}

// maxRecentBytes is the size above which an entry is evicted from recent as soon as another entry follows.
// The last entry is always cached, because raft reads it many times a second.
const maxRecentBytes = 1 << 20

func newBoundedLog(inner LogStore) *boundedLog {
	return &boundedLog{
		LogStore:      inner,
		listSnapshots: func() ([]*raft.SnapshotMeta, error) { return nil, nil },
		snapshotDue:   make(chan struct{}, 1),
	}
}

// StoreLog implements raft.LogStore.
func (l *boundedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (l *boundedLog) StoreLogs(logs []*raft.Log) error {
	for _, log := range logs {
		addHeaderChecksum(log)
	}
	if err := l.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	for _, log := range logs {
		l.countTowardSnapshot(log)
		previous := &l.recent[(log.Index-1)%maxAppendEntries]
		if old := previous.Load(); old != nil && len(old.Data) > maxRecentBytes {
			previous.Store(nil)
		}
		l.recent[log.Index%maxAppendEntries].Store(log)
	}
	return nil
}

// countTowardSnapshot adds an entry's size to the bytes written since the last raft snapshot, and signals when the next
// snapshot is due.
func (l *boundedLog) countTowardSnapshot(log *raft.Log) {
	if l.bytesSinceSnapshot.Add(int64(entryBytes(log))) > l.snapshotThreshold.Load() {
		trySignal(l.snapshotDue)
	}
}

// GetLog implements raft.LogStore.
func (l *boundedLog) GetLog(index uint64, log *raft.Log) error {
	if l.preempt != nil {
		l.preempt()
	}
	if recent := l.recent[index%maxAppendEntries].Load(); recent != nil && recent.Index == index {
		*log = *recent
		return nil
	}
	if err := l.LogStore.GetLog(index, log); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) && l.isAfterInstalledSnapshot(index) {
			// Raft v1.7.3 deletes the log when it installs a snapshot, but remembers the log's last index. If that index
			// lies after the snapshot, raft would reject the leader's next entry forever, because it cannot compare the
			// entry with its own. No leader has an entry of term 0, so raft replaces this one.
			*log = raft.Log{Index: index, Type: raft.LogNoop}
			return nil
		}
		if errors.Is(err, raft.ErrLogNotFound) {
			// Do not wrap the error, because raft compares it directly.
			return err
		}
		return l.recordDamage(fmt.Errorf("entry %d of the log: %w", index, err))
	}
	if log.Index != index || !isEntryIntact(log) {
		return l.recordDamage(fmt.Errorf("entry %d of the log has changed since it was written", index))
	}
	return nil
}

// isAfterInstalledSnapshot reports whether the log is empty, and the index lies after the newest snapshot.
func (l *boundedLog) isAfterInstalledSnapshot(index uint64) bool {
	if last, err := l.LastIndex(); err != nil || last > 0 {
		return false
	}
	snapshots, err := l.listSnapshots()
	return err == nil && len(snapshots) > 0 && index > snapshots[0].Index
}

// finishSnapshotInstall deletes the log if it does not lead to the newest snapshot. A node is in that state if it has
// crashed after storing a leader's snapshot. Its entries may never have been committed, so it must not send them to
// other nodes.
func (l *boundedLog) finishSnapshotInstall() error {
	snapshots, err := l.listSnapshots()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	first, firstErr := l.FirstIndex()
	last, lastErr := l.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil || last == 0 {
		return err
	}
	newest := snapshots[0]
	if last >= newest.Index {
		// An entry that cannot be read is either compacted, or damaged and reported when raft needs it.
		var entry raft.Log
		if l.GetLog(newest.Index, &entry) != nil || entry.Term == newest.Term {
			return nil
		}
	}
	if err := l.DeleteRange(first, last); err != nil {
		return fmt.Errorf("delete the entries that raft snapshot %s replaces: %w", newest.ID, err)
	}
	return nil
}

func (l *boundedLog) recordDamage(err error) error {
	err = fmt.Errorf("%w: %w", ErrDamaged, err)
	l.damage.Store(&err)
	return err
}

// DeleteRange implements raft.LogStore. Raft calls it in two cases: to delete the newest entries when a new
// leader overwrites them, and to delete the oldest entries once a snapshot covers them.
func (l *boundedLog) DeleteRange(from, to uint64) error {
	for i := range l.recent {
		l.recent[i].Store(nil)
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to < last {
		snapshots, err := l.listSnapshots()
		if err != nil || len(snapshots) < 2 {
			return err
		}
		if to = min(to, snapshots[1].Index); to < from {
			return nil
		}
	}
	return l.LogStore.DeleteRange(from, to)
}

// IsMonotonic implements raft.MonotonicLogStore. It makes raft delete the whole log when it installs a
// leader's snapshot. Otherwise the log would have a gap, preceded by entries that the snapshot does not
// contain.
func (l *boundedLog) IsMonotonic() bool { return true }
