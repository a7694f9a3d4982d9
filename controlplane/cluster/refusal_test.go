package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// members returns the IDs of the members according to this node.
func (n *labNode) members(t testing.TB) (ids []string) {
	t.Helper()
	peers, err := n.Peers(ctx(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range peers {
		ids = append(ids, p.ID)
	}
	slices.Sort(ids)
	return ids
}

// agree waits until all nodes have a new entry, and then compares their member lists. A node learns of a
// membership change before it applies later entries.
func (l *lab) agree() {
	l.t.Helper()
	newest := l.write("agree", "1").Index
	for id, n := range l.nodes {
		poll.Until(l.t, fmt.Sprintf("guarantee 11: %s reaches version %d", id, newest), func() bool { return n.StaleView().Index() >= newest })
	}
	want := l.nodes["n2"].members(l.t)
	for id, n := range l.nodes {
		if got := n.members(l.t); !slices.Equal(got, want) {
			l.t.Errorf("guarantee 12: %s has the members %v, and n2 %v", id, got, want)
		}
	}
}

// newFullLab starts three nodes whose disks can be full.
func newFullLab(t *testing.T) (*lab, map[string]*fullDisk) {
	disks := map[string]*fullDisk{}
	l := newLab(t, func(c *cluster.Config) {
		d := &fullDisk{}
		disks[c.ID] = d
		c.OpenLog = d.open
	})
	l.start("n1", "n2", "n3")
	l.ready()
	return l, disks
}

// A membership change that the leader's disk rejects takes effect on all nodes or on none. Otherwise, the
// leader could continue with a majority of its own.
func TestMembersOnFullDisk(t *testing.T) {
	l, disks := newFullLab(t)
	l.transfer("n1")
	disks["n1"].full.Store(true)
	if err := l.nodes["n1"].RemovePeer(ctx(t), "n3"); err == nil {
		t.Fatal("a node was removed by a leader that can't write")
	}
	l.leader("n1")
	disks["n1"].full.Store(false)
	l.agree()
	// The former leader must not need fewer votes than the others.
	l.transfer("n1")
	l.setCut("n2", true)
	l.setCut("n3", true)
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := l.nodes["n1"].Propose(short, put("a", "2")); err == nil {
		t.Error("guarantee 1: a write was acknowledged by one node of three")
	}
}

// If a follower's disk rejects the entries that replace the end of its log, the follower stores them once
// space is available again.
func TestReplacedEndOnFullDisk(t *testing.T) {
	l, disks := newFullLab(t)
	l.write("a", "1")
	old := l.leader()
	have, err := disks[old].LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	l.setCut(old, true)
	go func() { _, _ = l.nodes[old].Propose(ctx(t), put("a", "lost")) }()
	poll.Until(t, "the leader has an entry of its own", func() bool {
		last, err := disks[old].LastIndex()
		return err == nil && last > have
	})
	l.leader(old)
	l.write("b", "1")
	// A second leader sends all the replacement entries in one message.
	next := slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(id string) bool { return id == old || l.nodes[id].IsLeader() })[0]
	l.transfer(next)
	disks[old].reserve.Store(true)
	disks[old].full.Store(true)
	l.setCut(old, false)
	poll.Until(t, "the disk refuses an entry", func() bool { return disks[old].refusals.Load() > 0 })
	disks[old].full.Store(false)
	l.agree()
	if got := value(l.nodes[old].StaleView(), "b"); got != "1" {
		t.Errorf("guarantee 12: %s has %q", old, got)
	}
}
