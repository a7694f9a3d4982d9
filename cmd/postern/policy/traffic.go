package policy

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/dataplane/policy/workload"
)

// This file provides the requests and policies that policy bench measures when none are given.

// These constants limit the work of generating one benchmark request per policy statement (see reach),
// which costs a policy comparison of about a millisecond each. maxReached limits the statements that get a
// request. maxDenies limits the Deny statements that a request tries to avoid. reachBudget limits the work
// of one comparison.
const (
	maxReached  = 500
	maxDenies   = 20
	reachBudget = 5_000_000
)

// reach generates, for each statement of a policy, a request that the statement applies to. It finds the
// request by comparing policies with and without the statement. For a long policy, it samples evenly spaced
// statements. missed counts the statements that no API request can reach.
func reach(doc *policy.Document) (queries []*policy.Query, missed int, err error) {
	text, err := doc.MarshalJSON()
	if err != nil {
		return nil, 0, err
	}
	var parts struct {
		Version   string          `json:"Version,omitempty"`
		Statement json.RawMessage `json:"Statement"`
	}
	if err := json.Unmarshal(text, &parts); err != nil {
		return nil, 0, err
	}
	var statements []json.RawMessage
	if json.Unmarshal(parts.Statement, &statements) != nil {
		statements = []json.RawMessage{parts.Statement}
	}
	var denies []json.RawMessage
	for i, s := range statements {
		if doc.View(i).Effect == policy.ExplicitDeny && len(denies) < maxDenies {
			denies = append(denies, s)
		}
	}
	// only returns a request that is decided by a policy consisting of just the given statements.
	only := func(statements ...json.RawMessage) (*policy.Query, error) {
		if parts.Statement, err = json.Marshal(statements); err != nil {
			return nil, err
		}
		text, err := json.Marshal(parts)
		if err != nil {
			return nil, err
		}
		part, err := policy.Parse(text)
		if err != nil {
			return nil, err
		}
		result, err := diff.Compare(nil, part, diff.Options{Budget: reachBudget})
		switch {
		case err != nil:
			return nil, err
		case result.NewlyAllowed != nil:
			return &result.NewlyAllowed.Request, nil
		case result.NewlyExplicit != nil && len(statements) == 1:
			return &result.NewlyExplicit.Request, nil
		}
		return nil, nil
	}
	step := max(1, (len(statements)+maxReached-1)/maxReached)
	for i := 0; i < len(statements); i += step {
		var q *policy.Query
		// Prefer a request that no Deny statement matches.
		if doc.View(i).Effect == policy.Allow && len(denies) > 0 {
			if q, err = only(append([]json.RawMessage{statements[i]}, denies...)...); err != nil {
				return nil, 0, err
			}
		}
		if q == nil {
			if q, err = only(statements[i]); err != nil {
				return nil, 0, err
			}
		}
		if q == nil {
			missed++
			continue
		}
		queries = append(queries, q)
	}
	return queries, missed, nil
}

// builtIn benchmarks each built-in policy of package workload on one CPU core, for a quarter of --duration,
// and prints the results.
func (c *benchCmd) builtIn(ctx context.Context, g *cli.Globals) error {
	rows := [][]string{{"workload", "statements", "characters", "requests", "decisions/s", "ns", "CPU ns", "p50", "p99", "allocations"}}
	var runs []benchRun
	for _, name := range workload.Names() {
		w, err := workload.New(name)
		if err != nil {
			return err
		}
		doc, err := policy.Parse(w.Document)
		if err != nil {
			return err
		}
		program, err := policy.Compile(doc)
		if err != nil {
			return err
		}
		answer := benchJSON{Workload: name, Statements: doc.Statements(), Size: doc.Size(), Requests: len(w.Queries)}
		b := bench{program: program, queries: w.Queries, clock: clockCost()}
		answer.ClockNS = float64(b.clock.Nanoseconds())
		if answer.Decisions, err = c.decisions(program, program, w.Queries); err != nil {
			return err
		}
		run, _, err := b.run(ctx, 1, max(c.Duration/4, time.Millisecond), nil)
		if err != nil {
			return err
		}
		answer.Runs = []benchRun{run}
		runs = append(runs, run)
		if g.Output == "json" {
			cli.JSON(g.Stdout, answer)
			continue
		}
		rows = append(rows, []string{name, fmt.Sprint(answer.Statements), cli.Thousands(float64(answer.Size)),
			cli.Thousands(float64(answer.Requests)),
			cli.Thousands(run.PerSecond), short(run.NS), short(run.CPU), short(run.P50), short(run.P99), short(run.Allocations)})
	}
	if g.Output != "json" {
		cli.Table(g.Stdout, rows)
		cli.Fprintln(g.Stdout, "one processor; ns (wall time), CPU ns and allocations are per decision. Measure a policy of your own with --policy FILE")
		warnBusy(g, runs)
	}
	return nil
}
