package sim

import (
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

// An edge loses its nodes, and restarts, while its disk hangs or is very slow.
func TestRestartWithAStalledDisk(t *testing.T) {
	for _, effect := range []string{"hang", "slow 3s"} {
		e, mistakes := experiment.Parse([]byte(`
title: t
steady-state-hypothesis:
  title: no version goes back
  probes:
  - {type: probe, name: versions, provider: {type: postern, guarantee: 3}}
  - {type: probe, name: waits, provider: {type: postern, guarantee: 5}}
  - {type: probe, name: recovery, provider: {type: postern, guarantee: 11}}
method:
- {type: action, name: disk, pauses: {after: 9}, provider: {type: postern, for: 13s, fault: "disk edge1,dns1 ` + effect + `"}}
- {type: action, name: cut, provider: {type: postern, for: 3s, fault: links edge1 nodes cut}}
- {type: action, name: kill, pauses: {before: 1, after: 6}, provider: {type: postern, for: 1s, fault: process edge1 kill}}`))
		if len(mistakes) > 0 {
			t.Fatal(mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome.ExitCode != 0 {
			t.Errorf("%s: exit code %d: %s", effect, r.Outcome.ExitCode, r.Outcome.Sentence)
		}
	}
}
