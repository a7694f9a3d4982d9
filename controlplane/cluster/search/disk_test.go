package search

import (
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
)

// diskFault is a way in which a disk fails.
type diskFault int

const (
	hangWrites diskFault = iota
	failWrites
	// delayWrites adds up to maxDelay to each write.
	delayWrites
	diskFaults
)

// disk wraps a node's real log, and makes each write take virtual time. The data becomes durable in the middle of that
// time. A crash before then loses the write, and a later crash keeps a write that raft never saw succeed.
type disk struct {
	cluster.LogStore
	latency time.Duration
	// onWrite is called when a write begins.
	onWrite func()

	mu     sync.Mutex
	random *rand.Rand
	// faults holds the time at which each kind of fault ends.
	faults [diskFaults]time.Time
}

func (d *disk) open(dir string) (log cluster.LogStore, err error) {
	d.LogStore, err = cluster.OpenLog(dir)
	return d, err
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

func (d *disk) writeTime() time.Duration {
	delayed := d.has(delayWrites)
	d.mu.Lock()
	defer d.mu.Unlock()
	took := time.Duration(d.random.ExpFloat64() * float64(d.latency))
	if delayed {
		took += time.Duration(d.random.Int64N(int64(maxDelay)))
	}
	return took
}

func (d *disk) write(store func() error) error {
	d.onWrite()
	took := d.writeTime()
	time.Sleep(took / 2)
	for d.has(hangWrites) {
		time.Sleep(50 * time.Millisecond)
	}
	if d.has(failWrites) {
		return syscall.EIO
	}
	defer time.Sleep(took / 2)
	return store()
}

func (d *disk) StoreLog(log *raft.Log) error { return d.StoreLogs([]*raft.Log{log}) }

func (d *disk) StoreLogs(logs []*raft.Log) error {
	return d.write(func() error { return d.LogStore.StoreLogs(logs) })
}

func (d *disk) DeleteRange(from, to uint64) error {
	return d.write(func() error { return d.LogStore.DeleteRange(from, to) })
}

func (d *disk) Set(key, value []byte) error {
	return d.write(func() error { return d.LogStore.Set(key, value) })
}

func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.write(func() error { return d.LogStore.SetUint64(key, value) })
}
