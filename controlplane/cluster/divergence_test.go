package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// A follower whose state diverges reports the divergence while writes continue. The other nodes report
// nothing.
func TestDivergenceIsReported(t *testing.T) {
	l := newLab(t, func(c *cluster.Config) { c.CompareInterval = 10 * time.Millisecond })
	l.start("n1", "n2", "n3")
	l.ready()
	l.transfer("n1")
	written := l.write("a", "1")
	wrong := l.nodes["n3"]
	v, err := wrong.WaitIndex(ctx(t), written.Index)
	if err != nil {
		t.Fatal(err)
	}
	// The node loses its records, as if it had skipped the entry.
	if err := wrong.Store().Restore(v.Index(), func(func([]byte, error) bool) {}); err != nil {
		t.Fatal(err)
	}
	writes := 0
	poll.Until(t, "n3 reports the divergence", func() bool {
		writes++
		l.write("b", fmt.Sprint(writes))
		return strings.Contains(wrong.DescribeDivergence(), "diverged")
	})
	for id, want := range map[string]float64{"n1": 0, "n2": 0, "n3": 1} {
		if got := metric(t, l.nodes[id], "postern_cluster_diverged_state"); got != want {
			t.Errorf("the metric of %s is %v, want %v", id, got, want)
		}
	}
}
