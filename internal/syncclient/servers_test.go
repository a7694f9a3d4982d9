package syncclient

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/sched"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func clientOfServers(dir string, servers ...string) *Client {
	c := &Client{cfg: Config{
		Dir: dir, Servers: servers, Files: durable.Host{}, Sched: sched.Or(nil), Logger: slog.New(slog.DiscardHandler),
	}}
	c.learned = c.loadServers()
	return c
}

func TestLearnedServers(t *testing.T) {
	check := func(after string, c *Client, want ...string) {
		t.Helper()
		if got := c.Servers(); !slices.Equal(got, want) {
			t.Errorf("the servers after %s are %v, want %v", after, got, want)
		}
	}
	dir := t.TempDir()
	c := clientOfServers(dir, "b")
	c.learnServers(&syncv1.Current{Echo: 1, Nodes: []string{"a", "b"}})
	check("the first list", c, "b", "a")
	c.learnServers(&syncv1.Current{Echo: 1})
	check("a message of an older release", c, "b", "a")
	c.learnServers(&syncv1.Current{Echo: 1, CutOff: true, Nodes: []string{"c"}})
	check("the list of a node without a leader", c, "b", "a", "c")
	c.learnServers(&syncv1.Current{Nodes: []string{"c"}})
	check("a list that no leader has confirmed", c, "b", "a", "c")
	c.learnServers(&syncv1.Current{Echo: 1, Nodes: []string{"d"}})
	check("the replacement of all nodes", c, "b", "d")
	check("a restart", clientOfServers(dir, "b"), "b", "d")
	check("a restart with other servers", clientOfServers(dir, "x"), "x")
	if err := os.WriteFile(filepath.Join(dir, serversFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("a restart with a corrupt file", clientOfServers(dir, "b"), "b")
}

func TestConfiguredServersComeFirst(t *testing.T) {
	c := clientOfServers("", "b", "c")
	c.learnServers(&syncv1.Current{Nodes: []string{"a", "b", "c"}})
	rotation := serverRotation{client: c}
	server := "c"
	for i, want := range []string{"b", "c", "a"} {
		server = rotation.next(server)
		if server != want {
			t.Errorf("attempt %d goes to %s, want %s", i+1, server, want)
		}
	}
}
