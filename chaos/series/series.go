// Package series repeats an experiment for each value of one variable or setting, summarizes the figures of the runs, and
// compares them with an earlier series. The caller decides how a single run is performed.
package series

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/evidence"
)

// MaxRuns limits the runs of a series.
const MaxRuns = 1000

// Series holds the finished runs of an experiment.
type Series struct {
	// Title identifies the experiment, and Heading is the title with the values of its variables.
	Title   string `json:"title"`
	Heading string `json:"-"`
	// Varied names the variable or setting that takes the Values. If it is empty, Values holds only the empty string.
	Varied      string   `json:"varied"`
	Values      []string `json:"values"`
	Repeat      int      `json:"repeat"`
	IsSimulated bool     `json:"simulated"`
	Runs        []Run    `json:"runs"`
}

// Run is the result of one run.
type Run struct {
	Value  string          `json:"value"`
	Seed   uint64          `json:"seed"`
	Status evidence.Status `json:"status"`
	// Why explains a run that has not passed.
	Why      string   `json:"why,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Report is the path of the run's report, relative to the directory of the series.
	Report  string    `json:"report,omitempty"`
	Figures []Reading `json:"figures"`

	doubts   []evidence.Doubt
	failures measure.Failures
	isAnswer bool
	// failedFigure is the figure of the first probe or threshold that has deviated, or "".
	failedFigure string
}

// NewRun returns the result of a run, without its value, its seed and its report.
func NewRun(outcome verdict.Outcome, summary measure.Summary) Run {
	run := Run{Status: outcome.Evidence.Status(), Warnings: outcome.Warnings, Figures: readingsOf(outcome, summary)}
	run.failures = summary.Failures
	run.isAnswer = outcome.IsAnswer
	run.doubts = outcome.Evidence.Doubts
	if i := slices.IndexFunc(outcome.Probes, func(p verdict.Probe) bool { return p.Result == verdict.Deviated }); i >= 0 {
		run.failedFigure = cmp.Or(outcome.Probes[i].Figure, outcome.Probes[i].Name)
	}
	if run.Status != evidence.Observed {
		run.Why = outcome.Sentence
		if i := slices.IndexFunc(run.doubts, func(d evidence.Doubt) bool { return !d.Accepted }); i >= 0 && run.Status == evidence.Missing {
			run.Why += " " + run.doubts[i].Text
		}
	}
	return run
}

// Doubts returns a result that holds only the doubts of all runs.
func (s *Series) Doubts() (all evidence.Result) {
	for _, run := range s.Runs {
		all.Doubts = append(all.Doubts, run.doubts...)
	}
	return all
}

// Result returns the run's status in a word.
func (r Run) Result() string {
	if r.isAnswer {
		return string(verdict.Measured)
	}
	return map[evidence.Status]string{evidence.Observed: "held", evidence.Failed: "failed", evidence.Missing: "inconclusive"}[r.Status]
}

// Plan says how the runs of a series are performed.
type Plan struct {
	FirstSeed uint64
	// Parallel is the number of runs at a time.
	Parallel int
	// Perform performs one run, for the value with an index.
	Perform func(ctx context.Context, value int, seed uint64) (Run, error)
	// Progress is called after each run, by one goroutine at a time.
	Progress func(run Run, finished int, left time.Duration)
}

// Planned returns the number of runs of the complete series.
func (s *Series) Planned() int { return len(s.Values) * s.Repeat }

// Execute performs the runs until ctx ends. Each round has one run of every value, with the same seed, and begins with another
// value than the round before. A busy minute on the machine thus favors no value. A run that cannot be performed is inconclusive.
func (s *Series) Execute(ctx context.Context, plan Plan) {
	began := time.Now()
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(plan.Parallel)
	for i := range s.Planned() {
		round := i / len(s.Values)
		value := (i + round) % len(s.Values)
		seed := plan.FirstSeed + uint64(round)
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			run, err := plan.Perform(ctx, value, seed)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				run = Run{Status: evidence.Missing, Why: "The run could not be performed: " + err.Error() + "."}
			}
			run.Value = s.Values[value]
			run.Seed = seed
			mu.Lock()
			defer mu.Unlock()
			s.Add(run)
			finished := len(s.Runs)
			plan.Progress(run, finished, time.Since(began)/time.Duration(finished)*time.Duration(s.Planned()-finished))
			return nil
		})
	}
	// No run returns an error.
	_ = group.Wait()
}

// Add inserts a run in the order of the values and the seeds, so that no result depends on the order in which runs end.
func (s *Series) Add(run Run) {
	at, _ := slices.BinarySearchFunc(s.Runs, run, func(a, b Run) int {
		return cmp.Or(cmp.Compare(slices.Index(s.Values, a.Value), slices.Index(s.Values, b.Value)), cmp.Compare(a.Seed, b.Seed))
	})
	s.Runs = slices.Insert(s.Runs, at, run)
}

// Label returns a value with the name of what is varied, as in delay=50ms.
func (s *Series) Label(value string) string {
	if s.Varied == "" {
		return "all runs"
	}
	return s.Varied + "=" + value
}

// NameOf returns the value and the seed of a run.
func (s *Series) NameOf(run Run) string {
	if s.Varied == "" {
		return fmt.Sprint("seed ", run.Seed)
	}
	return fmt.Sprint(s.Label(run.Value), ", seed ", run.Seed)
}

// readings returns what the runs of a value have measured for a figure.
func (s *Series) readings(value, figure string) (all []Reading) {
	for _, run := range s.Runs {
		if run.Value != value {
			continue
		}
		if i := slices.IndexFunc(run.Figures, func(r Reading) bool { return r.Name == figure }); i >= 0 {
			all = append(all, run.Figures[i])
		}
	}
	return all
}
