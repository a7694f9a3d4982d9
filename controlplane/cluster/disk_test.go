package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// productionTimeouts is for tests that need the same leader throughout. A busy machine can exceed the lab's short timeouts.
func productionTimeouts(c *cluster.Config) {
	c.HeartbeatTimeout = 0
	c.ElectionTimeout = 0
	c.LeaseTimeout = 0
}

func TestHungDisk(t *testing.T) {
	l, disks := newDiskLab(t, productionTimeouts)

	old := l.leader()
	disks[old].setHung(true)
	hung := time.Now()
	// The outcome of a write that hits the hanging disk is unknown, and the error says so.
	impatient, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	outcome := make(chan error, 1)
	go func() {
		_, err := l.nodes[old].Propose(impatient, put("b", "lost?"))
		outcome <- err
	}()
	poll.Until(t, "the write reaches the disk", func() bool { return disks[old].blocked.Load() > 0 })
	giveUp()
	if err := <-outcome; !errors.Is(err, cluster.ErrUnknownOutcome) {
		t.Errorf("write to a hung disk: %v", err)
	}
	// Proposals without a deadline do not wait forever either. All of them return, whether or not they are
	// already part of an entry.
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			_, err := l.nodes[old].Propose(context.Background(), put("c", "lost?"))
			if !errors.Is(err, cluster.ErrUnknownOutcome) && !errors.Is(err, cluster.ErrNotLeader) {
				t.Errorf("patient write to a hung disk: %v", err)
			}
		})
	}
	group.Wait()
	next := l.leader(old)
	t.Logf("another leader after %v", time.Since(hung))
	if l.nodes[old].IsLeader() || l.nodes[old].Ready() == nil {
		t.Error("the node with the hung disk still claims to lead or to be ready")
	}
	if id, _ := l.nodes[old].Leader(); id != "" {
		t.Errorf("the node with the hung disk names %q as leader", id)
	}
	if _, err := l.nodes[next].Propose(ctx(t), put("a", "2")); err != nil {
		t.Fatal(err)
	}
	if _, err := l.nodes[old].Propose(ctx(t), put("a", "3")); !errors.Is(err, cluster.ErrNotLeader) {
		t.Errorf("the node with the hung disk proposes: %v", err)
	}
	// A read reports the cause when its time is up.
	short, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if _, err := l.nodes[old].ReadView(short); !errors.Is(err, cluster.ErrDisk) {
		t.Errorf("a read by the node with the hung disk names another cause: %v", err)
	}

	disks[old].setHung(false)
	l.ready()
	if got := metric(t, l.nodes[old], "postern_cluster_disk_stalls_total"); got != 1 {
		t.Errorf("%v stalls counted", got)
	}
	v, err := l.nodes[old].ReadView(ctx(t))
	if err != nil || value(v, "a") != "2" {
		t.Errorf("after the disk came back: %q, %v", value(v, "a"), err)
	}
}

// No write waits for the disk of a minority, so a follower with a hanging disk
// is not disconnected.
func TestHungDiskOfFollower(t *testing.T) {
	l, disks := newDiskLab(t, productionTimeouts)
	if l.leader() == "n3" {
		l.transfer("n1")
	}
	disks["n3"].setHung(true)
	leader := l.nodes[l.leader("n3")]
	for began := time.Now(); time.Since(began) < time.Second; {
		if _, err := leader.Propose(ctx(t), put("a", "1")); err != nil {
			t.Fatal(err)
		}
	}
	if got := metric(t, l.nodes["n3"], "postern_cluster_disk_stalls_total"); got != 0 {
		t.Error("a follower was cut off")
	}
}

// fullDisk is a log that rejects writes while it is full.
type fullDisk struct {
	cluster.LogStore
	full     atomic.Bool
	reserve  atomic.Bool // there is still room for terms and votes
	refusals atomic.Int64
}

func (d *fullDisk) refuses() error {
	if !d.full.Load() {
		return nil
	}
	d.refusals.Add(1)
	return syscall.ENOSPC
}

func (d *fullDisk) open(dir string) (cluster.LogStore, error) {
	inner, err := cluster.OpenLog(dir)
	d.LogStore = inner
	return d, err
}

func (d *fullDisk) StoreLogs(logs []*raft.Log) error {
	if err := d.refuses(); err != nil {
		return err
	}
	return d.LogStore.StoreLogs(logs)
}

func (d *fullDisk) SetUint64(key []byte, value uint64) error {
	if !d.reserve.Load() {
		if err := d.refuses(); err != nil {
			return err
		}
	}
	return d.LogStore.SetUint64(key, value)
}

// A single node with a full disk reports the full disk in every response, and resumes when space is
// available again.
func TestFullDisk(t *testing.T) {
	d := &fullDisk{}
	l := newLab(t, func(c *cluster.Config) { c.OpenLog = d.open })
	l.start("n1")
	l.ready()
	l.write("a", "1")
	n := l.nodes["n1"]
	d.full.Store(true)
	patient, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// The first write discovers that the disk is full. Later writes are refused.
	for range 3 {
		if _, err := n.Propose(patient, put("a", "2")); !errors.Is(err, cluster.ErrDisk) && !errors.Is(err, cluster.ErrNotLeader) {
			t.Errorf("write: %v", err)
		}
	}
	if patient.Err() != nil {
		t.Error("a write has waited for its deadline, want it to be refused")
	}
	poll.Until(t, "the node says that it is blocked", func() bool { return n.WritesBlockedError() != nil })
	for what, err := range map[string]error{"readiness": n.Ready(), "status": n.DiskError(), "outlook": n.WritesBlockedError()} {
		if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), l.folder("n1")) {
			t.Errorf("%s: error = %v, want ENOSPC with the node's directory", what, err)
		}
	}
	if metric(t, n, "postern_cluster_disk_errors_total") == 0 {
		t.Error("no error is counted")
	}
	_, err := n.ReadView(ctx(t))
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("read: %v", err)
	}

	d.full.Store(false)
	l.ready()
	if got := value(n.StaleView(), "a"); got != "1" {
		t.Errorf("a refused write took effect: %q", got)
	}
	l.write("a", "3")
}

// A node with a full disk starts and stops.
func TestStartOnFullDisk(t *testing.T) {
	d := &fullDisk{}
	l := newLab(t, func(c *cluster.Config) { c.OpenLog = d.open })
	l.start("n1")
	l.ready()
	l.write("a", "1")
	l.stop("n1")
	d.full.Store(true)
	l.start("n1")
	poll.Until(t, "it names the disk", func() bool { return errors.Is(l.nodes["n1"].Ready(), syscall.ENOSPC) })
	l.stop("n1")
	d.full.Store(false)
	l.start("n1")
	l.ready()
	if got := value(l.nodes["n1"].StaleView(), "a"); got != "1" {
		t.Errorf("it has %q", got)
	}
}

// Writes continue as long as some node has disk space.
func TestFullDiskOfLeader(t *testing.T) {
	disks := map[string]*fullDisk{}
	l := newLab(t, func(c *cluster.Config) {
		d := &fullDisk{}
		disks[c.ID] = d
		c.OpenLog = d.open
	})
	l.start("n1", "n2", "n3")
	l.ready()
	l.write("a", "1")
	old := l.leader()
	disks[old].full.Store(true)
	poll.Until(t, "a write", func() bool {
		for _, n := range l.nodes {
			if _, err := n.Propose(ctx(t), put("a", "2")); err == nil {
				return true
			}
		}
		return false
	})
	if l.leader(old) == old || l.nodes[old].Ready() == nil {
		t.Error("the node with the full disk leads or is ready")
	}
	disks[old].full.Store(false)
	l.ready()
	if v, err := l.nodes[old].ReadView(ctx(t)); err != nil || value(v, "a") != "2" {
		t.Errorf("it has %q, %v", value(v, "a"), err)
	}
}

// A leader gives up the leadership and refuses writes before its disk is full.
func TestLittleRoom(t *testing.T) {
	var tight atomic.Value
	tight.Store("")
	l := newLab(t, func(c *cluster.Config) {
		c.Room = func(string) (free, total uint64, err error) {
			if tight.Load() == c.ID {
				return 100 << 10, 1 << 40, nil
			}
			return 1 << 39, 1 << 40, nil
		}
	})
	l.start("n1", "n2", "n3")
	l.ready()
	old := l.leader()
	tight.Store(old)
	l.leader(old)
	l.write("a", "1")
	// On a busy machine, an election can end the leadership before the node has looked at its disk.
	poll.Until(t, "the node reports its disk", func() bool { return errors.Is(l.nodes[old].Ready(), cluster.ErrDisk) })
	if err := l.nodes[old].Ready(); !strings.Contains(fmt.Sprint(err), "100 KB") {
		t.Errorf("readiness: %v", err)
	}
	tight.Store("")
	l.ready()
}
