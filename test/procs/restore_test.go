package procs_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

const confirmCommand = "postern admin places confirm"

func mustAll(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func saveBackup(t *testing.T, c *clusters.Cluster) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "backup")
	snapshot(t, new(savedJSON), "save", file, "--api", "http://"+c.Nodes[0].API)
	return file
}

// setAside kills the only node, and moves its directory to the returned path.
func setAside(t *testing.T, c *clusters.Cluster) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "node")
	mustAll(t, c.Nodes[0].Kill(), os.Rename(c.Nodes[0].Dir, dir))
	return dir
}

// restoreNode starts the only node from a backup.
func restoreNode(t *testing.T, c *clusters.Cluster, file string, flags ...string) {
	t.Helper()
	node := c.Nodes[0]
	args := []string{"restore", file, "--data", c.Dir, "--peers", node.ID + "=" + node.GRPC}
	snapshot(t, new(struct{}), append(args, flags...)...)
	mustAll(t, clusters.StartAll(within(t, patience), node))
}

func clusterID(t *testing.T, c *clusters.Cluster) string {
	t.Helper()
	r, err := c.Command(within(t, patience), "status", "-o", "json")
	var status struct {
		ID string `json:"cluster_id"`
	}
	mustAll(t, err, json.Unmarshal([]byte(r.Stdout), &status))
	if status.ID == "" {
		t.Fatalf("the status has no cluster ID: %+v", r)
	}
	expects(t, c, 0, "cluster "+status.ID, "status")
	return status.ID
}

func expectUnconfirmed(t *testing.T, c *clusters.Cluster) {
	t.Helper()
	for _, kind := range []string{"edges", "dns"} {
		expects(t, c, 1, confirmCommand, "wait", "--latest", "--for", kind, "--timeout", "2s")
	}
}

func TestRestoreNeedsConfirmation(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1, EdgeArgs: []string{"--max-staleness", "1s"}})
	edge := c.Edges[0]
	file := saveBackup(t, c)
	mustAll(t, edge.Kill())
	setAside(t, c)
	restoreNode(t, c, file)

	t.Log("Every gate names the command, and nothing else removes the placeholder.")
	expects(t, c, 0, confirmCommand, "status")
	expects(t, c, 1, confirmCommand, "doctor")
	expects(t, c, 1, confirmCommand, "admin", "places", "remove", "unlisted~restore")
	_, err := aws(t.Context(), c.Nodes[0], "POST", "/_postern/reset", nil, nil)
	mustAll(t, err)
	expectUnconfirmed(t, c)

	t.Log("A backup of the unconfirmed cluster needs the confirmation too, even with a stated bound.")
	file = saveBackup(t, c)
	setAside(t, c)
	restoreNode(t, c, file, "--max-staleness", "1ms")
	expectUnconfirmed(t, c)

	t.Log("The confirmation does not revive the bound in the backup.")
	confirm(t, c)
	expects(t, c, 0, "nothing to confirm", "admin", "places", "confirm")
	expects(t, c, 1, edge.ID, "wait", "--latest", "--for", "edges", "--timeout", "3s")
	mustAll(t, edge.Start())
	expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")
}

func TestWaitForDiscardedVersion(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1})
	write := func() string {
		written, err := aws(t.Context(), c.Nodes[0], "POST", "/apikeys", map[string]any{"name": "key"}, nil)
		mustAll(t, err)
		return fmt.Sprint(written)
	}
	saved := write()
	file := saveBackup(t, c)
	discarded := write()
	setAside(t, c)
	restoreNode(t, c, file)
	confirm(t, c)
	expects(t, c, 1, "is lost", "wait", "--index", discarded, "--timeout", "50s")
	expects(t, c, 0, "places show", "wait", "--index", saved, "--timeout", "50s")
	expects(t, c, 0, "places show", "wait", "--index", write(), "--timeout", "50s")
}

func TestRestoreConfirmedInAdvance(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1})
	file := saveBackup(t, c)
	setAside(t, c)
	restoreNode(t, c, file, "--max-staleness", "1s")
	expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")
}

func TestProcessesFollowEveryRestore(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1})
	followers := []*processes.Process{c.Edges[0], c.DNS}
	restore := func(file string, flags ...string) {
		t.Helper()
		setAside(t, c)
		restoreNode(t, c, file, flags...)
		confirm(t, c)
	}
	expectFollowing := func() {
		t.Helper()
		expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")
	}
	original := saveBackup(t, c)
	restore(original, "--seen", "9000000000")
	expectFollowing()
	ofRestored := saveBackup(t, c)

	t.Log("Running processes follow a cluster with lower versions.")
	restore(original)
	expectFollowing()
	restore(ofRestored)
	expectFollowing()

	t.Log("So do processes that were down, and they keep doing so after a restart.")
	mustAll(t, clusters.KillAll(followers...))
	restore(original)
	mustAll(t, clusters.StartAll(within(t, patience), followers...))
	expectFollowing()
	mustAll(t, clusters.KillAll(followers...), clusters.StartAll(within(t, patience), followers...))
	_, err := aws(t.Context(), c.Nodes[0], "POST", "/apikeys", map[string]any{"name": "key"}, nil)
	mustAll(t, err)
	expectFollowing()
}

// TestProcessesDoNotReturnToOldCluster lets the old node return as a majority, at the address of the restored node.
func TestProcessesDoNotReturnToOldCluster(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1})
	node := c.Nodes[0]
	oldID := clusterID(t, c)
	file := saveBackup(t, c)
	oldDir := setAside(t, c)
	restoreNode(t, c, file)
	if clusterID(t, c) == oldID {
		t.Errorf("the restored cluster has kept the ID %s", oldID)
	}
	confirm(t, c)
	expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")

	// Without their caches, only the stored identity keeps the processes from following the old node.
	followers := []*processes.Process{c.Edges[0], c.DNS}
	newDir := setAside(t, c)
	for _, p := range followers {
		mustAll(t, p.Kill(), os.Remove(filepath.Join(p.Dir, "snapshot.cache")), p.Start())
	}
	mustAll(t, os.Rename(oldDir, node.Dir), clusters.StartAll(within(t, patience), node))
	for _, p := range followers {
		poll.Until(t, p.ID+" refuses the old node", func() bool { return len(lines(t, p.Log, "belongs to cluster "+oldID)) > 0 })
	}
	poll.Until(t, "the old node blocks waits", func() bool { return len(lines(t, node.Log, confirmCommand)) > 0 })
	expectUnconfirmed(t, c)
	for _, p := range followers {
		reason := "refused by node " + node.ID + ": " + p.ID + " follows cluster"
		expects(t, c, 0, reason, "status")
		expects(t, c, 1, reason, "doctor")
	}

	setAside(t, c)
	mustAll(t, os.Rename(newDir, node.Dir), clusters.StartAll(within(t, patience), node))
	expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")
}

// TestNewClusterWithUsedKeys deletes all data of the nodes while no edge or DNS server can report its old cluster.
func TestNewClusterWithUsedKeys(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 1})
	expects(t, c, 0, "places show", "wait", "--latest", "--timeout", "50s")
	mustAll(t, clusters.KillAll(c.All()...))
	for _, node := range c.Nodes {
		mustAll(t, os.RemoveAll(node.Dir))
	}
	mustAll(t, clusters.StartAll(within(t, patience), c.Nodes...))
	expectUnconfirmed(t, c)

	confirm(t, c)
	mustAll(t, clusters.KillAll(c.Nodes...), clusters.StartAll(within(t, patience), c.Nodes...))
	expects(t, c, 0, "is registered", "wait", "--latest", "--timeout", "50s")
}
