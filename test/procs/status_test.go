package procs_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
)

// TestStatusWithoutQuorum checks that the last surviving node still authenticates its operator, and reports which nodes
// exist and which of them respond.
func TestStatusWithoutQuorum(t *testing.T) {
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, ShortHeartbeat: true, Auth: "sigv4"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			showLogs(t, c)
		}
	})
	if err := clusters.StartAll(within(t, patience), c.All()...); err != nil {
		t.Fatal(err)
	}
	id, secret := c.RootKey(t)
	t.Setenv("AWS_ACCESS_KEY_ID", id)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	status := func(args ...string) clusters.Result {
		t.Helper()
		// The first node is killed later, and the command then falls back to the next address.
		t.Setenv("POSTERN_API", "http://"+c.Nodes[0].API+",http://"+c.Nodes[2].API)
		r, err := clusters.Run(within(t, patience), binary, append([]string{"status"}, args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := status(); r.Exit != 0 {
		t.Fatalf("with a quorum: %+v", r)
	}
	// A response from the last node shows that it has the access key too. Creating the key required only a majority.
	if r := status("--api", "http://"+c.Nodes[2].API); r.Exit != 0 {
		t.Fatalf("at the last node: %+v", r)
	}
	if err := clusters.KillAll(c.Nodes[:2]...); err != nil {
		t.Fatal(err)
	}
	const why = "no leader: 1 of 3 voters can be reached, and an election needs 2"
	// The last node still believes in its leader until the heartbeat timeout.
	var r clusters.Result
	eventually(t, "a status without a leader", func() error {
		if r = status(); r.Exit != 1 {
			return errors.New(r.Stdout)
		}
		return nil
	})
	if r.Exit != 1 || !strings.Contains(r.Stdout, "leader none") || strings.Count(r.Stdout, "unknown without a leader") != 5 || !strings.Contains(r.Stderr, why) {
		t.Errorf("without a quorum: %+v", r)
	}
	r = status("-o", "json")
	var got struct {
		Leader string
		Nodes  []struct {
			ID, Address string
			Reachable   bool
		}
	}
	if err := json.Unmarshal([]byte(r.Stdout), &got); err != nil || r.Exit != 1 || got.Leader != "" || len(got.Nodes) != 3 || !strings.Contains(r.Stderr, why) {
		t.Fatalf("without a quorum: %+v, %v", r, err)
	}
	for i, n := range got.Nodes {
		if n.ID != c.Nodes[i].ID || n.Address != c.Nodes[i].GRPC || n.Reachable != (i == 2) {
			t.Errorf("node %+v", n)
		}
	}

	// The node may not have received the key yet, so the error reports the missing leader.
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIAUNKNOWN")
	if r := status(); r.Exit != 1 || r.Stdout != "" || strings.Count(r.Stderr, "no leader") != 1 {
		t.Errorf("with an unknown key: %+v", r)
	}
}
