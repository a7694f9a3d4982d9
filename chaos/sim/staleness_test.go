package sim

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
)

// TestStalenessOfKnownFault delays everything that the nodes send to one edge. The reported window must be the
// injected delay, to within the sampling interval.
func TestStalenessOfKnownFault(t *testing.T) {
	const delay = 1500 * time.Millisecond
	e, mistakes := experiment.Parse([]byte(`
title: A slow link
method:
- {type: action, name: slow, pauses: {after: 6}, provider: {type: postern, fault: link nodes edge1 delay 1500ms}}
- {type: probe, name: other edge, tolerance: [0, 500], provider: {type: postern, staleness: edge2 max}}
- {type: probe, name: writes, tolerance: [0, 0], provider: {type: postern, errors: writes}}
- {type: probe, name: revoked, tolerance: [0, 1000], provider: {type: postern, staleness: revoked}}
`))
	if len(mistakes) > 0 {
		t.Fatal(mistakes[0])
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1, Rate: 10})
	if err != nil {
		t.Fatal(err)
	}
	edge := r.Staleness.Places[0]
	for what, got := range map[string]staleness.Duration{"the longest time to visibility": edge.Quantile(1), "revoked access": edge.Revoked} {
		t.Logf("%s lasts %v, sampled every %v", what, got, edge.Interval)
		if time.Duration(got) < delay-2*time.Duration(edge.Interval) {
			t.Errorf("%s lasts %v, but the link has a delay of %v", what, got, delay)
		}
	}
	var failed []string
	for _, f := range r.Outcome.Findings {
		if f.ExitCode() > 0 {
			failed = append(failed, f.Name)
		}
	}
	if len(failed) != 1 || failed[0] != "revoked" || r.Outcome.ExitCode != 1 {
		t.Errorf("the failed steps are %v, want only the probe of revoked access: %s", failed, r.Outcome.Sentence)
	}
}
