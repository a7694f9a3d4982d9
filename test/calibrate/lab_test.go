package calibrate

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
)

// lab runs the binary, and reads its output as a user's script would.
type lab struct{ binary, backend string }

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

func (l lab) startCluster(t *testing.T, dir string) Addresses {
	t.Cleanup(func() { l.command(t, "cluster", "down", "--dir", dir) })
	l.command(t, "cluster", "up", "--dir", dir, "--ports", "auto", "--dns-profile", "instant")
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
	return state.Addresses
}

// simulate returns the simulated figure. A recovery depends on random timeouts, so it is the median of several seeds.
func (l lab) simulate(t *testing.T, c calibration) float64 {
	values := make([]float64, 1)
	if c.figure == recovery {
		values = make([]float64, 3)
	}
	for i := range values {
		values[i], _ = l.run(t, c, "--sim", "--dns-profile", "instant", "--seed", fmt.Sprint(i+1))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// run returns the lab's figure, and the time at which the fault was in force.
func (l lab) run(t *testing.T, c calibration, flags ...string) (value float64, began time.Time) {
	file := filepath.Join(t.TempDir(), "experiment.yaml")
	out := filepath.Join(t.ArtifactDir(), filepath.Base(filepath.Dir(file)))
	must(t, os.WriteFile(file, []byte(c.experiment(l.backend)), 0o600))
	args := []string{"chaos", "run", file, "-o", "json", "--out", out, "--rate", fmt.Sprint(1 / Interval.Seconds())}
	// The exit code does not matter, because the client's failed requests make a run inconclusive.
	result, err := clusters.Run(t.Context(), l.binary, append(args, flags...)...)
	must(t, err)
	var printed output
	if err := json.Unmarshal([]byte(result.Stdout), &printed); err != nil || len(printed.Outcome.Probes) == 0 {
		t.Fatalf("the run has no result: %v %+v", err, result)
	}
	found := printed.figureOf(c)
	if found == nil {
		t.Fatalf("the run has no figure: %s", printed.Outcome.Sentence)
	}
	var journal struct{ Run []struct{ End time.Time } }
	readJSON(t, filepath.Join(out, "journal.json"), &journal)
	// Only the probe follows the fault.
	return *found, journal.Run[len(journal.Run)-2].End
}

type output struct {
	Outcome struct {
		Sentence string
		Probes   []struct{ Value *float64 }
	}
	Faults []struct {
		Services []struct {
			Requests string
			Periods  map[string]struct {
				ErrorPercent *float64 `json:"error_percent"`
				P50, Max     struct{ MS *float64 }
			}
		}
	}
}

// figureOf prefers the fault's table to the probe, because a probe of the edges includes the independent client's requests.
func (o output) figureOf(c calibration) *float64 {
	for _, fault := range o.Faults {
		for _, service := range fault.Services {
			switch during := service.Periods["during"]; {
			case service.Requests != c.group:
			case c.figure == median:
				return during.P50.MS
			case c.figure == slowest:
				return during.Max.MS
			case c.figure == errorRate:
				return during.ErrorPercent
			}
		}
	}
	return o.Outcome.Probes[0].Value
}
