package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// wipe stops a node and deletes its directory.
func (l *lab) wipe(name string) {
	l.t.Helper()
	l.stop(name)
	if err := os.RemoveAll(l.folder(name)); err != nil {
		l.t.Fatal(err)
	}
}

// addStarted is add, but waits until the node has its raft ID.
func (l *lab) addStarted(name string) *labNode {
	l.t.Helper()
	n := l.add(name)
	if err := n.WaitStarted(ctx(l.t)); err != nil {
		l.t.Fatal(err)
	}
	return n
}

// remove removes a member. An attempt with an unknown outcome may have removed it already.
func (l *lab) remove(name string) {
	l.t.Helper()
	l.onLeader(func(n *labNode) error {
		if err := n.RemovePeer(ctx(l.t), name); !errors.Is(err, cluster.ErrNoMember) {
			return err
		}
		return nil
	})
}

// replace removes a member, and adds a node with an empty directory under the same name and at the same address.
func (l *lab) replace(name string) *labNode {
	l.t.Helper()
	l.wipe(name)
	l.remove(name)
	n := l.addStarted(name)
	poll.Until(l.t, name+" joins", func() bool { return n.RequestJoin(ctx(l.t), l.raft[l.leader()]) == nil })
	l.ready()
	return n
}

// requestVote asks for a vote in a term far ahead, with a log that no voter can object to.
func requestVote(from *labNode, candidate raft.RPCHeader, voter, address string) (granted bool, err error) {
	candidate.ProtocolVersion = raft.ProtocolVersionMax
	request := &raft.RequestVoteRequest{RPCHeader: candidate, Term: 1000, LastLogTerm: 999, LeadershipTransfer: true}
	var response raft.RequestVoteResponse
	err = from.Transport().RequestVote(raft.ServerID(voter), raft.ServerAddress(voter+"@"+address), request, &response)
	return response.Granted, err
}

// A node that was removed while it was down still has the first membership. The successor of a node in that membership
// must not vote in its place.
func TestSuccessorDoesNotVoteForItsPredecessor(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3", "n4")
	l.ready()
	l.stop("n4")
	l.remove("n4")
	l.replace("n2")

	removed := l.addStarted("n4")
	candidate := raft.RPCHeader{ID: []byte("n4"), Addr: []byte(l.raft["n4"])}
	if granted, err := requestVote(removed, candidate, "n2", l.raft["n2"]); err == nil {
		t.Errorf("the new n2 responds to a request for the old one; granted = %v", granted)
	}
	poll.Until(t, "n3, which was not replaced, responds", func() bool {
		_, err := requestVote(removed, candidate, "n3", l.raft["n3"])
		return err == nil
	})
}

func TestOneVoteForEachAddress(t *testing.T) {
	l := newLab(t, nil)
	asking := l.addStarted("n1")
	voter := l.addStarted("n2")
	for _, id := range []string{"first", "second", "first"} {
		candidate := raft.RPCHeader{ID: []byte(id), Addr: []byte("shared:4781")}
		granted, err := requestVote(asking, candidate, voter.RaftID(), l.raft["n2"])
		if err != nil || granted != (id == "first") {
			t.Errorf("the vote for %s: granted = %v, error = %v", id, granted, err)
		}
	}
}

func TestReplacedNodeKeepsItsName(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	used := []string{l.nodes["n2"].RaftID()}
	for range 2 {
		id := l.replace("n2").RaftID()
		if slices.Contains(used, id) {
			t.Fatalf("a new directory has the raft ID %s again", id)
		}
		used = append(used, id)
	}
	l.transfer("n2")
	poll.Until(t, "n1 lists n2 as the leader", func() bool {
		peers, _ := l.nodes["n1"].Peers(ctx(t))
		return len(peers) == 3 && peers[2].ID == "n2" && peers[2].Leader
	})

	// The raft ID belongs to the log, so it survives the loss of the identity file.
	l.stop("n2")
	remove(t, filepath.Join(l.folder("n2"), "identity.json"))
	if id := l.addStarted("n2").RaftID(); id != used[2] {
		t.Errorf("after a restart, the raft ID is %s, want %s", id, used[2])
	}
	l.ready()
}

func TestReplacedNodeMovesWithItsCluster(t *testing.T) {
	l := newLab(t, nil)
	all := []string{"n1", "n2", "n3"}
	l.start(all...)
	l.ready()
	l.replace("n2")
	l.replace("n3")
	l.write("a", "1")
	for _, name := range all {
		poll.Until(t, name+" has the write", func() bool { return value(l.nodes[name].StaleView(), "a") == "1" })
	}
	for _, name := range all {
		l.stop(name)
		l.move(name)
	}
	l.start(all...)
	l.ready()
}

// The membership still has the old address of a node that has moved, so a new node must learn the current one.
func TestJoinMovedNode(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1")
	l.ready()
	l.stop("n1")
	l.move("n1")
	l.add("n1")
	joining := l.addStarted("n2")
	poll.Until(t, "n2 joins", func() bool { return joining.RequestJoin(ctx(t), l.raft["n1"]) == nil })
	l.ready()
	poll.Until(t, "n2 knows where n1 is", func() bool { return slices.Contains(joining.MemberAddresses(), l.raft["n1"]) })
	l.transfer("n2")
	l.write("a", "1")
}

// A node that has joined loses its directory too. Until it is removed, no way of starting it makes it a member.
func TestNameOfJoinedMemberIsTaken(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	l.replace("n3")
	l.wipe("n3")
	l.write("a", "1")

	l.founders("n3")
	l.runsInto("n3", cluster.ErrForgotten)

	l.move("n3")
	if err := l.addStarted("n3").RequestJoin(ctx(t), l.raft["n1"]); err == nil {
		t.Error("a second n3 has joined")
	}
	poll.Until(t, "the leader refuses a second n3", func() bool {
		return errors.Is(l.nodes[l.leader()].AddPeer(ctx(t), "n3", l.raft["n3"], false), cluster.ErrRefused)
	})

	// After the removal, the node may join, but must not take the raft ID of the initial voter again.
	l.wipe("n3")
	l.remove("n3")
	l.write("b", "2")
	l.founders("n3")
	l.runsInto("n3", cluster.ErrNoMember)
}

// The directory of a replaced node asks to join from another address, and learns that it was removed.
func TestPredecessorLearnsOfItsRemoval(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	l.stop("n3")
	if err := os.Rename(l.folder("n3"), l.folder("old")); err != nil {
		t.Fatal(err)
	}
	l.replace("n3")
	l.tune = func(c *cluster.Config) { c.ID = "n3" }
	old := l.addStarted("old")
	poll.Until(t, "the old n3 knows that it was removed", func() bool {
		return errors.Is(old.RequestJoin(ctx(t), l.raft["n1"]), cluster.ErrRemoved)
	})
	if addresses := l.nodes["n1"].MemberAddresses(); slices.Contains(addresses, l.raft["old"]) {
		t.Errorf("the members are at %v, which includes the old n3", addresses)
	}
}
