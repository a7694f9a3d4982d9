package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

// watchedLog counts log writes, measures the duration of the one in flight, and
// reports failed ones. Raft's main loop is the only writer of entries.
type watchedLog struct {
	LogStore
	disk  *diskHealth
	syncs prometheus.Counter
	epoch time.Time
	// writeStart is the start of the write in flight, in nanoseconds after epoch, or 0 if there is none.
	writeStart atomic.Int64
	// writeSize is the size of the write in flight.
	writeSize atomic.Int64
	// stopping is closed during shutdown, once this node can no longer send responses to any peer.
	stopping chan struct{}
	// truncated is true from the deletion of the log's last entries until the next successful append. That
	// append must not fail, because raft would go on believing that the deleted entries exist.
	truncated atomic.Bool
	// pendingVoteTerm is the term of the vote that raft is saving.
	pendingVoteTerm uint64
	// writeAbandoned is true if a failed write of the term or of log entries was given up during shutdown, and
	// raft continued as if it had succeeded. The log and the vote must not change after that.
	writeAbandoned atomic.Bool
}

func newWatchedLog(inner LogStore, syncs prometheus.Counter, d *diskHealth) *watchedLog {
	return &watchedLog{LogStore: inner, disk: d, syncs: syncs, epoch: time.Now().Add(-1), stopping: make(chan struct{})}
}

// StoreLog implements raft.LogStore.
func (l *watchedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. If it returns an error that wraps ErrDisk,
// the log is unchanged.
//
// Raft v1.7.3 continues after some failed writes as if they had succeeded. Those writes therefore
// block until the disk works again, and isolateLeaderWhileDiskHangs lets another node lead in the meantime. They are:
//   - The first entry of a new leader. Raft would keep electing leaders that cannot write.
//   - A membership change. It would take effect on this node alone, and count towards majorities.
//   - Entries that replace the end of a follower's log. Raft would still treat the old end as the last
//     entry, so nothing that the leader sends would match the log again.
func (l *watchedLog) StoreLogs(logs []*raft.Log) error {
	if l.writeAbandoned.Load() {
		return ErrStopped
	}
	size := 0
	for _, log := range logs {
		size += entryBytes(log)
	}
	l.writeSize.Store(int64(size))
	l.writeStart.Store(int64(time.Since(l.epoch)))
	defer l.writeStart.Store(0)
	store := func() error {
		if err := l.truncateForAppendAt(logs[0].Index); err != nil {
			return err
		}
		return l.LogStore.StoreLogs(logs)
	}
	err := store()
	if err != nil && l.raftIgnoresWriteError(logs) {
		if err = l.retryUntilWritten(err, store); err != nil {
			l.writeAbandoned.Store(true)
		}
	}
	if err == nil {
		l.truncated.Store(false)
		l.syncs.Inc()
		l.disk.clearWriteError()
		return nil
	}
	l.disk.recordWriteError(err)
	if last, read := l.LastIndex(); read == nil && last < logs[0].Index {
		return fmt.Errorf("%w: %w", ErrDisk, err)
	}
	return err
}

// raftIgnoresWriteError reports whether raft would continue as if these entries had been stored even if the write
// failed.
func (l *watchedLog) raftIgnoresWriteError(logs []*raft.Log) bool {
	if l.truncated.Load() {
		return true
	}
	return len(logs) == 1 && (logs[0].Type == raft.LogConfiguration || logs[0].Type == raft.LogNoop)
}

// truncateForAppendAt truncates the log so that it ends just before the index next. A failed write or a crash may
// have left entries at or after that index. If the log ends earlier and would have a gap, truncateForAppendAt deletes
// all entries, because a raft snapshot covers the gap.
func (l *watchedLog) truncateForAppendAt(next uint64) error {
	last, err := l.LastIndex()
	if err != nil || last == 0 || last+1 == next {
		return err
	}
	from := next
	if last < next {
		if from, err = l.FirstIndex(); err != nil {
			return err
		}
	}
	return l.LogStore.DeleteRange(from, last)
}

// DeleteRange implements raft.LogStore. It retries a failed deletion at the end of the log until it
// succeeds, because raft would not know which entries remain.
func (l *watchedLog) DeleteRange(from, to uint64) error {
	if l.writeAbandoned.Load() {
		return ErrStopped
	}
	remove := func() error { return l.LogStore.DeleteRange(from, to) }
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to < last {
		return remove()
	}
	l.truncated.Store(true)
	return l.retryUntilWritten(remove(), remove)
}

// SetUint64 implements raft.StableStore. Raft panics if it cannot save its term, so SetUint64 retries a
// failed write until it succeeds. It skips writes that change nothing, such as the write at each start. The
// term of a vote is not written here: Set writes it later, after the candidate's name.
func (l *watchedLog) SetUint64(key []byte, value uint64) error {
	if string(key) == keyLastVoteTerm {
		l.pendingVoteTerm = value
		return nil
	}
	switch old, err := l.GetUint64(key); {
	case err == nil && old == value:
		return nil
	case err == nil && old > value && string(key) == keyCurrentTerm:
		// Only raft's heartbeat handler can try to lower the term, when it races with an election. Panic to
		// abort that handler. The wrapper in heartbeat.go recovers.
		panic(errTermRegression)
	}
	set := func() error { return l.LogStore.SetUint64(key, value) }
	if err := l.retryUntilWritten(set(), set); err != nil {
		l.writeAbandoned.Store(true)
	}
	return nil
}

// Set implements raft.StableStore. When it saves a vote, it writes the candidate first and the vote's term
// last.
//
// Raft's own order is the reverse, which is unsafe. After a crash between the two writes, the previous
// candidate would hold a vote in the new term, although its log was never checked. That candidate could
// become leader while missing an acknowledged write.
func (l *watchedLog) Set(key, value []byte) error {
	if l.writeAbandoned.Load() {
		// A vote in a term that was not stored would replace the vote of the term in which the node restarts.
		return ErrStopped
	}
	err := l.LogStore.Set(key, value)
	if err == nil && string(key) == keyLastVoteCand {
		err = l.LogStore.SetUint64([]byte(keyLastVoteTerm), l.pendingVoteTerm)
	}
	if err != nil {
		l.disk.errors.Inc()
	}
	return err
}

// These are raft's keys for its term and its last vote in the stable store.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// retryUntilWritten repeats a failed write until it succeeds or the node stops.
func (l *watchedLog) retryUntilWritten(err error, write func() error) error {
	for err != nil && l.waitToRetry(err) {
		if err = write(); err == nil {
			l.disk.clearWriteError()
		}
	}
	return err
}

// waitToRetry waits before a failed write is repeated. It returns false if the node stops.
func (l *watchedLog) waitToRetry(err error) bool {
	l.disk.recordWriteError(err)
	select {
	case <-l.stopping:
		return false
	case <-time.After(50 * time.Millisecond):
		return true
	}
}

// minDiskBytesPerSecond is the write rate, in bytes per second, that even a slow disk is assumed to reach. It gives
// large writes extra time before they count as stalled.
const minDiskBytesPerSecond = 8 << 20

// stallDuration returns how far the current disk write has exceeded the time expected for its size. It returns 0
// if no write is in progress.
func (l *watchedLog) stallDuration() time.Duration {
	since := l.writeStart.Load()
	if since == 0 {
		return 0
	}
	size := time.Duration(l.writeSize.Load()) * time.Second / minDiskBytesPerSecond
	return max(time.Since(l.epoch)-time.Duration(since)-size, 1)
}

// diskHealth tracks whether the node's directory is writable.
type diskHealth struct {
	dir    string
	errors prometheus.Counter
	space  func(dir string) (free, total uint64, err error)

	mu sync.Mutex
	// writeErr is the error of the last log write, or nil if it succeeded.
	writeErr error
	// fileErr is the error of a failed write to another file, and fileErrAt is its time.
	fileErr   error
	fileErrAt time.Time
	free      uint64
	// fullErr is set while there is too little free space to accept writes.
	fullErr error
}

// recordWriteError records a failed write to the log.
func (d *diskHealth) recordWriteError(err error) {
	d.errors.Inc()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeErr = err
}

// fileErrorDuration is how long a node refuses writes after a failed write to a file other than the log. Such an error
// must expire, because a node that refuses writes may never write that file again.
const fileErrorDuration = 5 * time.Second

// recordFileError records a failed write to a file other than the log, such as a raft snapshot.
func (d *diskHealth) recordFileError(err error) {
	d.errors.Inc()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fileErr = err
	d.fileErrAt = time.Now()
}

func (d *diskHealth) clearWriteError() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeErr = nil
	d.fileErr = nil
}

// err returns why the node accepts no writes, wrapping ErrDisk, or nil.
func (d *diskHealth) err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.fullErr != nil:
		return d.fullErr
	case d.writeErr != nil:
		return fmt.Errorf("%w: directory %s: %w", ErrDisk, d.dir, d.writeErr)
	case d.fileErr != nil && time.Since(d.fileErrAt) < fileErrorDuration:
		return fmt.Errorf("%w: directory %s: %w", ErrDisk, d.dir, d.fileErr)
	}
	return nil
}

// minFreeBytes is the free disk space, in bytes, below which the node refuses writes. The reserve is for
// entries already in flight, and for raft's own writes when the leader changes. On a small disk the
// threshold is one sixteenth of the disk's size.
const minFreeBytes = 16 << 20

func logReserve(diskSize uint64) uint64 { return min(minFreeBytes, diskSize/16) }

// CheckFreeSpace returns an error if the disk that contains dir is so full that a node there would accept no
// writes.
func CheckFreeSpace(dir string) error {
	d := &diskHealth{dir: dir, space: diskSpace}
	d.checkFreeSpace()
	return d.err()
}

// checkFreeSpace measures the free space. If the system cannot report it, the space is assumed to be sufficient until
// a write fails.
func (d *diskHealth) checkFreeSpace() {
	free, total, err := d.space(d.dir)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free, d.fullErr = free, nil
	if least := logReserve(total); err == nil && free < least {
		d.fullErr = fmt.Errorf("%w: directory %s has %d KB left, and needs %d KB", ErrDisk, d.dir, free>>10, least>>10)
	}
}

func (d *diskHealth) freeBytes() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return float64(d.free)
}

const (
	// freeSpaceCheckInterval is the interval between measurements of the free space.
	freeSpaceCheckInterval = 500 * time.Millisecond
	// leadershipTransferInterval is how often a leader that cannot accept writes tries to transfer the leadership.
	leadershipTransferInterval = 5 * time.Second
)

// isolateLeaderWhileDiskHangs disconnects a leader from the other nodes while its disk hangs, so that they elect a new
// leader. When the disk recovers, the node is reconnected and becomes a follower.
//
// A follower with a hung disk stays connected. Writes need only a majority, and the leader's heartbeats
// keep that follower from starting elections. A leader whose disk works but is full transfers the
// leadership instead.
func (n *Node) isolateLeaderWhileDiskHangs(ctx context.Context, r *raft.Raft, log *watchedLog) {
	tick := time.NewTicker(max(n.cfg.ElectionTimeout/10, time.Millisecond))
	defer tick.Stop()
	cut := false
	var looked, yielded time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if time.Since(looked) >= freeSpaceCheckInterval {
			looked = time.Now()
			n.checkDiskAndLogChange(n.disk.checkFreeSpace)
		}
		stalled := log.stallDuration()
		switch {
		case !cut && stalled > n.cfg.DiskTimeout && r.State() == raft.Leader:
			cut = true
			n.gate.close()
			n.metrics.stalls.Inc()
			n.cfg.Logger.Warn("disk is not responding; giving up the leadership",
				"stalled_ms", stalled.Milliseconds(), "error", n.disk.err())
		case cut && stalled == 0:
			cut = false
			n.gate.open()
			n.cfg.Logger.Info("disk is responding again")
		case !cut && n.disk.err() != nil && time.Since(yielded) > leadershipTransferInterval && n.IsLeader() && !n.isOnlyVoter():
			yielded = time.Now()
			// Limit the wait, because the disk may also hang and block raft.
			short, cancel := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
			err := n.TransferLeader(short, "")
			cancel()
			if err != nil && !errors.Is(err, ErrNotLeader) {
				n.cfg.Logger.Info("the leadership was not transferred to a node with a working disk", "error", err)
			}
		default:
			continue
		}
		n.refreshLeadership()
	}
}

// checkDiskAndLogChange logs when the disk begins or ceases to accept writes.
func (n *Node) checkDiskAndLogChange(look func()) {
	look()
	err := n.disk.err()
	switch was := n.diskFailed.Swap(err != nil); {
	case err != nil && !was:
		n.cfg.Logger.Error("this node accepts no writes until its disk recovers", "error", err)
	case err == nil && was:
		n.cfg.Logger.Info("the disk accepts writes again")
	}
}

// isOnlyVoter reports whether this node is the only voter.
func (n *Node) isOnlyVoter() bool {
	r := n.raft.Load()
	if r == nil {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && !n.isSelf(s.ID) {
			return false
		}
	}
	return true
}

// WritesBlockedError returns an error if no write can succeed until an operator acts, which is the case when the only
// voter cannot write to its disk. Otherwise it returns nil.
func (n *Node) WritesBlockedError() error {
	if err := n.disk.err(); err != nil && n.isOnlyVoter() {
		return err
	}
	return nil
}

// DiskError returns why this node can't write to its disk, or nil.
func (n *Node) DiskError() error {
	err := n.disk.err()
	if err == nil && n.gate.isShut() {
		return fmt.Errorf("%w: a write to directory %s hangs", ErrDisk, n.disk.dir)
	}
	return err
}

// contentReserveFactor says how much more free space content needs than the log does. The difference lets a node that
// refuses uploads still write the entries that delete objects.
const contentReserveFactor = 4

// ContentSpaceError returns why this node can't store more files beside its log, or nil. It measures the free space at
// each call, because an upload can use up the reserve between two periodic checks.
func (n *Node) ContentSpaceError() error {
	free, total, err := n.disk.space(n.disk.dir)
	if reserve := contentReserveFactor * logReserve(total); err == nil && free < reserve {
		return fmt.Errorf("the disk of node %s is full, except for %d KB that its log needs; delete objects or functions, or enlarge the disk",
			n.cfg.ID, reserve>>10)
	}
	return n.DiskError()
}
