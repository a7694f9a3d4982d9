package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// startComparing starts three nodes that compare their states often. n1 leads.
func startComparing(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, func(c *cluster.Config) { c.CompareInterval = 10 * time.Millisecond })
	l.start("n1", "n2", "n3")
	l.ready()
	l.transfer("n1")
	return l
}

// diverge makes a node lose its records, as if it had skipped an entry.
func diverge(t *testing.T, l *lab, id string) {
	t.Helper()
	v, err := l.nodes[id].WaitIndex(ctx(t), l.write("a", "1").Index)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.nodes[id].Store().Restore(v.Index(), func(func([]byte, error) bool) {}); err != nil {
		t.Fatal(err)
	}
}

// awaitDivergedExit waits until a node has stopped because of its state.
func awaitDivergedExit(t *testing.T, l *lab, id string) {
	t.Helper()
	ended := l.nodes[id].ended
	poll.Until(t, id+" stops", func() bool { return len(ended) > 0 })
	if err := <-ended; !errors.Is(err, cluster.ErrDiverged) || !strings.Contains(err.Error(), "peers remove "+id) {
		t.Errorf("%s stopped with %v, want ErrDiverged and the command that repairs it", id, err)
	}
	ended <- nil
	l.stop(id)
}

func TestDivergedNodeStops(t *testing.T) {
	for role, id := range map[string]string{"leader": "n1", "follower": "n3"} {
		t.Run(role, func(t *testing.T) {
			l := startComparing(t)
			diverge(t, l, id)
			awaitDivergedExit(t, l, id)
			l.write("b", "the majority continues")
			if _, err := cluster.ReadStoppedNodeState(l.folder(id)); !errors.Is(err, cluster.ErrDiverged) {
				t.Errorf("reading the directory for a backup returned %v, want ErrDiverged", err)
			}
			l.add(id)
			awaitDivergedExit(t, l, id)
		})
	}
}

// Two nodes cannot tell which of them is wrong, so they only report the difference. The third node decides, although
// it has to catch up first and writes continue.
func TestDivergenceNeedsMajority(t *testing.T) {
	l := startComparing(t)
	l.stop("n2")
	diverge(t, l, "n3")
	writes := 0
	write := func() {
		writes++
		l.write("b", fmt.Sprint(writes))
	}
	poll.Until(t, "the follower reports the divergence", func() bool {
		write()
		const name = "postern_cluster_diverged_state"
		return writes > 20 && metric(t, l.nodes["n1"], name)+metric(t, l.nodes["n3"], name) == 1
	})
	for id, n := range l.nodes {
		if len(n.ended) > 0 {
			t.Fatalf("%s has stopped, want it to run while no majority contradicts it", id)
		}
	}
	l.add("n2")
	poll.Until(t, "n3 stops during writes", func() bool {
		write()
		return len(l.nodes["n3"].ended) > 0
	})
	awaitDivergedExit(t, l, "n3")
}

func TestEqualStatesNeverDiverge(t *testing.T) {
	l := startComparing(t)
	for _, id := range []string{"n1", "n2", "n3"} {
		l.stop(id)
		for i := range 40 {
			if i == 20 {
				l.add(id)
			}
			l.write(id, fmt.Sprint(i))
			for name, n := range l.nodes {
				if got := n.DescribeDivergence(); got != "" {
					t.Fatalf("%s reports %q, want no divergence", name, got)
				}
			}
		}
		l.ready()
	}
}
