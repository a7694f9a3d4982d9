package procs_test

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
)

// expects runs a command against a cluster, and checks its exit code and output.
func expects(t *testing.T, c *clusters.Cluster, exit int, says string, args ...string) {
	t.Helper()
	r, err := c.Command(within(t, patience), args...)
	if err != nil || r.Exit != exit || !strings.Contains(r.Stdout+r.Stderr, says) {
		t.Errorf("%v: %+v, %v; want exit code %d and %q", args, r, err, exit, says)
	}
}

func ends(t *testing.T, p *processes.Process, says string) {
	t.Helper()
	select {
	case <-p.Ended():
	case <-time.After(patience):
		t.Fatalf("%s goes on", p.ID)
	}
	if p.ExitCode() != 1 || len(lines(t, p.Log, says)) == 0 {
		t.Errorf("%s ended with exit code %d; its log must say %q", p.ID, p.ExitCode(), says)
	}
}

// TestRemovalOfWhatServes checks that an edge can be removed only after it has stopped, and that a removed node reports
// its removal and exits, even if it is the leader. The node does not rejoin by itself.
func TestRemovalOfWhatServes(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 2})
	gone := c.Edges[1]
	expects(t, c, 1, "1 of 2 places of this kind would be left", "admin", "places", "remove", gone.ID)
	if err := gone.Kill(); err != nil {
		t.Fatal(err)
	}
	expects(t, c, 0, "removed", "admin", "places", "remove", gone.ID)
	expects(t, c, 0, "removed", "admin", "places", "remove", c.Edges[0].ID, "--force")

	leader, err := c.Leader(within(t, patience))
	if err != nil {
		t.Fatal(err)
	}
	remove(t, c, leader.ID)
	ends(t, leader, "was removed from its cluster")
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(p *processes.Process) bool { return p == leader })
	if err := leader.Start("--join", others[0].GRPC); err != nil {
		t.Fatal(err)
	}
	ends(t, leader, "delete its directory")
}

// TestSettingsOutliveRestarts checks that a setting applies without a restart, and that a node
// that is restarted with its old flags does not revert it. With a new flag it changes the setting.
func TestSettingsOutliveRestarts(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, NodeArgs: []string{"--deny-detail", "classic", "--dns-speed", "2"}})
	node := c.Nodes[0]
	restart := func(more ...string) {
		t.Helper()
		if _, err := node.Stop(within(t, patience)); err != nil {
			t.Fatal(err)
		}
		if err := node.Start(more...); err != nil {
			t.Fatal(err)
		}
		if err := node.AwaitReady(within(t, patience)); err != nil {
			t.Fatal(err)
		}
	}
	expects(t, c, 0, `"deny_detail":"classic"`, "admin", "settings", "-o", "json")
	expects(t, c, 0, "detailed", "admin", "settings", "--deny-detail", "detailed")
	restart()
	expects(t, c, 0, `"deny_detail":"detailed"`, "admin", "settings", "-o", "json")
	if len(lines(t, node.Log, "deny-detail is detailed, not classic")) != 1 {
		t.Error("the log does not say that the node's flag has no effect")
	}
	restart("--dns-speed", "3")
	expects(t, c, 0, `"dns_speed":3`, "admin", "settings", "-o", "json")
	expects(t, c, 0, `"deny_detail":"detailed"`, "admin", "settings", "-o", "json")
}

// TestRestoreForTheService restores a backup as root into the directory of a service that runs as another user.
func TestRestoreForTheService(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const service = 4711
	c := start(t, clusters.Config{Nodes: 1})
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	if err := os.Chown(data, service, service); err != nil {
		t.Fatal(err)
	}
	snapshot(t, new(savedJSON), "save", file, "--api", "http://"+c.Nodes[0].API)
	snapshot(t, new(struct{}), "restore", file, "--data", data, "--keys", c.Dir)
	err := filepath.WalkDir(data, func(name string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if owner := ownerOf(t, name); owner != service {
			t.Errorf("%s belongs to user %d", name, owner)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
