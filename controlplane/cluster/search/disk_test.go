package search

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
)

// diskFault is a way in which a disk fails.
type diskFault int

const (
	hangWrites diskFault = iota
	failWrites
	failReads
	// delayWrites adds up to maxDelay to each write.
	delayWrites
	diskFaults
)

// disk wraps a node's real log, and makes each write take virtual time. The data becomes durable in the middle of that
// time. A crash before then loses the write, and a later crash keeps a write that raft never saw succeed.
type disk struct {
	cluster.LogStore
	dir      string
	settings settings
	auditor  *auditor
	// signal is called when a write begins, and when it has become durable.
	signal func(trigger)

	mu     sync.Mutex
	random *rand.Rand
	// faults holds the time at which each kind of fault ends.
	faults [diskFaults]time.Time
	// nextPreemption is the earliest time of the next preemption.
	nextPreemption time.Time
}

func (d *disk) open(dir string) (log cluster.LogStore, err error) {
	d.dir = dir
	d.LogStore, err = cluster.OpenLog(dir)
	if err == nil {
		d.auditor.openedLog(d.LogStore)
	}
	return d, err
}

func (d *disk) openSnapshots(dir string, logger hclog.Logger) (raft.SnapshotStore, error) {
	store, err := cluster.OpenSnapshots(dir, logger)
	return snapshotStore{store, d}, err
}

// snapshotStore makes the completion of a raft snapshot a write to the disk.
type snapshotStore struct {
	raft.SnapshotStore
	disk *disk
}

func (s snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{SnapshotSink: sink, disk: s.disk, last: position{index, term}}, nil
}

type snapshotSink struct {
	raft.SnapshotSink
	disk   *disk
	last   position
	closed bool
}

// Close completes the snapshot. Raft may call it twice.
func (s *snapshotSink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	if err := s.disk.write(s.complete); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return nil
}

// complete closes the sink, and records the syncs that raft makes there.
func (s *snapshotSink) complete() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.disk.auditor.storedSnapshot(s.last)
	snapshots := filepath.Join(s.disk.dir, "snapshots")
	// The files are missing if raft has deleted the snapshot at once, because there are two newer ones.
	_ = recordSync(filepath.Join(snapshots, s.ID(), "state.bin"))
	_ = recordSync(filepath.Join(snapshots, s.ID(), "meta.json"))
	return recordSync(snapshots)
}

func (d *disk) inject(fault diskFault, length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults[fault] = time.Now().Add(length)
}

func (d *disk) repair() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.faults[:])
}

func (d *disk) has(fault diskFault) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.faults[fault])
}

// maxStall limits the pause of a stalled write or a preempted goroutine.
const maxStall = 300 * time.Millisecond

func (d *disk) writeTime() time.Duration {
	delayed := d.has(delayWrites)
	d.mu.Lock()
	defer d.mu.Unlock()
	took := time.Duration(d.random.ExpFloat64() * float64(d.settings.diskLatency))
	if d.random.Float64() < d.settings.stallRate {
		took += time.Duration(d.random.Int64N(int64(maxStall)))
	}
	if delayed {
		took += time.Duration(d.random.Int64N(int64(maxDelay)))
	}
	return took
}

// preempt pauses one of raft's goroutines, as a busy machine would.
func (d *disk) preempt() { time.Sleep(d.preemptionTime()) }

func (d *disk) preemptionTime() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Now().Before(d.nextPreemption) || d.random.Float64() >= d.settings.preemptionRate {
		return 0
	}
	// Pauses take at most a fifth of the time, or a node would never catch up.
	pause := time.Duration(d.random.Int64N(int64(maxStall)))
	d.nextPreemption = time.Now().Add(5 * pause)
	return pause
}

func (d *disk) GetLog(index uint64, log *raft.Log) error {
	if d.has(failReads) && isReplicating() {
		return syscall.EIO
	}
	return d.LogStore.GetLog(index, log)
}

// isReplicating reports whether raft reads an entry to send it, or to compare it with a leader's. If other reads fail,
// raft panics or does not start. That amounts to a crash, which has its own step.
func isReplicating() bool {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		_, method, _ := strings.Cut(frame.Function, "(*Raft).")
		if method == "appendEntries" || method == "replicateTo" {
			return true
		}
		if method == "processLogs" || !more {
			return false
		}
	}
}

func (d *disk) write(store func() error) error {
	d.signal(writeBegins)
	took := d.writeTime()
	time.Sleep(took / 2)
	for d.has(hangWrites) {
		time.Sleep(50 * time.Millisecond)
	}
	if d.has(failWrites) {
		return syscall.EIO
	}
	err := store()
	d.signal(writeIsDurable)
	time.Sleep(took / 2)
	return err
}

func (d *disk) StoreLog(log *raft.Log) error { return d.StoreLogs([]*raft.Log{log}) }

func (d *disk) StoreLogs(logs []*raft.Log) error {
	return d.write(func() error {
		err := d.LogStore.StoreLogs(logs)
		if err == nil {
			d.auditor.storedEntries(logs)
		}
		return err
	})
}

func (d *disk) DeleteRange(from, to uint64) error {
	return d.write(func() error {
		// The system may write a file back at any time. This is the worst time for the record of the log's end.
		must(recordSync(filepath.Join(d.dir, logEndFile)))
		err := d.LogStore.DeleteRange(from, to)
		if err == nil {
			d.auditor.deletedEntries(from, to)
		}
		return err
	})
}

func (d *disk) Set(key, value []byte) error {
	return d.write(func() error { return d.LogStore.Set(key, value) })
}

func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.write(func() error {
		err := d.LogStore.SetUint64(key, value)
		if err == nil {
			d.auditor.storedNumber(string(key), value)
		}
		return err
	})
}
