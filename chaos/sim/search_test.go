package sim

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
)

// TestSearch looks for a seed that violates a guarantee. SEEDS sets how many it tries.
func TestSearch(t *testing.T) {
	seeds, err := strconv.Atoi(os.Getenv("SEEDS"))
	if err != nil {
		seeds = 8
		if testing.Short() {
			seeds = 1
		}
	}
	began := time.Now()
	found, err := Search{Seeds: seeds, Experiment: func(seed uint64) (*experiment.Experiment, error) {
		e, mistakes := experiment.Parse(chaos.Random{Lasts: 30 * time.Second, FixedMembers: true}.Experiment(seed))
		if len(mistakes) > 0 {
			return nil, mistakes[0]
		}
		return e, nil
	}}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%v in %v", found.Lasted, time.Since(began))
	for _, f := range found.Failed {
		for _, v := range f.Verdicts {
			t.Errorf("seed %d violates guarantee %d: %s", f.Seed, v.Guarantee, v.Why)
			for _, l := range v.Evidence {
				t.Log(l)
			}
		}
	}
	for g, results := range found.Results {
		t.Log(g, results)
	}
}

// A seed that could not show what it was meant to show still counts, just as it would in a run of that seed
// alone.
func TestSearchCountsEveryVerdict(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(`
title: t
method: [{type: action, name: cut, provider: {type: postern, fault: links n7 n1 cut, for: 1s}}]
`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	found, err := Search{Seeds: 2, Experiment: func(uint64) (*experiment.Experiment, error) { return e, nil }}.Run(t.Context())
	if err != nil || len(found.Failed) != 2 || found.Failed[1].ExitCode != 2 || !strings.HasPrefix(found.Failed[1].Why[0], `The step "cut" could not be performed`) {
		t.Errorf("failed seeds = %+v, %v; want 2, with exit code 2 because the step cut could not be performed", found.Failed, err)
	}
}
