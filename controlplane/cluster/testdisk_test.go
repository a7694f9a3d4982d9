package cluster_test

import (
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
)

// testDisk holds the log of one node. Its writes hang or fail on command, and a power failure loses the
// hanging writes.
type testDisk struct {
	cluster.LogStore

	writing sync.Mutex // held during each write
	// blocked counts the writes that are hanging.
	blocked atomic.Int32

	mu      sync.Mutex
	hung    chan struct{} // nil while the disk works
	refuses bool
}

func (d *testDisk) open(dir string) (log cluster.LogStore, err error) {
	d.LogStore, err = cluster.OpenLog(dir)
	return d, err
}

func (d *testDisk) setHung(hung bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case hung && d.hung == nil:
		d.hung = make(chan struct{})
	case !hung && d.hung != nil:
		close(d.hung)
		d.hung = nil
	}
}

func (d *testDisk) setRefuses(refuses bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refuses = refuses
}

func (d *testDisk) write(do func() error) error {
	for {
		d.mu.Lock()
		hung, refuses := d.hung, d.refuses
		d.mu.Unlock()
		if hung == nil {
			if refuses {
				return syscall.EIO
			}
			d.writing.Lock()
			defer d.writing.Unlock()
			return do()
		}
		d.blocked.Add(1)
		<-hung
		d.blocked.Add(-1)
	}
}

func (d *testDisk) StoreLog(log *raft.Log) error { return d.StoreLogs([]*raft.Log{log}) }

func (d *testDisk) StoreLogs(logs []*raft.Log) error {
	return d.write(func() error { return d.LogStore.StoreLogs(logs) })
}

func (d *testDisk) DeleteRange(from, to uint64) error {
	return d.write(func() error { return d.LogStore.DeleteRange(from, to) })
}

func (d *testDisk) Set(key, value []byte) error {
	return d.write(func() error { return d.LogStore.Set(key, value) })
}

func (d *testDisk) SetUint64(key []byte, value uint64) error {
	return d.write(func() error { return d.LogStore.SetUint64(key, value) })
}

// fail stops a node as a power failure would: the other nodes hear nothing more from it, and it restarts
// with the data that was on its disk.
func (l *lab) fail(id string, d *testDisk) {
	l.t.Helper()
	l.setCut(id, true)
	d.setHung(true)
	left := l.t.TempDir()
	d.writing.Lock()
	err := os.CopyFS(left, os.DirFS(l.folder(id)))
	d.writing.Unlock()
	if err != nil {
		l.t.Fatal(err)
	}
	// Any response that the node still gives before it stops is correct, because the other nodes have
	// decided.
	if _, err := l.nodes[l.leader(id)].ReadView(ctx(l.t)); err != nil {
		l.t.Fatal(err)
	}
	d.setHung(false)
	l.stop(id)
	if err := os.RemoveAll(l.folder(id)); err != nil {
		l.t.Fatal(err)
	}
	if err := os.CopyFS(l.folder(id), os.DirFS(left)); err != nil {
		l.t.Fatal(err)
	}
	l.setCut(id, false)
}

// newDiskLab starts three nodes, each with its own disk, and writes some data.
func newDiskLab(t *testing.T, tune func(*cluster.Config)) (*lab, map[string]*testDisk) {
	disks := map[string]*testDisk{}
	l := newLab(t, func(c *cluster.Config) {
		tune(c)
		disks[c.ID] = &testDisk{}
		c.OpenLog = disks[c.ID].open
	})
	t.Cleanup(func() {
		for _, d := range disks {
			d.setHung(false)
		}
	})
	l.start("n1")
	l.ready()
	for _, id := range []string{"n2", "n3"} {
		l.add(id)
		l.onLeader(func(n *labNode) error { return n.AddPeer(ctx(t), id, l.raft[id], false) })
	}
	l.ready()
	l.write("a", "1")
	return l, disks
}
