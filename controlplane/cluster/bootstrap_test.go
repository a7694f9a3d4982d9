package cluster_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/cluster"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	"github.com/posternhq/postern/test/poll"
)

// founders starts the given nodes, each with n1, n2 and n3 as initial voters.
func (l *lab) founders(ids ...string) {
	l.t.Helper()
	listeners := map[string]net.Listener{}
	var servers []cluster.Server
	for _, id := range []string{"n1", "n2", "n3"} {
		if l.nodes[id] == nil {
			listeners[id] = l.listen(id)
		}
		servers = append(servers, cluster.Server{ID: id, Address: l.raft[id]})
	}
	for _, id := range ids {
		l.launch(id, listeners[id], servers)
		delete(listeners, id)
	}
	for _, ln := range listeners {
		_ = ln.Close()
	}
}

func (l *lab) runsInto(id string, want error) {
	l.t.Helper()
	select {
	case err := <-l.nodes[id].ended:
		if !errors.Is(err, want) {
			l.t.Fatalf("node %s ended with %v, want %v", id, err, want)
		}
	case <-time.After(10 * time.Second):
		l.t.Fatalf("node %s goes on", id)
	}
	l.nodes[id].server.Stop()
	delete(l.nodes, id)
}

// introduced waits until each node has recorded all the other nodes.
func (l *lab) introduced(nodes ...string) {
	l.t.Helper()
	poll.Until(l.t, "everybody has met", func() bool {
		for _, holder := range nodes {
			data, err := os.ReadFile(filepath.Join(l.folder(holder), "identity.json"))
			if err != nil {
				return false
			}
			for _, id := range nodes {
				if id != holder && !strings.Contains(string(data), l.nodes[id].InstanceID()) {
					return false
				}
			}
		}
		return true
	})
}

func TestForgottenVoterIsRefused(t *testing.T) {
	l := newLab(t, nil)
	// The third initial voter may start after the cluster has data.
	l.founders("n1", "n2")
	l.ready()
	l.write("a", "1")
	l.founders("n3")
	l.ready()
	l.introduced("n1", "n2", "n3")

	// n3 loses its directory. With an empty directory, the node must not vote as n3 again.
	l.stop("n3")
	if err := os.RemoveAll(l.folder("n3")); err != nil {
		t.Fatal(err)
	}
	l.founders("n3")
	l.runsInto("n3", cluster.ErrForgotten)

	// After n3 has been removed and added again, it may vote.
	l.onLeader(func(n *labNode) error { return n.RemovePeer(ctx(t), "n3") })
	n3 := l.add("n3")
	if err := n3.WaitStarted(ctx(t)); err != nil {
		t.Fatal(err)
	}
	join := &clusterv1.JoinRequest{Id: n3.RaftID(), Address: l.raft["n3"], Instance: n3.InstanceID()}
	ask := func() error {
		conn, err := l.peerConn("test", n3)(l.raft[l.leader("n3")])
		if err != nil {
			return err
		}
		_, err = clusterv1.NewPeerClient(conn).Join(ctx(t), join)
		return err
	}
	poll.Until(t, "n3 joins", func() bool { return ask() == nil })
	l.ready()
	if v, err := n3.ReadView(ctx(t)); err != nil || value(v, "a") != "1" {
		t.Errorf("n3 reads %v, %v", v, err)
	}
	// No other instance can use the ID while that ID is a member.
	join.Instance = "another"
	if err := ask(); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("another directory joined under a member's id: %v", err)
	}
}

// A peer may introduce itself while a node stops. The node must no longer write to its directory.
func TestStoppedNodeLeavesItsFolder(t *testing.T) {
	l := newLab(t, nil)
	l.founders("n1")
	n := l.nodes["n1"]
	l.stop("n1")
	path := filepath.Join(l.folder("n1"), "identity.json")
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	late := &clusterv1.NodeDescription{Id: "n3", Instance: "late", Empty: true}
	_, err = n.PeerServer().Introduce(ctx(t), &clusterv1.IntroduceRequest{Id: "n3", Instance: "late", Node: late})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("a stopped node answers an introduction with %v", err)
	}
	if after, err := os.ReadFile(path); err != nil || string(after) != string(before) {
		t.Errorf("it then holds %s, %v", after, err)
	}
}

func TestLostLogIsRefused(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1")
	l.ready()
	l.write("a", "1")
	l.stop("n1")
	if err := os.RemoveAll(filepath.Join(l.folder("n1"), "raft.db")); err != nil {
		t.Fatal(err)
	}
	l.start("n1")
	l.runsInto("n1", cluster.ErrForgotten)
}

func TestFolderOfAnotherNode(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1")
	l.ready()
	ln := l.listen("n2")
	defer func() { _ = ln.Close() }()
	_, err := cluster.New(cluster.Config{ID: "n2", Dir: l.folder("n1"), Address: ln.Addr().String(), Stream: &stream{ln, l, ""}})
	if err == nil {
		t.Error("n2 took the directory of n1")
	}
	// Starting the same node twice fails, because the directory is locked.
	again, err := cluster.New(cluster.Config{ID: "n1", Dir: l.folder("n1"), Address: ln.Addr().String(), Stream: &stream{ln, l, ""}})
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Run(ctx(t)); err == nil {
		t.Error("a directory is used twice")
	}
}

// Only the leader serves a read index, but any node can add members.
func TestPeerCallsOfFollower(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	leader := l.leader()
	for id, n := range l.nodes {
		_, err := n.PeerServer().ReadIndex(ctx(t), &clusterv1.ReadIndexRequest{})
		if (id == leader) != (err == nil) {
			t.Errorf("read index of %s: %v", id, err)
		}
	}
	n4 := l.add("n4")
	join := &clusterv1.JoinRequest{Id: "n4", Address: l.raft["n4"], Instance: n4.InstanceID()}
	poll.Until(t, "n4 joins by a follower", func() bool {
		for id, n := range l.nodes {
			if id != "n4" && !n.IsLeader() {
				_, err := n.PeerServer().Join(ctx(t), join)
				return err == nil
			}
		}
		return false
	})
	l.ready()
	// A request must not be forwarded in a loop when a follower mistakes another follower for the leader.
	forwarded := &clusterv1.JoinRequest{Id: "n5", Address: l.raft["n4"], Instance: "z", Forwarded: true}
	for _, n := range l.nodes {
		if n.IsLeader() {
			continue
		}
		if _, err := n.PeerServer().Join(ctx(t), forwarded); status.Code(err) != codes.Unavailable && !n.IsLeader() {
			t.Errorf("a follower forwards a forwarded request: %v", err)
		}
	}
}

// A node that would harm the cluster is refused as a member, and the error says what to do.
func TestRefusedMembers(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	l.start("x") // a cluster of its own
	l.ready()
	empty := l.add("n4")
	leader := l.leader("x")
	add := func(id, address string) func(*labNode) error {
		return func(n *labNode) error { return n.AddPeer(ctx(t), id, address, false) }
	}
	tests := []struct {
		name string
		do   func(*labNode) error
		want error
		says string
	}{
		{"nobody there", add("n4", "127.0.0.1:1"), cluster.ErrUnreachable, "127.0.0.1:1"},
		{"every address", add("n4", "0.0.0.0:4781"), cluster.ErrRefused, "--advertise"},
		{"no port", add("n4", "localhost"), cluster.ErrRefused, "HOST:PORT"},
		{"another node", add("n5", l.raft["n4"]), cluster.ErrRefused, "n4"},
		{"a member under another id", add("n5", l.raft["n2"]), cluster.ErrRefused, "n2"},
		{"a node of another cluster", add("x", l.raft["x"]), cluster.ErrRefused, "delete its directory"},
		{"removal of a stranger", func(n *labNode) error { return n.RemovePeer(ctx(t), "nosuch") }, cluster.ErrNoMember, "n1, n2, n3"},
		{"leadership for a stranger", func(n *labNode) error { return n.TransferLeader(ctx(t), "nosuch") }, cluster.ErrNoMember, "n1, n2, n3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var err error
			poll.Until(t, "an answer of the leader", func() bool {
				leader = l.leader("x")
				err = test.do(l.nodes[leader])
				return !errors.Is(err, cluster.ErrNotLeader)
			})
			if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.says) {
				t.Errorf("error = %v, want %v containing %q", err, test.want, test.says)
			}
		})
	}
	if err := l.nodes["x"].RemovePeer(ctx(t), "x"); !errors.Is(err, cluster.ErrRefused) {
		t.Errorf("the only voter is removed: %v", err)
	}
	if err := l.nodes["x"].CheckSameCluster(ctx(t), l.raft["n1"]); !errors.Is(err, cluster.ErrRefused) || !strings.Contains(err.Error(), l.folder("x")) {
		t.Errorf("a node with other data joins: %v", err)
	}
	if err := empty.CheckSameCluster(ctx(t), l.raft["n1"]); err != nil {
		t.Errorf("a node without data: %v", err)
	}
}

// A cluster that restarts on other ports recovers with its data.
func TestMovedNodes(t *testing.T) {
	l := newLab(t, nil)
	all := []string{"n1", "n2", "n3"}
	l.start(all...)
	l.ready()
	l.write("a", "1")
	stopAll := func() {
		for _, id := range all {
			l.stop(id)
		}
	}
	known := func() bool {
		for _, n := range l.nodes {
			peers, err := n.Peers(ctx(t))
			if err != nil || len(peers) != 3 {
				return false
			}
			for _, p := range peers {
				if p.Address != l.raft[p.ID] {
					return false
				}
			}
		}
		return true
	}
	// Move one node. It reaches the other nodes at the addresses in the membership.
	l.stop("n1")
	l.move("n1")
	l.add("n1")
	l.ready()
	poll.Until(t, "everybody knows where n1 is", known)
	l.write("b", "2")
	// Move all nodes: the addresses in the membership are wrong, but those in
	// Bootstrap are right.
	for range 2 {
		stopAll()
		for _, id := range all {
			l.move(id)
		}
		l.start(all...)
		l.ready()
		poll.Until(t, "everybody knows where everybody is", known)
	}
	for id, n := range l.nodes {
		v, err := n.ReadView(ctx(t))
		if err != nil || value(v, "a") != "1" || value(v, "b") != "2" {
			t.Errorf("node %s: %v", id, err)
		}
	}
}

// A crash can interrupt a new node after it has stored its first term, but before its first entry.
func TestInterruptedFounding(t *testing.T) {
	l := newLab(t, nil)
	if err := os.MkdirAll(l.folder("n1"), 0o700); err != nil {
		t.Fatal(err)
	}
	log, err := cluster.OpenLog(l.folder("n1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(log.SetUint64([]byte("CurrentTerm"), 1), log.Close()); err != nil {
		t.Fatal(err)
	}
	l.start("n1")
	l.write("a", "1")
	if !l.nodes["n1"].IsFounder() {
		t.Error("the node does not count as a founder")
	}
}
