package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

// A simulated pass must not rest on a time that real processes exceed. Package test/calibrate checks the figures themselves.
func TestLatencyVerdicts(t *testing.T) {
	for _, c := range []struct {
		fault       string
		limit, code int
		says        string
	}{
		{"disk leader slow 200ms", 199, 1, "deviated"},
		{"disk edge1 slow 200ms", 199, 0, "held"},
		{"disk edge1 slow 200ms", 10, 2, "simulated-time"},
	} {
		e, mistakes := experiment.Parse(fmt.Appendf(nil, `
title: t
method:
- {type: action, name: slow, pauses: {after: 4}, provider: {type: postern, fault: %s}}
- {type: probe, name: fast, tolerance: [0, %d], provider: {type: postern, latency: writes p50}}`, c.fault, c.limit))
		if len(mistakes) > 0 {
			t.Fatal(mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome.ExitCode != c.code || !strings.Contains(r.Outcome.Sentence, c.says) {
			t.Errorf("%+v: exit code %d: %s", c, r.Outcome.ExitCode, r.Outcome.Sentence)
		}
	}
}
