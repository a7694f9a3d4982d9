package calibrate

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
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
	// curlTime is the result of curlsOwnTime.
	curlTime float64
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

// curlsOwnTime returns the milliseconds that curl needs for a server without Postern. curl spends most of that time in its
// TLS library, and the time differs several times over between machines.
func curlsOwnTime(t *testing.T) float64 {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	c, err := startCurl(server.URL, caFile)
	must(t, err)
	for range 21 {
		must(t, c.get())
	}
	must(t, c.close())
	return c.samples.Latency(0.5)
}

// startCluster starts a cluster and a backend. It returns a client whose calls succeed, and the backend's address.
func (l lab) startCluster(t *testing.T, dir string, flags ...string) (*Client, string) {
	t.Cleanup(func() { l.command(t, "cluster", "down", "--dir", dir) })
	l.command(t, append([]string{"cluster", "up", "--dir", dir, "--ports", "auto", "--dns-profile", "instant"}, flags...)...)
	var state struct {
		Addresses Addresses
		Members   []struct{ Authorities int }
	}
	readJSON(t, filepath.Join(dir, "cluster.json"), &state)
	for _, m := range state.Members {
		if m.Authorities != 0 {
			state.Addresses.NameServer = fmt.Sprint("127.0.0.1:", m.Authorities)
		}
	}
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "calibration") }))
	t.Cleanup(backend.Close)
	client, err := NewClient(l.binary, state.Addresses, backend.URL)
	must(t, err)
	t.Cleanup(func() { must(t, client.Close()) })
	l.command(t, "wait", "--latest", "--api", "http://"+state.Addresses.API)
	must(t, errors.Join(client.Call(), client.Resolve()))
	return client, backend.Listener.Addr().String()
}

// simulate returns the median of each figure over some seeds, because a recovery depends on random timeouts.
func (l lab) simulate(t *testing.T, c calibration, seeds int) func(figure) float64 {
	runs := make([]output, seeds)
	for i := range runs {
		runs[i] = l.run(t, c.experiment(), "--sim", "--dns-profile", "instant", "--seed", fmt.Sprint(i+1))
	}
	return func(f figure) float64 {
		slices.SortFunc(runs, func(a, b output) int { return cmp.Compare(a.valueOf(f), b.valueOf(f)) })
		return runs[len(runs)/2].valueOf(f)
	}
}

func (l lab) run(t *testing.T, experiment string, flags ...string) (printed output) {
	file := filepath.Join(t.TempDir(), "experiment.yaml")
	out := filepath.Join(t.ArtifactDir(), filepath.Base(filepath.Dir(file)))
	must(t, os.WriteFile(file, []byte(experiment), 0o600))
	args := []string{"chaos", "run", file, "-o", "json", "--out", out}
	if !slices.Contains(flags, "--rate") {
		args = append(args, "--rate", fmt.Sprint(1/Interval.Seconds()))
	}
	// The exit code does not matter, because the client's failed requests make a run inconclusive.
	result, err := clusters.Run(t.Context(), l.binary, append(args, flags...)...)
	must(t, err)
	if err := json.Unmarshal([]byte(result.Stdout), &printed); err != nil || len(printed.Faults) == 0 {
		t.Fatalf("the run has no result: %v %+v", err, result)
	}
	var journal struct{ Run []struct{ End time.Time } }
	readJSON(t, filepath.Join(out, "journal.json"), &journal)
	// Only the probe follows the fault.
	printed.began = journal.Run[len(journal.Run)-2].End
	return printed
}

type output struct {
	Outcome struct {
		Probes []struct{ Value float64 }
	}
	Faults []struct {
		Services []struct {
			Requests string
			Periods  map[string]struct {
				ErrorPercent float64 `json:"error_percent"`
				P50, Max     latency
			}
			Recovery struct {
				State string
				Time  float64 `json:"time_ms"`
			}
		}
	}
	// began is the time at which the last fault was in force.
	began time.Time
}

type latency struct {
	MS     float64
	Failed bool
}

func (l latency) value() float64 {
	if l.Failed {
		return math.Inf(1)
	}
	return l.MS
}

// valueOf returns a figure of the last fault, or NaN if the run lacks the figure.
func (o output) valueOf(f figure) float64 {
	if f.group == nameServer {
		return o.Outcome.Probes[0].Value
	}
	for _, service := range o.Faults[len(o.Faults)-1].Services {
		switch during := service.Periods["during"]; {
		case service.Requests != f.group:
		case f.kind == median:
			return during.P50.value()
		case f.kind == slowest:
			return during.Max.value()
		case f.kind == errorRate:
			return during.ErrorPercent
		case service.Recovery.State == "not recovered":
			return math.Inf(1)
		case service.Recovery.State != "too few requests":
			return service.Recovery.Time
		}
	}
	return math.NaN()
}
