package procs_test

import (
	"os/exec"
	"testing"
	"time"

	"github.com/posternhq/postern/test/callers"
	"github.com/posternhq/postern/test/clusters"
)

// TestStopBreaksNoCall checks that a node that is asked to stop finishes its own requests and the requests that other
// nodes forwarded to it, whether or not it is the leader.
func TestStopBreaksNoCall(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3})
	var addresses []string
	for _, p := range c.Nodes {
		addresses = append(addresses, p.API)
	}
	calls := callers.Start(t, addresses, 9)
	calls.More(t, 100)
	for round := range 4 {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		stopped := leader
		if round%2 == 1 {
			for _, p := range c.Nodes {
				if p != leader {
					stopped = p
				}
			}
		}
		began := time.Now()
		if exit, err := stopped.Stop(within(t, stopPatience)); err != nil || exit != 0 {
			t.Fatalf("stop: exit code %d, %v", exit, err)
		}
		t.Logf("%s, leader: %v, ended after %d ms", stopped.ID, stopped == leader, time.Since(began).Milliseconds())
		calls.More(t, 50)
		if err := clusters.StartAll(within(t, patience), stopped); err != nil {
			t.Fatal(err)
		}
		calls.More(t, 50)
	}
	calls.Stop()
	calls.CheckUnbroken(t)
	calls.CheckKept(t, c.Nodes[0].API)
}

// TestStopOfDevBreaksNoCall checks the same for a cluster in one process: calls in
// flight finish before any of its nodes stops.
func TestStopOfDevBreaksNoCall(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), binary, "dev", "--nodes", "3", "--listen-api", "127.0.0.1:0", "--listen-grpc", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0",
		"--listen-dns", "127.0.0.1:0", "--authority-port", "0", "--edge-port", "0", "--listen-proxy", "127.0.0.1:0")
	var api struct{ API string }
	dev := clusters.Serve(t, cmd, &api)
	calls := callers.Start(t, []string{api.API}, 8)
	calls.More(t, 100)
	if err := dev.Stop(); err != nil {
		t.Errorf("dev: %v", err)
	}
	calls.Stop()
	calls.CheckUnbroken(t)
}
