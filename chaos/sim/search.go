package sim

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/leadership"
	"github.com/posternhq/postern/chaos/series"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/evidence"
)

// Search is a search for seeds that violate a guarantee.
type Search struct {
	// Config applies to all runs. Its experiment and seed are set for each run.
	Config Config
	// First is the first seed, and Seeds is how many there are.
	First uint64
	Seeds int
	// Experiment returns the experiment for a seed.
	Experiment func(seed uint64) (*experiment.Experiment, error)
	// Progress is called now and then, by one goroutine at a time. It may be nil.
	Progress func(SearchResult)
}

// SearchResult is what a search has found so far.
type SearchResult struct {
	Seeds int
	// Lasted is the total virtual time of all runs.
	Lasted time.Duration
	// Skipped is the part of Lasted that was idle and skipped.
	Skipped time.Duration
	// Results counts the verdicts on each guarantee, by its number.
	Results [experiment.Guarantees + 1]map[check.Result]int
	// Staleness combines the observations of all runs.
	Staleness staleness.Summary
	// LongestStop is the longest time for which writes stopped in any run, and LongestStopSeed is that run's seed.
	LongestStop     leadership.Offset
	LongestStopSeed uint64
	// Series holds the figures of the first series.MaxRuns seeds.
	Series series.Series
	// Failed is sorted by seed.
	Failed []Failure
}

// Failure describes a seed whose run failed or was inconclusive.
type Failure struct {
	Seed     uint64 `json:"seed"`
	Deviated bool   `json:"deviated"`
	// Verdicts contains the violated guarantees.
	Verdicts []check.Verdict `json:"verdicts"`
	// ExitCode is the exit code of a run with only this seed, and Why lists the reasons.
	ExitCode int             `json:"exit_code"`
	Why      []string        `json:"why"`
	Status   evidence.Status `json:"-"`
}

// Run tries all seeds, on all CPU cores. An error means that a run could not be executed.
func (s Search) Run(ctx context.Context) (SearchResult, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	found := SearchResult{Series: series.Series{Values: []string{""}, Repeat: min(s.Seeds, series.MaxRuns), IsSimulated: true}}
	for i := range found.Results {
		found.Results[i] = map[check.Result]int{}
	}
	// mu guards found and next.
	var mu sync.Mutex
	next := 0
	take := func() (seed uint64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if next == s.Seeds || ctx.Err() != nil {
			return 0, false
		}
		next++
		return s.First + uint64(next-1), true
	}
	var working sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), s.Seeds) {
		working.Go(func() {
			for seed, ok := take(); ok; seed, ok = take() {
				e, err := s.Experiment(seed)
				var result *Result
				if err == nil {
					cfg := s.Config
					cfg.Experiment, cfg.Seed = e, seed
					result, err = Run(ctx, cfg)
				}
				if err != nil {
					stop(fmt.Errorf("seed %d: %w", seed, err))
					return
				}
				mu.Lock()
				found.add(seed, result)
				if seed-s.First < series.MaxRuns {
					run := series.NewRun(result.Outcome, result.Summary)
					run.Seed = seed
					found.Series.Add(run)
				}
				if s.Progress != nil {
					s.Progress(found)
				}
				mu.Unlock()
			}
		})
	}
	working.Wait()
	slices.SortFunc(found.Failed, func(a, b Failure) int { return cmp.Compare(a.Seed, b.Seed) })
	return found, context.Cause(ctx)
}

// Evidence returns the result of a search that was to try the given number of seeds.
func (f *SearchResult) Evidence(seeds int) evidence.Result {
	var result evidence.Result
	passes := result.Require("The run of every seed passes")
	for _, failure := range f.Failed {
		if failure.Status == evidence.Failed {
			passes.Fail("The run of seed %d failed.", failure.Seed)
		} else {
			passes.Miss("The run of seed %d was inconclusive.", failure.Seed)
		}
	}
	if f.Seeds == seeds {
		passes.Observe("")
	}
	var unexercised []string
	for guarantee := 1; guarantee < len(f.Results); guarantee++ {
		if f.Results[guarantee][check.NotExercised] == f.Seeds {
			unexercised = append(unexercised, strconv.Itoa(guarantee))
		}
	}
	if len(unexercised) > 0 {
		result.AddLimit("No seed exercised these guarantees: %s.", strings.Join(unexercised, ", "))
	}
	result.AddLimit("Your own clients and APIs are not part of a simulation.")
	return result
}

func (f *SearchResult) add(seed uint64, r *Result) {
	f.Seeds++
	f.Lasted += r.Lasted
	f.Skipped += r.Skipped
	f.Staleness.Merge(r.Staleness)
	// Prefer the lower seed, so that the result does not depend on the order in which the runs end.
	if stop := r.Leadership.Longest; f.Seeds == 1 || stop > f.LongestStop || stop == f.LongestStop && seed < f.LongestStopSeed {
		f.LongestStop = stop
		f.LongestStopSeed = seed
	}
	failure := Failure{Seed: seed, Deviated: r.Journal.Deviated, ExitCode: r.Outcome.ExitCode, Status: r.Outcome.Evidence.Status()}
	for _, v := range r.Verdicts {
		f.Results[v.Guarantee][v.Result]++
		if v.Result == check.Violated {
			failure.Verdicts = append(failure.Verdicts, v)
		}
	}
	for _, finding := range r.Outcome.Findings {
		if finding.PreventsPass() {
			failure.Why = append(failure.Why, finding.String())
		}
	}
	for _, doubt := range r.Outcome.Evidence.Doubts {
		if !doubt.Accepted {
			failure.Why = append(failure.Why, fmt.Sprintf("%s To accept this doubt, add --accept %s", doubt.Text, doubt.Name))
		}
	}
	if failure.Status != evidence.Observed {
		f.Failed = append(f.Failed, failure)
	}
}
