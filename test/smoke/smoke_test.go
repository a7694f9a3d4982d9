// Package smoke contains the one test with real processes that make test runs. The thorough
// tests of the same kind are in test/procs.
package smoke

import (
	"context"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/tenant"
)

// TestClusterSurvivesLeader deploys a private API to three nodes, an edge and a DNS server, and
// kills the leader. A write to a surviving node must then reach the edge.
func TestClusterSurvivesLeader(t *testing.T) {
	binary, err := clusters.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c := start(ctx, t, binary)
	api, err := tenant.New(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	checkServed(ctx, t, c, api, api.Version)

	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	survivor := c.Nodes[slices.IndexFunc(c.Nodes, func(p *processes.Process) bool { return p != leader })]
	var version uint64
	poll.Until(t, "a surviving node accepts a write", func() bool {
		version, err = api.Touch(ctx, survivor, "after-the-kill")
		return err == nil
	})
	if err := clusters.StartAll(ctx, leader); err != nil {
		t.Fatal(err)
	}
	checkServed(ctx, t, c, api, version)
}

// start runs a cluster until the test ends, and prints its logs if the test fails.
func start(ctx context.Context, t *testing.T, binary string) *clusters.Cluster {
	t.Helper()
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, ShortHeartbeat: true, Edges: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if !t.Failed() {
			return
		}
		for _, p := range c.All() {
			log, err := os.ReadFile(p.Log)
			t.Logf("log of %s (error: %v):\n%s", p.ID, err, log)
		}
	})
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	return c
}

// checkServed waits for a version, and checks that the API's name resolves and that the edge
// responds with that version or a later one.
func checkServed(ctx context.Context, t *testing.T, c *clusters.Cluster, api *tenant.Tenant, version uint64) {
	t.Helper()
	r, err := c.Command(ctx, "wait", "--index", strconv.FormatUint(version, 10), "--timeout", "1m")
	if err != nil || r.Exit != 0 {
		t.Fatalf("wait for version %d: %+v, %v", version, r, err)
	}
	address, err := api.Resolve(ctx, c.DNS, api.Name)
	if err != nil || address != api.ENI {
		t.Errorf("%s resolves to %s, %v; want %s", api.Name, address, err, api.ENI)
	}
	served, err := api.Call(ctx, api.Client(c.Edges[0]))
	if err != nil || served < version {
		t.Errorf("the edge responded with version %d, %v; want at least %d", served, err, version)
	}
}
