package console_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
)

// TestExperiment watches an experiment in the browser, and stops it there.
func TestExperiment(t *testing.T) {
	chromium(t)
	dir := t.TempDir()
	binary, err := clusters.Build(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	cluster := filepath.Join(dir, "cluster")
	end, err := chaos.StartTemporaryCluster(t.Context(), binary, cluster, processes.Layout{Nodes: 1, Edges: 1}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := end(); err != nil {
			t.Error(err)
		}
	})
	_, state, err := processes.Load(cluster)
	if err != nil {
		t.Fatal(err)
	}
	// The outcome shows the file's name, which must wrap in a narrow window.
	file := filepath.Join(dir, "the_shop_stays_open_while_the_disk_of_its_only_node_is_slow.yaml")
	door := filepath.Join(dir, "door")
	text := strings.ReplaceAll(`title: The shop stays open
steady-state-hypothesis:
  title: There is a door
  probes: [{type: probe, name: door, tolerance: 1, provider: {type: process, path: test, arguments: [-e, DOOR]}}]
runtime: {hypothesis: {strategy: continuously, frequency: 0.2}}
method:
- {type: action, name: slow disk, provider: {type: postern, fault: disk n1 slow 1ms}}
- {type: action, name: wait, provider: {type: process, path: sleep, arguments: [600]}}
rollbacks:
- {type: action, name: put a door, provider: {type: process, path: touch, arguments: [DOOR]}}
`, "DOOR", door)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	b := openTab(t, "http://"+state.Addresses.API)
	b.goTo("/console/experiment")
	b.until("No experiment has run on this cluster")

	run := exec.CommandContext(t.Context(), binary, "chaos", "run", file, "--dir", cluster, "--rate", "1", "--out", filepath.Join(dir, "out"))
	var said strings.Builder
	run.Stdout, run.Stderr = &said, &said
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	b.goTo("/console/cluster")
	b.until("The experiment The shop stays open is running on this cluster")
	b.goTo("/console/experiment")
	b.until("disk n1 slow 1ms") // The page shows the fault as soon as it is active.
	b.until("during exit code 1")
	b.as(400, "dark")
	b.press("Stop and roll back")
	b.until("was stopped by the console after")
	var exit *exec.ExitError
	if err := run.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 2 {
		t.Errorf("the experiment ended with %v, want exit code 2\n%s", err, said.String())
	}
	if _, err := os.Stat(door); err != nil {
		t.Errorf("it did not roll back: %v", err)
	}
	if !strings.Contains(said.String(), state.Addresses.API+"/console/experiment") || strings.Contains(said.String(), "\033") {
		t.Errorf("the terminal, which is none, said:\n%s", said.String())
	}
	b.goTo("/console/cluster")
	b.until("No fault is active")
	b.goTo("/console/experiment")
	b.until("was stopped by the console after")
	b.accessible("the outcome")
}
