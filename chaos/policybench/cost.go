package policybench

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/estimate"
)

// Statements share lookups, so their costs do not add up, and no single timing describes a statement. This file times
// each statement as a policy of its own. For the slowest, it then measures how much faster the policy is without them.

const (
	// maxCosts is the number of statements that are reported for each class.
	maxCosts = 5
	// costBatches limits the requests to a random sample of this many batches.
	costBatches = 32
	// leastScreening is the time for timing single statements, unless the benchmark's duration is longer.
	leastScreening = 10 * time.Second
	// A saving below noiseShare of the policy's time or below noiseNS can result from the program's layout in memory.
	noiseShare = 0.05
	noiseNS    = 3
)

// Cost describes the time that a statement takes for one class of requests.
type Cost struct {
	Class  Class  `json:"class"`
	Policy string `json:"policy"`
	// Statement is the position of the statement in the policy, counted from 0.
	Statement int    `json:"statement"`
	Sid       string `json:"sid,omitempty"`
	Line      int    `json:"line"`
	// Alone is the time of a decision by a policy that has only this statement.
	Alone float64 `json:"alone_ns"`
	// Saved is the time that a decision saves without the statement. It is nil for a policy's only statement.
	Saved *estimate.Interval `json:"saved_ns,omitempty"`
	// Noise is true if removing the statement saves no measurable time.
	Noise bool `json:"noise"`

	file *Policy
}

func (c Cost) rank() float64 {
	switch {
	case c.Saved == nil:
		return c.Alone
	case c.Noise:
		return 0
	}
	return c.Saved.Center
}

// measureCosts adds the costliest statements for a class of requests to the subject's facts.
func (s *subject) measureCosts(ctx context.Context, class Class, screening time.Duration) error {
	var w worker
	w.prepare(s.sources, s.members(class), 0)
	w.schedule = w.schedule[:costBatches]
	w.fastest = w.fastest[:costBatches]
	costs, err := s.screen(ctx, &w, time.Now().Add(screening))
	if err != nil {
		return err
	}
	s.unscreened = max(s.unscreened, s.facts.Statements-len(costs))
	slices.SortStableFunc(costs, func(a, b Cost) int { return cmp.Compare(b.Alone, a.Alone) })
	costs = costs[:min(len(costs), 2*maxCosts)]
	whole, err := s.compileVariants()
	if err != nil {
		return err
	}
	for i := range costs {
		costs[i].Class = class
		if err := s.measureSaving(ctx, &w, whole, &costs[i]); err != nil {
			return err
		}
	}
	slices.SortStableFunc(costs, func(a, b Cost) int {
		return cmp.Or(cmp.Compare(b.rank(), a.rank()), cmp.Compare(b.Alone, a.Alone))
	})
	s.facts.Costs = append(s.facts.Costs, costs[:min(len(costs), maxCosts)]...)
	return nil
}

// screen times each statement alone, until the deadline.
func (s *subject) screen(ctx context.Context, w *worker, deadline time.Time) (costs []Cost, err error) {
	for _, f := range s.policies() {
		list, err := f.split()
		if err != nil {
			return nil, err
		}
		for i := 0; i < len(list.Statement) && time.Now().Before(deadline) && ctx.Err() == nil; i++ {
			alone, err := s.compileAlone(f, list, i)
			if err != nil {
				return nil, err
			}
			costs = append(costs, Cost{Policy: f.name, Statement: i, Alone: s.timeOnce(ctx, w, alone), file: f})
		}
	}
	return costs, ctx.Err()
}

// measureSaving completes a cost. The policy with and without the statement, and the statement alone, take turns.
func (s *subject) measureSaving(ctx context.Context, w *worker, whole []programs, cost *Cost) error {
	f := cost.file
	cost.Sid = f.doc.Sid(cost.Statement)
	cost.Line = f.doc.Line(cost.Statement)
	// The machine's speed may have changed since the runs, so each timing is scaled to the time that they report.
	reported := median(s.seriesOf(cost.Class, s.processors()[0]).each(cpuOf))
	if s.facts.Statements == 1 {
		cost.Alone = reported
	}
	list, err := f.split()
	if err != nil || len(list.Statement) == 1 {
		return err
	}
	alone, err := s.compileAlone(f, list, cost.Statement)
	if err != nil {
		return err
	}
	rest, err := s.compileWithout(f, list, cost.Statement)
	if err != nil {
		return err
	}
	var saved, single []float64
	began := time.Now()
	for len(saved) < estimate.MinRuns || len(saved) < 2*DefaultRuns && time.Since(began) < time.Second/4 {
		scale := reported / max(s.timeOnce(ctx, w, whole), 1)
		saved = append(saved, reported-scale*s.timeOnce(ctx, w, rest))
		single = append(single, scale*s.timeOnce(ctx, w, alone))
	}
	cost.Alone = median(single)
	cost.Saved = new(estimate.Median(saved))
	cost.Noise = cost.Saved.Low < max(noiseNS, noiseShare*reported)
	return ctx.Err()
}

// compileAlone returns the programs of each variant for a single statement of a policy.
func (s *subject) compileAlone(f *Policy, list statementList, statement int) ([]programs, error) {
	part, err := f.part(list, statement)
	if err != nil {
		return nil, err
	}
	alone := subject{main: part, known: s.known, variants: s.variants}
	return alone.compileVariants()
}

// compileWithout returns the programs of each variant for all policies, without one statement of f.
func (s *subject) compileWithout(f *Policy, list statementList, statement int) ([]programs, error) {
	var others []int
	for i := range list.Statement {
		if i != statement {
			others = append(others, i)
		}
	}
	part, err := f.part(list, others...)
	if err != nil {
		return nil, err
	}
	rest := *s
	switch f {
	case s.main:
		rest.main = part
	case s.endpoint:
		rest.endpoint = part
	default:
		rest.identities = slices.Clone(s.identities)
		rest.identities[slices.Index(s.identities, f)] = part
	}
	return rest.compileVariants()
}

// part returns a policy of the same kind with some of the statements in list.
func (f *Policy) part(list statementList, positions ...int) (*Policy, error) {
	doc, err := list.only(positions...)
	if err != nil {
		return nil, err
	}
	return NewPolicy(f.name, doc, f.kind)
}

// timeOnce returns the CPU time of a decision from the shortest possible run.
func (s *subject) timeOnce(ctx context.Context, w *worker, p []programs) float64 {
	for i := range w.fastest {
		w.fastest[i] = math.MaxInt64
	}
	var stop atomic.Bool
	stop.Store(true)
	r := runner{programs: p, clock: s.clock}
	r.work(ctx, w, &stop)
	return w.cpu()
}
