package sim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// probeDuring injects a fault, and returns the values of the probes for the time of the fault.
func probeDuring(t *testing.T, cfg Config, fault string, seconds int, probes ...string) (*Result, []float64) {
	t.Helper()
	text := fmt.Sprintf(`title: t
method:
- {type: action, name: it, pauses: {before: 1, after: %d}, provider: {type: postern, fault: %s, for: %[1]ds}}
`, seconds, fault)
	for i, probe := range probes {
		text += fmt.Sprintf("- {type: probe, name: p%d, provider: {type: postern, %s, period: during}}\n", i, probe)
	}
	e, mistakes := experiment.Parse([]byte(text))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	cfg.Experiment = e
	r, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	complain(t, r)
	var values []float64
	for _, probe := range r.Outcome.Probes {
		if probe.Value == nil {
			t.Fatalf("%s: the probe %s has no value: %s", fault, probe.Name, probe.Observed)
		}
		values = append(values, *probe.Value)
	}
	return r, values
}

// The errors of a service are those of a client at its address, whereas a process keeps its own errors.
func TestErrorsOfServices(t *testing.T) {
	for i, c := range []struct {
		fault, service, process string
		seconds                 int
		least, most             float64
	}{
		{"process edge1 kill", "edges", "edge1", 3, 0, 4},
		{"process edges kill", "edges", "edge1", 3, 95, 100},
		// Half of the connections reach the paused edge. Those of the last five seconds get a late response.
		{"process edge1 pause", "edges", "edge1", 25, 30, 50},
		{"process n1 kill", "writes", "n1", 5, 0, 4},
		// The API address needs up to a second to notice the cut.
		{"links clients n1 cut", "reads", "n1", 5, 0, 22},
		{"process dns1 kill", "dns", "dns1", 3, 0, 0},
		{"process dns kill", "dns", "dns2", 3, 95, 100},
	} {
		if i > 0 && testing.Short() {
			break
		}
		r, got := probeDuring(t, Config{DNS: 2}, c.fault, c.seconds, "errors: "+c.service, "errors: "+c.process)
		if got[0] < c.least || got[0] > c.most || got[1] < 75 {
			t.Errorf("%+v: the service has %g%% errors, and the process %g%%", c, got[0], got[1])
		}
		for _, s := range r.Effects[0].Services {
			if n := s.Periods[experiment.PeriodDuring].Requests; n < 10*c.seconds || n > 10*c.seconds+2 {
				t.Errorf("%s: there were %d %s in %d seconds, want 10 per second", c.fault, n, s.Label, c.seconds)
			}
		}
	}
}

// Each edge is late by its own time, and keeps its lease as long as that time is within its bound.
func TestLateSnapshots(t *testing.T) {
	cluster := experiment.Cluster{MaxStaleness: experiment.StalenessBounds{experiment.AllEdges: 8 * time.Second}}
	_, got := probeDuring(t, Config{Cluster: cluster}, "snapshots edges late 4s 2s", 16,
		"staleness: edge1 max", "staleness: edge2 max", "errors: edges")
	if math.Abs(got[0]-2300) > 300 || math.Abs(got[1]-6300) > 300 || got[2] != 0 {
		t.Errorf("got the two delays and the errors %v, want up to a sample more than 2s and 6s, and no error", got)
	}
}
