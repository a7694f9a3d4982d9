package procs_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/test/clusters"
)

const faultSecret = "of the disk tests"

// startFaulty runs three nodes that accept faults.
func startFaulty(t *testing.T) *clusters.Cluster {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(faultSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, clusters.Config{Nodes: 3, ShortHeartbeat: true, NodeArgs: []string{"--faults", secret}})
}

// breakDisk keeps a fault of a node's disk in force until end is called.
func breakDisk(t *testing.T, p *processes.Process, effect string) (end func()) {
	t.Helper()
	f, err := fault.Parse("disk " + p.ID + " " + effect)
	if err != nil {
		t.Fatal(err)
	}
	client := fault.Client{Address: p.Admin, Secret: faultSecret}
	if _, err := client.Put(within(t, patience), []fault.Leased{{ID: "1", Fault: f}}, nil); err != nil {
		t.Fatal(err)
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				// Ignore the error, because a process that has exited has no faults either.
				_, _ = client.Put(t.Context(), nil, nil)
				return
			case <-time.After(fault.Lease / 3):
				_, _ = client.Put(t.Context(), []fault.Leased{{ID: "1", Fault: f}}, nil)
			}
		}
	}()
	return func() { close(stop); <-stopped }
}

// TestDiskFaultsOfLeader checks guarantee 1 for each fault of the leader's disk: writes continue, and afterward all
// nodes have the acknowledged writes.
func TestDiskFaultsOfLeader(t *testing.T) {
	c := startFaulty(t)
	w := write(t, c, 8)
	w.more(t, 50)
	for _, effect := range []string{"slow 20ms", "hang", "full", "read-error", "torn", "lost"} {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		w.avoided.Store(leader) // The leader's clients could be blocked.
		end := breakDisk(t, leader, effect)
		began := time.Now()
		ends := effect == "torn" || effect == "lost" // These faults stop the node, as a power failure would.
		if ends {
			select {
			case <-leader.Ended():
			case <-time.After(patience):
				t.Fatalf("%s: %s goes on", effect, leader.ID)
			}
		}
		t.Logf("disk %s %s: the next write after %v", leader.ID, effect, w.after(t, time.Now()))
		w.more(t, 50)
		end()
		if ends {
			if err := clusters.StartAll(within(t, patience), leader); err != nil {
				t.Fatalf("after %s: %v", effect, err)
			}
		}
		if err := leader.AwaitReady(within(t, patience)); err != nil {
			t.Fatalf("after %s: %v", effect, err)
		}
		t.Logf("%s is ready again after %v", leader.ID, time.Since(began))
		w.avoided.Store(nil)
	}
	acked, newest := w.end(t)
	checkReplicas(t, c, acked, newest)
}

// TestFlippedBitsOnDisk checks that a node with corrupt data refuses to start and reports where the corruption is,
// while the other nodes still have all data.
func TestFlippedBitsOnDisk(t *testing.T) {
	c := startFaulty(t)
	w := write(t, c, 4)
	leader, err := c.Leader(within(t, patience))
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(c.Nodes, func(p *processes.Process) bool { return p != leader })
	broken := c.Nodes[i]
	end := breakDisk(t, broken, "flip")
	w.more(t, 50)
	end()
	w.avoided.Store(broken)
	if err := broken.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := broken.Start(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-broken.Ended():
	case <-time.After(patience):
		t.Fatal("it goes on")
	}
	text, err := os.ReadFile(broken.Log)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"damaged", "raft.db: ", "postern cluster remove " + broken.ID} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%q is not in the log of %s", want, broken.ID)
		}
	}
	w.more(t, 20)
	acked, newest := w.end(t)
	all := c.Nodes
	c.Nodes = slices.Delete(slices.Clone(all), i, i+1)
	checkReplicas(t, c, acked, newest)
	c.Nodes = all
}
