package cluster_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
)

// testdata/node is the directory of a node of an earlier version, with two raft snapshots and later entries
// in nodes/ID/log. Both a node and a backup can read all of its data.
func TestNodeOfEarlierVersion(t *testing.T) {
	l := newLab(t, nil)
	if err := os.CopyFS(l.folder("n1"), os.DirFS("testdata/node")); err != nil {
		t.Fatal(err)
	}
	check := func(who string, v *state.View) {
		t.Helper()
		for i := range 40 {
			last := i + 40
			if last >= 60 {
				last = i
			}
			if got, want := value(v, fmt.Sprint("api", i)), fmt.Sprintf("version %d %s", last, strings.Repeat("x", 400)); got != want {
				t.Errorf("%s: api%d has %.20q, want %.20q", who, i, got, want)
			}
		}
		for i := range 20 {
			if got := value(v, fmt.Sprint("more", i)); got != "1" {
				t.Errorf("%s: more%d has %q", who, i, got)
			}
		}
	}
	v, err := cluster.ReadStoppedNodeState(l.folder("n1"))
	if err != nil {
		t.Fatal(err)
	}
	check("backup", v)
	for range 2 {
		l.start("n1")
		l.ready()
		check("node", l.nodes["n1"].StaleView())
		l.write("more0", "1")
		l.stop("n1")
	}
}
