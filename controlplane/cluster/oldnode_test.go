package cluster_test

import (
	"errors"
	"os"
	"testing"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	"github.com/posternhq/postern/test/poll"
)

// restore replaces the directories of stopped nodes with a backup. The voters are n1, n2 and n3.
func (l *lab) restore(backup *state.View, ids ...string) {
	l.t.Helper()
	var voters []cluster.Server
	for _, id := range []string{"n1", "n2", "n3"} {
		voters = append(voters, cluster.Server{ID: id, Address: l.raft[id]})
	}
	for _, id := range ids {
		if err := os.RemoveAll(l.folder(id)); err != nil {
			l.t.Fatal(err)
		}
		if _, err := cluster.Restore(l.folder(id), id, voters, backup, cluster.RestoreOptions{}, func(string) error { return nil }); err != nil {
			l.t.Fatal(err)
		}
	}
}

// stopSettled waits until every node has recorded the instances of the others, and then stops all nodes. It returns the
// cluster's ID.
func (l *lab) stopSettled() string {
	l.t.Helper()
	l.ready()
	for id, n := range l.nodes {
		poll.Until(l.t, id+" knows its peers", func() bool { return n.RecordedPeers() == len(l.nodes)-1 })
	}
	id := l.nodes["n1"].ClusterIdentity().ID
	for id := range l.running() {
		l.stop(id)
	}
	return id
}

// An old node runs before the restored nodes start, and has the highest term. It must be refused even if it comes from an
// earlier restore of the same backup, with the same options.
func TestOldNodeIsRefused(t *testing.T) {
	for _, earlierRestores := range []int{0, 1} {
		l := newLab(t, nil)
		l.start("n1", "n2", "n3")
		l.write("saved", "1")
		backup, err := l.nodes[l.leader()].ReadView(ctx(t))
		if err != nil {
			t.Fatal(err)
		}
		for range earlierRestores {
			l.stopSettled()
			l.restore(backup, "n1", "n2", "n3")
			l.start("n1", "n2", "n3")
		}
		l.write("after the backup", "1")
		l.transfer("n2")
		l.transfer("n3")
		oldID := l.stopSettled()

		l.restore(backup, "n1", "n2")
		old := l.add("n3")
		restored := l.add("n1")
		poll.Until(t, "the old node reports the cause", func() bool { return errors.Is(old.Ready(), cluster.ErrOtherCluster) })
		l.add("n2")
		l.write("after the restore", "1")
		v, err := restored.ReadView(ctx(t))
		if err != nil {
			t.Fatal(err)
		}
		if value(v, "saved") == "" || value(v, "after the backup") != "" || value(v, "after the restore") == "" {
			t.Errorf("after %d earlier restores, the cluster does not have exactly the backup and its own write", earlierRestores)
		}
		if id := restored.ClusterIdentity().ID; id == "" || id == oldID || old.ClusterIdentity().ID != oldID {
			t.Errorf("the restored cluster has the ID %q, and the old node %q; before, it was %q", id, old.ClusterIdentity().ID, oldID)
		}
		conn, err := l.peerConn(l.raft["n3"], old)(l.raft[l.leader()])
		if err != nil {
			t.Fatal(err)
		}
		if _, err := clusterv1.NewPeerClient(conn).IsMember(ctx(t), &clusterv1.IsMemberRequest{Id: "n3"}); err == nil {
			t.Error("the restored cluster answered a call of the old node")
		}
	}
}

// Only one of three initial voters is restored. The two empty ones must not elect each other.
func TestEmptyVotersFollowRestoredNode(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.write("saved", "1")
	backup, err := l.nodes[l.leader()].ReadView(ctx(t))
	if err != nil {
		t.Fatal(err)
	}
	for name := range l.running() {
		l.wipe(name)
	}
	l.restore(backup, "n1")
	l.addStarted("n1")
	l.founders("n2", "n3")
	l.write("after the restore", "1")
	for name, n := range l.nodes {
		v, err := n.ReadView(ctx(t))
		if err != nil || value(v, "saved") == "" || value(v, "after the restore") == "" {
			t.Errorf("%s lacks the backup or the later write; error = %v", name, err)
		}
	}
}
