package sim

import (
	"encoding/json"
	"fmt"
	"strings"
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

// Each fault of DNS leaves its own pattern in the figures of the name servers and the resolver.
func TestFiguresOfDNSPlaces(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many simulations")
	}
	type span struct{ least, most float64 }
	var (
		prompt = span{100, 250}
		late   = span{2100, 2250}
		// Names change every 2.5 seconds, so the first change of the outage waits for 3.5 to 6 seconds.
		missing = span{3500, 6300}
		none    = span{0, 0}
		most    = span{30, 98}
		// One query may succeed at the very end of a fault.
		all = span{98.1, 100}
	)
	probes := []string{"staleness: ns1 max", "staleness: dns1-ns2 max", "errors: ns2", "errors: dns1-resolver"}
	for fault, want := range map[string][]span{
		"links n1 n2 delay 1ms": {prompt, prompt, none, none},
		"dns ns1 lag 2s":        {late, prompt, none, none},
		"dns ns2 down":          {prompt, missing, all, none},
		// The resolver's cache hides a part of this fault.
		"dns all servfail":  {missing, missing, all, most},
		"process dns1 kill": {missing, missing, all, all},
	} {
		r, got := probeDuring(t, Config{}, fault, 6, probes...)
		for i, s := range want {
			if got[i] < s.least || got[i] > s.most {
				t.Errorf("%s: %s is %g, want %g to %g", fault, probes[i], got[i], s.least, s.most)
			}
		}
		text, err := json.Marshal(r.Staleness)
		for _, place := range []string{`"dns1"`, `"dns1-ns4"`, `"dns1-resolver"`} {
			if !strings.Contains(string(text), place) {
				t.Errorf("%s: the JSON lacks the place %s (error: %v)", fault, place, err)
			}
		}
	}
}
