package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// A node rejoins over a link so slow that neither its missing entries nor the largest single entry can
// arrive within the timeout of one message (2 s).
func TestCatchUpOverSlowLink(t *testing.T) {
	const entries, entry, large, rate = 14, 400 << 10, 5 << 20, 2 << 20
	l := newLab(t, func(c *cluster.Config) {
		// Use the production timeouts.
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout = 0, 0, 0
	})
	l.start("n1", "n2", "n3")
	l.ready()
	l.stop("n3")
	for i := range entries {
		l.write(fmt.Sprint("k", i), strings.Repeat("x", entry))
	}
	l.write("large", strings.Repeat("y", large))
	l.slow("n3", rate)
	n3 := l.add("n3")
	poll.Until(t, "n3 has everything", func() bool { return len(value(n3.StaleView(), "large")) == large })
	if got := len(value(n3.StaleView(), "k13")); got != entry {
		t.Errorf("an entry of %d bytes", got)
	}
	l.ready()
	// The node also takes part in new writes.
	result := l.write("after", "1")
	if _, err := n3.WaitIndex(ctx(t), result.Index); err != nil {
		t.Error(err)
	}
}

// The size of the log depends on the size of the state, not on the number of entries.
func TestLogIsBoundedInBytes(t *testing.T) {
	const entry, written = 200 << 10, 150
	l := newLab(t, func(c *cluster.Config) { c.SnapshotBytes = 1 << 20 })
	l.start("n1")
	l.ready()
	for i := range written {
		l.write("a", strings.Repeat("x", entry)+fmt.Sprint(i))
	}
	info, err := os.Stat(filepath.Join(l.folder("n1"), "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	size := info.Size()
	// The log contains the entries since the second-to-last snapshot, up to 4 MB, and the file grows in
	// steps of 16 MB.
	t.Logf("%d KB after %d KB", size>>10, written*entry>>10)
	if size > written*entry*2/3 {
		t.Errorf("a log of %d bytes after %d", size, written*entry)
	}
	l.stop("n1")
	l.start("n1")
	l.ready()
	if got := value(l.nodes["n1"].StaleView(), "a"); got != strings.Repeat("x", entry)+fmt.Sprint(written-1) {
		t.Errorf("after a restart it has %d bytes", len(got))
	}
}
