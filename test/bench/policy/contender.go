package main

import (
	"fmt"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/workload"
)

// contender is one evaluator, with the compiled policy of one workload and all of
// its requests in the form that suits the evaluator best.
type contender struct {
	name string
	// peer is true for the third-party engines that Postern is compared with.
	peer bool
	// decide evaluates n requests in turn, beginning at position from, and returns
	// how many were allowed. Only one goroutine may call it.
	decide func(from, n int) (allowed int)
	// covers lists the indexes of the workload's requests that decide can evaluate. Nil means all.
	covers []int
	// absent is the reason why there is no such contender for this workload.
	absent string
}

// field is one benchmark workload, with all the policy evaluators (contenders) that are compared on it.
type field struct {
	name     string
	workload *workload.Workload
	// queries contains the workload's requests, followed by probe requests that are used only to check
	// correctness.
	queries    []*policy.Query
	statements []statement
	program    *policy.Program
	contenders []*contender
}

// maker creates a contender. If that is impossible, the contender's absent field contains the reason.
type maker func(*field) (*contender, error)

// Names of contenders in the report.
const (
	nameUnbound = "postern"
	nameBound   = "postern, bound"
	nameLimit   = "limit"
)

var makers = []maker{newPostern, newBound, newLimit, newCEL, newCELTable, newCedar, newOPA, newOPATopdown, newCasbin}

// newField prepares a workload for all contenders.
func newField(name string, with []maker) (*field, error) {
	w, err := workload.New(name)
	if err != nil {
		return nil, err
	}
	f := &field{name: name, workload: w, queries: append(w.Queries[:len(w.Queries):len(w.Queries)], w.Probes...)}
	if f.statements, err = readStatements(w.Document); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if f.program, err = compile(w.Document); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, m := range with {
		c, err := m(f)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if c != nil {
			f.contenders = append(f.contenders, c)
		}
	}
	return f, nil
}

func (f *field) contender(name string) *contender {
	for _, c := range f.contenders {
		if c.name == name && c.absent == "" {
			return c
		}
	}
	return nil
}

// inTurn returns a function that evaluates n of the prepared requests in items, cycling through the first
// wrap items. The items from index wrap on are correctness probes, which are evaluated only if the caller
// starts at their index.
func inTurn[T any](items []T, wrap int, allows func(T) bool) func(from, n int) int {
	return func(from, n int) (allowed int) {
		i := from
		for range n {
			if allows(items[i]) {
				allowed++
			}
			if i++; i == wrap {
				i = 0
			}
		}
		return allowed
	}
}

// facts returns the requests in the form from which all contenders except Postern
// are prepared.
func (f *field) facts() ([]*facts, error) {
	c, out := make(configuration), make([]*facts, len(f.queries))
	for i, q := range f.queries {
		var err error
		if out[i], err = c.factsOf(q); err != nil {
			return nil, fmt.Errorf("query %d: %w", i, err)
		}
	}
	return out, nil
}

// disagreement checks that all evaluators make the same decisions as Postern, on a sample of the workload's
// requests and on all correctness probes. It describes the first difference, or returns an empty string.
func (f *field) disagreement(sample int) string {
	want := make(map[int]bool)
	judge := f.contender(nameUnbound)
	for _, c := range f.contenders {
		if c.absent != "" {
			continue
		}
		checked := 0
		check := func(at, query int) string {
			expected, ok := want[query]
			if !ok {
				expected = judge.decide(query, 1) == 1
				want[query] = expected
			}
			if got := c.decide(at, 1) == 1; got != expected {
				return fmt.Sprintf("%s: %s allows: %v, %s allows: %v\n%+v", f.name, c.name, got, judge.name, expected, *f.queries[query])
			}
			checked++
			return ""
		}
		limit := len(f.workload.Queries)
		if c.peer {
			limit = sample
		}
		for i := range min(limit, len(f.queries)) {
			query := i
			if c.covers != nil {
				if i >= len(c.covers) {
					break
				}
				query = c.covers[i]
			}
			if d := check(i, query); d != "" {
				return d
			}
		}
		if c.covers == nil {
			for i := len(f.workload.Queries); i < len(f.queries); i++ {
				if d := check(i, i); d != "" {
					return d
				}
			}
		}
	}
	return ""
}
