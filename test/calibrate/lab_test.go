package calibrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
)

// lab runs the binary, and reads its output as a user's script would.
type lab struct {
	binary string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readJSON(t *testing.T, path string, into any) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	must(t, json.Unmarshal(data, into))
}

func newLab(t *testing.T) lab {
	binary, err := clusters.Build(t.Context(), t.TempDir())
	must(t, err)
	return lab{binary: binary}
}

func (l lab) command(t *testing.T, args ...string) {
	t.Helper()
	result, err := clusters.Run(context.Background(), l.binary, args...)
	if err != nil || result.Exit != 0 {
		t.Fatalf("postern %v: %v %+v", args, err, result)
	}
}

const isolationMarker = "POSTERN_TEST_CALIBRATE_ISOLATED"

func isIsolated() bool { return os.Getenv(isolationMarker) != "" }

// runsIsolated reports whether the test runs in its own network and mount namespaces. Otherwise it runs the test there.
func runsIsolated(t *testing.T) bool {
	if !*measureReal {
		t.Skip("it is a benchmark: run make calibrate")
	}
	if isIsolated() {
		must(t, shell("ip link set lo up"))
		return true
	}
	flags := []string{"--net", "--mount"}
	if os.Getuid() != 0 {
		flags = append(flags, "--map-root-user")
	}
	again := exec.CommandContext(t.Context(), "unshare", slices.Concat(flags, os.Args, []string{"-test.run=^" + t.Name() + "$"})...)
	again.Env = append(os.Environ(), isolationMarker+"=1")
	again.Stdout = os.Stdout
	again.Stderr = os.Stderr
	must(t, again.Run())
	return false
}

func shell(command string) error {
	if output, err := exec.Command("sh", "-ec", command).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, output)
	}
	return nil
}

// startCluster starts a cluster and a backend. It returns a client whose calls succeed, and the backend's address.
func (l lab) startCluster(t *testing.T, dir string, flags ...string) (*Client, string) {
	t.Cleanup(func() { l.command(t, "cluster", "down", "--dir", dir) })
	l.command(t, append([]string{"cluster", "up", "--dir", dir, "--ports", "auto", "--dns-profile", "instant"}, flags...)...)
	var state struct{ Addresses Addresses }
	readJSON(t, filepath.Join(dir, "cluster.json"), &state)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "calibration") }))
	t.Cleanup(backend.Close)
	client, err := NewClient(l.binary, state.Addresses, backend.URL)
	must(t, err)
	t.Cleanup(func() { must(t, client.Close()) })
	l.command(t, "wait", "--latest", "--api", "http://"+state.Addresses.API)
	must(t, errors.Join(client.Call(), client.Resolve()))
	return client, backend.Listener.Addr().String()
}

// simulate returns the figure that a case knows. A recovery depends on random timeouts, so it is the median of three seeds.
func (l lab) simulate(t *testing.T, c calibration) float64 {
	values := make([]float64, 1)
	if c.known.kind == recovery {
		values = make([]float64, 3)
	}
	for i := range values {
		run := l.run(t, c.experiment(4*time.Second), "--sim", "--dns-profile", "instant", "--seed", fmt.Sprint(i+1))
		values[i] = run.read(t).valueOf(c.known.figure)
	}
	slices.Sort(values)
	return quantile(values, 0.5)
}

// finishedRun is the standard output and the directory of a run.
type finishedRun struct{ stdout, dir string }

func (l lab) run(t *testing.T, experiment string, flags ...string) finishedRun {
	file := filepath.Join(t.TempDir(), "experiment.yaml")
	out := filepath.Join(t.ArtifactDir(), filepath.Base(filepath.Dir(file)))
	must(t, os.WriteFile(file, []byte(experiment), 0o600))
	args := []string{"chaos", "run", file, "-o", "json", "--out", out, "--rate", fmt.Sprint(1 / sampleInterval.Seconds())}
	// The exit code does not matter, because the client's failed requests make a run inconclusive.
	result, err := clusters.Run(t.Context(), l.binary, append(args, flags...)...)
	must(t, err)
	if result.Stdout == "" {
		t.Fatalf("the run has no result: %+v", result)
	}
	return finishedRun{result.Stdout, out}
}

func (r finishedRun) read(t *testing.T) (printed output) {
	if err := json.Unmarshal([]byte(r.stdout), &printed); err != nil || len(printed.Faults) == 0 {
		t.Fatalf("the run has no figures: %v %s", err, r.stdout)
	}
	var journal struct{ Run []struct{ End time.Time } }
	readJSON(t, filepath.Join(r.dir, "journal.json"), &journal)
	// Only the probe follows the fault.
	printed.history = readHistory(t, filepath.Join(r.dir, "history.jsonl"), journal.Run[len(journal.Run)-2].End)
	return printed
}
