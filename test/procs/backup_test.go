package procs_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
)

type savedJSON struct {
	Version uint64         `json:"version"`
	Records map[string]int `json:"records"`
}

// snapshot runs `postern admin snapshot`, without a cluster unless its flags name one.
func snapshot(t *testing.T, result any, args ...string) {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, append([]string{"admin", "snapshot", "-o", "json"}, args...)...)
	if err != nil || r.Exit != 0 {
		t.Fatalf("admin snapshot %s: %v, %+v", strings.Join(args, " "), err, r)
	}
	if err := json.Unmarshal([]byte(r.Stdout), result); err != nil {
		t.Fatalf("admin snapshot %s: %v in %q", strings.Join(args, " "), err, r.Stdout)
	}
}

// TestRestoredCluster loses all nodes and their disks after a backup. The edge and the DNS server have seen newer
// versions than the backup contains. They must follow the restored cluster even though it receives no writes. The test
// then checks that a single surviving disk is enough for another backup.
func TestRestoredCluster(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 1, OwnPorts: true})
	w := settle(t, c)
	file := filepath.Join(t.TempDir(), "backup")
	var saved savedJSON
	snapshot(t, &saved, "save", file, "--api", "http://"+c.Nodes[1].API)
	if saved.Version < w.Version || saved.Records["rest-api"] == 0 {
		t.Fatalf("saved %+v, want version %d or later with an API", saved, w.Version)
	}
	lost, err := w.Touch(t.Context(), c.Nodes[0], "after-backup")
	if err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, lost)

	if err := clusters.KillAll(c.Nodes...); err != nil {
		t.Fatal(err)
	}
	var voters []string
	for _, p := range c.Nodes {
		if err := os.RemoveAll(p.Dir); err != nil {
			t.Fatal(err)
		}
		voters = append(voters, p.ID+"="+p.GRPC)
	}
	var restored struct {
		Version     uint64
		MissingKeys []string `json:"missing_keys"`
	}
	for _, p := range c.Nodes {
		snapshot(t, &restored, "restore", file, "--data", c.Dir, "--id", p.ID, "--peers", strings.Join(voters, ","))
		if restored.Version <= lost || len(restored.MissingKeys) > 0 {
			t.Fatalf("restored %+v, want a version above %d", restored, lost)
		}
	}
	if err := clusters.StartAll(within(t, patience), c.Nodes...); err != nil {
		t.Fatal(err)
	}
	confirm(t, c)
	mustWait(t, c, restored.Version)
	client := w.Client(c.Edges[0])
	if version, err := w.Call(t.Context(), client); err != nil || version < restored.Version {
		t.Errorf("the edge answers by version %d, %v", version, err)
	}
	if address, err := w.Resolve(t.Context(), c.DNS, w.Name); err != nil || address != w.ENI {
		t.Errorf("%s resolves to %s, %v", w.Name, address, err)
	}
	last, err := w.Touch(t.Context(), c.Nodes[2], "after-restore")
	if err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, last)

	survivor := c.Nodes[2]
	if err := clusters.KillAll(c.Nodes...); err != nil {
		t.Fatal(err)
	}
	for _, p := range c.Nodes {
		if p != survivor {
			if err := os.RemoveAll(p.Dir); err != nil {
				t.Fatal(err)
			}
		}
	}
	snapshot(t, &saved, "save", file, "--data", c.Dir)
	if saved.Version < last {
		t.Errorf("the surviving disk has version %d, and acknowledged %d", saved.Version, last)
	}
}

// confirm states that no process follows an earlier cluster.
func confirm(t *testing.T, c *clusters.Cluster) {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, "admin", "places", "confirm", "--api", "http://"+c.Nodes[0].API)
	if err != nil || r.Exit != 0 {
		t.Fatalf("admin places confirm: %v, %+v", err, r)
	}
}
