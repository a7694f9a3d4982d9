package sim

import (
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

// On slow disks, writes must still commit, and the number of messages must stay bounded, or the run would never end.
func TestSlowDisksStillCommit(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(`
title: Slow disks
method:
- {type: action, name: slow, pauses: {after: 12}, provider: {type: postern, fault: disk nodes slow 400ms, for: 12s}}
- {type: probe, name: writes, tolerance: [0, 50], provider: {type: postern, errors: writes}}
`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	if r.Outcome.ExitCode != 0 {
		t.Errorf("the outcome is %v, want exit code 0", r.Outcome.Sentence)
	}
}
