package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// TestStalenessOfKnownFault cuts one edge off for a known time. The reported window must be that time, to within
// the sampling interval and the edge's pause before it reconnects.
func TestStalenessOfKnownFault(t *testing.T) {
	const cut, reconnect = 4 * time.Second, 100 * time.Millisecond
	e, mistakes := experiment.Parse([]byte(`
title: An edge is cut off
method:
- {type: action, name: cut, pauses: {after: 5}, provider: {type: postern, fault: links edge1 nodes cut, for: 4s}}
- {type: probe, name: other edge, tolerance: [0, 500], provider: {type: postern, staleness: edge2 max}}
- {type: probe, name: writes, tolerance: [0, 0], provider: {type: postern, errors: writes}}
- {type: probe, name: revoked, tolerance: [0, 1000], provider: {type: postern, staleness: revoked}}
`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1, Rate: 10})
	if err != nil {
		t.Fatal(err)
	}
	edge := r.Staleness.Places[0]
	interval := time.Duration(edge.Interval)
	if got := time.Duration(edge.Quantile(1)); got < cut-interval || got > cut+interval+reconnect {
		t.Errorf("the window is %v with samples every %v, but the edge was cut off for %v", got, interval, cut)
	}
	// At this rate, the load revokes access to one of its two APIs every half second.
	if got := time.Duration(edge.Revoked); got < cut-1200*time.Millisecond || got > cut+reconnect {
		t.Errorf("revoked access worked for %v, but the edge was cut off for %v", got, cut)
	}
	var failed []string
	for _, f := range r.Outcome.Findings {
		if f.PreventsPass() {
			failed = append(failed, f.Name)
		}
	}
	if len(failed) != 1 || failed[0] != "revoked" || r.Outcome.ExitCode != 1 {
		t.Errorf("the failed steps are %v, want only the probe of revoked access: %s", failed, r.Outcome.Sentence)
	}
}

// TestStalenessProbeDuringFault runs probes while earlier writes are still invisible. None may pass.
func TestStalenessProbeDuringFault(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many simulations")
	}
	for _, test := range []struct {
		fault, probe string
		limit, code  int
	}{
		{"process edge1 pause", "edges p99", 1000, 1},
		{"process edge1 pause", "revoked", 1000, 2},
		{"dns all lag 5m", "dns max", 60_000, 2},
		{"links n1 n2 delay 5ms", "all max", 10_000, 0},
	} {
		e, mistakes := experiment.Parse(fmt.Appendf(nil, `
title: A probe during a fault
method:
- {type: action, name: break, pauses: {after: 3}, provider: {type: postern, fault: %s}}
- {type: probe, name: measure, tolerance: [0, %d], provider: {type: postern, staleness: %s}}
`, test.fault, test.limit, test.probe))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome.ExitCode != test.code {
			t.Errorf("%+v: exit code %d: %s", test, r.Outcome.ExitCode, r.Outcome.Sentence)
		}
	}
}
