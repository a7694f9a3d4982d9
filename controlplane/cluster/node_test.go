package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/poll"
)

func TestThreeNodes(t *testing.T) {
	l := newLab(t, nil)
	began := time.Now()
	l.start("n1", "n2", "n3")
	l.ready()
	t.Logf("ready after %v", time.Since(began))

	// A write acknowledged by one node is visible to reads on all nodes at once.
	for i := range 50 {
		want := fmt.Sprint(i)
		result := l.write("a", want)
		if result.Refused != nil {
			t.Fatalf("the transaction was refused, want it applied: %v", result)
		}
		for id, n := range l.nodes {
			v, err := n.ReadView(ctx(t))
			if err != nil {
				t.Fatalf("node %v failed: %v", id, err)
			}
			if got := value(v, "a"); got != want || v.Index() < result.Index {
				t.Fatalf("node %s reads %q at %d after the write of %q at %d", id, got, v.Index(), want, result.Index)
			}
		}
	}

	// A failed guard is a result, not an error, and names its key.
	guarded := put("a", "never")
	guarded.Guards = []*statev1.Guard{{Key: key("a").Proto(), ModifyIndex: 1}}
	l.onLeader(func(n *labNode) error {
		result, err := n.Propose(ctx(t), guarded)
		if err == nil && (result.Refused == nil || *result.Refused != key("a")) {
			t.Errorf("stale guard: %v", result)
		}
		return err
	})
	l.onLeader(func(n *labNode) error {
		_, err := n.Propose(ctx(t), &statev1.Txn{Puts: []*statev1.Record{{Key: &statev1.Key{Type: 9999, Id: "x"}}}})
		if errors.Is(err, cluster.ErrNotLeader) {
			return err
		}
		if !errors.Is(err, state.ErrMalformed) {
			t.Errorf("a transaction that would stop every replica was proposed: %v", err)
		}
		return nil
	})
	followers := 0
	for _, n := range l.nodes {
		if _, err := n.Propose(ctx(t), put("b", "")); errors.Is(err, cluster.ErrNotLeader) {
			followers++
		}
	}
	if followers < 2 {
		t.Errorf("%d of 3 nodes say that they do not lead", followers)
	}

	// All replicas at one index have the same hash (guarantee 12).
	last := l.write("c", "")
	var hash [32]byte
	for id, n := range l.nodes {
		v, err := n.WaitIndex(ctx(t), last.Index)
		if err != nil {
			t.Fatalf("node %v failed: %v", id, err)
		}
		if hash == ([32]byte{}) {
			hash = v.Hash()
		}
		if v.Hash() != hash || v.Index() != last.Index {
			t.Errorf("node %s differs at %d", id, v.Index())
		}
	}
}

func TestLeaderLost(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	acknowledged := map[string]string{}
	for i := range 20 {
		l.write(fmt.Sprint("k", i), "1")
		acknowledged[fmt.Sprint("k", i)] = "1"
	}
	old := l.leader()
	changed := l.nodes[old].LeadershipChanged()
	l.stop(old)
	select {
	case <-changed:
	default:
		t.Error("the end of a leadership woke nobody")
	}
	lost := time.Now()
	l.write("after", "1")
	t.Logf("writes again after %v", time.Since(lost))
	acknowledged["after"] = "1"
	if next := l.leader(); next == old {
		t.Fatal("the stopped node leads")
	}
	check := func() {
		t.Helper()
		for id, n := range l.nodes {
			v, err := n.ReadView(ctx(t))
			if err != nil {
				t.Fatalf("node %v failed: %v", id, err)
			}
			for k, want := range acknowledged {
				if value(v, k) != want {
					t.Errorf("node %s lost %s", id, k)
				}
			}
		}
	}
	check()

	// Restart the old leader from its disk, then all nodes.
	l.add(old)
	l.ready()
	check()
	for _, id := range []string{"n1", "n2", "n3"} {
		l.stop(id)
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		l.add(id)
	}
	l.ready()
	check()
}

// A leader that can't reach a majority must not answer from its own View, since
// the others continue without it.
func TestPartitionedLeaderDoesNotRead(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	l.write("a", "old")
	old := l.leader()
	l.setCut(old, true)
	// The node still believes that it is the leader. Reads that start now must not succeed.
	stop, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for stop.Err() == nil {
				short, done := context.WithTimeout(stop, 50*time.Millisecond)
				if v, err := l.nodes[old].ReadView(short); err == nil && value(v, "a") == "old" {
					t.Error("a leader without a majority answered a linearizable read")
				}
				done()
			}
		})
	}
	next := l.leader(old)
	if _, err := l.nodes[next].Propose(ctx(t), put("a", "new")); err != nil {
		t.Fatal(err)
	}
	cancel()
	group.Wait()
	l.setCut(old, false)
	poll.Until(t, "the old leader reads the new value", func() bool {
		v, err := l.nodes[old].ReadView(ctx(t))
		return err == nil && value(v, "a") == "new"
	})
}

func TestGroupCommit(t *testing.T) {
	for range 5 {
		if keptLeader := groupCommit(t); keptLeader || t.Failed() {
			return
		}
	}
	t.Error("a busy machine lost its leader in each of five attempts")
}

// groupCommit reports whether one node led throughout. Only then are its counts meaningful.
func groupCommit(t *testing.T) (keptLeader bool) {
	// Use the production timeouts, to keep one leader.
	l := newLab(t, func(c *cluster.Config) { c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout = 0, 0, 0 })
	l.start("n1", "n2", "n3")
	l.ready()
	leader := l.nodes[l.leader()]
	term := leader.Term()
	leads := func() bool { return leader.IsLeader() && leader.Term() == term }
	before := metric(t, leader, "postern_cluster_log_syncs_total")
	const writers, each = 64, 20
	var group sync.WaitGroup
	began := time.Now()
	for w := range writers {
		group.Go(func() {
			for i := range each {
				if _, err := leader.Propose(ctx(t), put(fmt.Sprint("w", w), fmt.Sprint(i))); err != nil {
					if leads() {
						t.Error(err)
					}
					return
				}
			}
		})
	}
	group.Wait()
	if !leads() {
		return false
	}
	elapsed := time.Since(began)
	syncs := metric(t, leader, "postern_cluster_log_syncs_total") - before
	entries := metric(t, leader, "postern_cluster_entries_total")
	t.Logf("%.0f writes/s, %.3f fsyncs a write, %.1f transactions an entry", writers*each/elapsed.Seconds(), syncs/(writers*each), writers*each/entries)
	if got := metric(t, leader, "postern_cluster_txns_total"); got != writers*each {
		t.Errorf("%v transactions counted, want %d", got, writers*each)
	}
	if syncs > writers*each/4 {
		t.Errorf("%v fsyncs for %d writes", syncs, writers*each)
	}
	v := leader.StaleView()
	for w := range writers {
		if got := value(v, fmt.Sprint("w", w)); got != fmt.Sprint(each-1) {
			t.Errorf("writer %d left %q", w, got)
		}
	}
	return true
}

func TestMembership(t *testing.T) {
	l := newLab(t, func(c *cluster.Config) {
		c.SnapshotInterval, c.SnapshotThreshold = 20*time.Millisecond, 50
	})
	l.start("n1")
	l.ready()
	for i := range 200 {
		l.write(fmt.Sprint("k", i), fmt.Sprint(i))
	}
	poll.Until(t, "a raft snapshot", func() bool {
		files, err := os.ReadDir(l.folder("n1") + "/snapshots")
		return err == nil && len(files) > 0
	})

	// The log no longer starts at the first entry, so a new node receives the snapshot.
	n2 := l.add("n2")
	first := l.nodes["n1"]
	if n2.Ready() == nil {
		t.Error("a node that nobody added is ready")
	}
	l.onLeader(func(n *labNode) error { return n.AddPeer(ctx(t), "n2", l.raft["n2"], true) })
	l.ready()
	if got := value(n2.StaleView(), "k150"); got != "150" {
		t.Errorf("the new node has %q", got)
	}
	if n2.StaleView().Hash() != first.StaleView().Hash() {
		t.Error("the new node's state differs")
	}

	// An unreachable second voter would stop a single node.
	if err := first.AddPeer(ctx(t), "n3", "127.0.0.1:1", false); err == nil {
		t.Error("a voter that can't be reached was added")
	}
	l.onLeader(func(n *labNode) error { return n.AddPeer(ctx(t), "n2", l.raft["n2"], false) })
	l.add("n3")
	l.onLeader(func(n *labNode) error { return n.AddPeer(ctx(t), "n3", l.raft["n3"], false) })
	l.ready()
	poll.Until(t, "all peers reachable", func() bool {
		leader := l.leader()
		peers, err := l.nodes[leader].Peers(ctx(t))
		if err != nil || len(peers) != 3 {
			return false
		}
		for _, p := range peers {
			if !p.Voter || !p.Known || !p.Reachable || p.Leader != (p.ID == leader) {
				return false
			}
		}
		return true
	})
	l.transfer("n2")
	if err := n2.TransferLeader(ctx(t), "nobody"); err == nil {
		t.Error("the leadership went to nobody")
	}
	l.write("by n2", "1")
	tries := 0
	l.onLeader(func(n *labNode) error {
		tries++
		err := n.RemovePeer(ctx(t), "n1")
		// The previous attempt may have succeeded with an unknown outcome.
		if err != nil && tries > 1 && strings.Contains(err.Error(), "not a member") {
			return nil
		}
		return err
	})
	l.stop("n1")
	poll.Until(t, "two peers", func() bool {
		peers, err := n2.Peers(ctx(t))
		return err == nil && len(peers) == 2
	})
	l.write("without n1", "1")
}

func TestStoppedNode(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1")
	l.ready()
	n := l.nodes["n1"]
	l.write("a", "1")
	l.stop("n1")
	if _, err := n.ReadView(ctx(t)); !errors.Is(err, cluster.ErrStopped) {
		t.Errorf("read: %v", err)
	}
	if _, err := n.WaitIndex(ctx(t), 1<<40); !errors.Is(err, cluster.ErrStopped) {
		t.Errorf("wait: %v", err)
	}
	if _, err := n.Propose(ctx(t), put("a", "2")); !errors.Is(err, cluster.ErrNotLeader) && !errors.Is(err, cluster.ErrStopped) {
		t.Errorf("propose: %v", err)
	}
	if got := value(n.StaleView(), "a"); got != "1" {
		t.Errorf("its last View has %q", got)
	}
}

func TestConfiguration(t *testing.T) {
	for name, cfg := range map[string]cluster.Config{
		"nothing":                     {},
		"not among the founders":      {ID: "n1", Dir: t.TempDir(), Address: "a", Stream: &stream{}, Bootstrap: []cluster.Server{{ID: "n2"}}},
		"another address":             {ID: "n1", Dir: t.TempDir(), Address: "a", Stream: &stream{}, Bootstrap: []cluster.Server{{ID: "n1", Address: "b"}}},
		"a heartbeat below any sense": {ID: "n1", Dir: t.TempDir(), Address: "a", Stream: &stream{}, HeartbeatTimeout: time.Microsecond},
	} {
		if _, err := cluster.New(cfg); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func BenchmarkPropose(b *testing.B) {
	for _, writers := range []int{1, 64, 256} {
		b.Run(fmt.Sprint(writers, "writers"), func(b *testing.B) {
			l := newLab(b, func(c *cluster.Config) { c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout = 0, 0, 0 })
			l.start("n1", "n2", "n3")
			l.ready()
			leader := l.nodes[l.leader()]
			before := metric(b, leader, "postern_cluster_log_syncs_total")
			b.ResetTimer()
			var group sync.WaitGroup
			for w := range writers {
				group.Go(func() {
					for i := w; i < b.N; i += writers {
						if _, err := leader.Propose(context.Background(), put(fmt.Sprint("w", w), "x")); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			group.Wait()
			b.ReportMetric((metric(b, leader, "postern_cluster_log_syncs_total")-before)/float64(b.N), "fsyncs/op")
		})
	}
}

// Nodes that stop together do not log complaints about each other.
func TestExpectStop(t *testing.T) {
	for _, expected := range []bool{false, true} {
		var out bytes.Buffer
		var level slog.LevelVar
		level.Set(slog.LevelError + 1) // while they start
		logger := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: &level}))
		l := newLab(t, func(c *cluster.Config) { c.Logger = logger })
		l.start("a", "b", "c")
		l.ready()
		leader := l.leader()
		if expected {
			for _, n := range l.running() {
				n.ExpectStop()
			}
		}
		level.Set(slog.LevelWarn)
		last := l.running()[leader]
		for id := range l.running() {
			if id != leader {
				l.stop(id)
			}
		}
		poll.Until(t, "the leader notices", func() bool { return !last.IsLeader() })
		l.stop(leader)
		if complained := strings.Contains(out.String(), "failed to"); complained == expected {
			t.Errorf("expected %v: %s", expected, &out)
		}
	}
}

// Followers learn of a commit long before raft's own message, even if no further entry follows the commit.
func TestFollowersLearnOfCommit(t *testing.T) {
	l := newLab(t, func(c *cluster.Config) { c.CommitTimeout = time.Minute })
	l.start("n1", "n2", "n3")
	poll.Until(t, "all nodes show a write", func() bool { // a message may come before the entry
		index := l.write("a", "1").Index
		soon, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, n := range l.nodes {
			if _, err := n.WaitIndex(soon, index); err != nil {
				return false
			}
		}
		return true
	})
}
