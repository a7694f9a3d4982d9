package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/evidence"
)

// benchJSON is the result for one policy or built-in workload.
type benchJSON struct {
	// Workload names a built-in workload.
	Workload string `json:"workload,omitempty"`
	// Policy is the name of the policy's file, if two policies are compared.
	Policy     string         `json:"policy,omitempty"`
	Statements int            `json:"statements"`
	Size       int            `json:"size"`
	Requests   int            `json:"requests"`
	Decisions  map[string]int `json:"decisions"`
	// Evaluated counts the requests for which each kind of policy is evaluated, if policies are combined.
	Evaluated *evaluated `json:"evaluated,omitempty"`
	Bound     bool       `json:"bound"`
	// Constant is true if the values given with --bind determine the decision, whatever the request.
	Constant bool    `json:"constant"`
	ClockNS  float64 `json:"clock_ns"`
	// Runs has one element for each number of CPU cores.
	Runs []benchRun `json:"runs"`
	// Method names the way in which the times were measured.
	Method string `json:"method"`
	// Evidence is the result of the whole command. It is nil if a last line with comparisons contains the result.
	Evidence *evidence.Result `json:"evidence,omitempty"`
}

// summary returns the subject's result, with a summary of its runs.
func (s *subject) summary() *benchJSON {
	a := s.facts
	a.Method = currentMethod
	a.ClockNS = float64(s.clock.Nanoseconds())
	for _, series := range s.series {
		run := series.summary()
		run.Compile = median(s.compileNS)
		a.Runs = append(a.Runs, run)
	}
	return &a
}

// summary combines the runs into one. Percentiles cover the batches of all runs. The CPU time is that of the
// fastest run, because another tenant of the core can slow down most runs without interrupting them. The other
// figures are medians.
func (s *series) summary() benchRun {
	middle := func(figure func(benchRun) float64) float64 { return median(s.each(figure)) }
	sum := benchRun{
		Processors:  s.processors,
		PerSecond:   middle(func(r benchRun) float64 { return r.PerSecond }),
		NS:          middle(func(r benchRun) float64 { return r.NS }),
		CPU:         slices.Min(s.each(cpuOf)),
		Elsewhere:   middle(elsewhereOf),
		P50:         s.latencies.percentile(50),
		P90:         s.latencies.percentile(90),
		P99:         s.latencies.percentile(99),
		P999:        s.latencies.percentile(99.9),
		Bytes:       middle(func(r benchRun) float64 { return r.Bytes }),
		Allocations: middle(func(r benchRun) float64 { return r.Allocations }),
		Batch:       s.runs[0].Batch,
	}
	if len(s.runs) > 1 {
		sum.CPURuns = s.each(cpuOf)
		sum.Spread = new(medianOf(sum.CPURuns).spread())
	}
	return sum
}

// printSubjects prints the results of the user's policies or of the built-in workloads.
func printSubjects(g *cli.Globals, subjects []*subject, all comparisons) {
	var answers []*benchJSON
	var runs []benchRun
	for _, s := range subjects {
		a := s.summary()
		if len(all.Comparisons) == 0 {
			a.Evidence = &all.Evidence
		}
		answers = append(answers, a)
		runs = append(runs, a.Runs...)
	}
	if g.Output == "json" {
		for _, a := range answers {
			cli.JSON(g.Stdout, a)
		}
		return
	}
	if answers[0].Workload != "" {
		printWorkloads(g, answers)
	} else {
		for i, a := range answers {
			if i > 0 {
				cli.Fprintln(g.Stdout)
			}
			a.print(g)
		}
	}
	warnBusy(g, runs)
}

func printWorkloads(g *cli.Globals, answers []*benchJSON) {
	header := []string{
		"workload", "statements", "characters", "requests", "decisions/s", "ns", "CPU ns", "p50", "p99", "allocations", "compile",
	}
	rows := [][]string{header}
	var runs []benchRun
	for _, a := range answers {
		r := a.Runs[0]
		runs = append(runs, r)
		rows = append(rows, []string{
			a.Workload,
			strconv.Itoa(a.Statements),
			cli.Thousands(float64(a.Size)),
			cli.Thousands(float64(a.Requests)),
			cli.Thousands(r.PerSecond),
			short(r.NS),
			short(r.CPU),
			short(r.P50),
			short(r.P99),
			short(r.Allocations),
			shortTime(r.Compile),
		})
	}
	cli.Table(g.Stdout, withSpread(rows, runs))
}

// withSpread adds the column "spread" to a table with a header and one row for each of runs, unless there
// was only one run.
func withSpread(rows [][]string, runs []benchRun) [][]string {
	if runs[0].Spread == nil {
		return rows
	}
	rows[0] = append(rows[0], "spread")
	for i, r := range runs {
		rows[i+1] = append(rows[i+1], fmt.Sprintf("±%.1f%%", *r.Spread))
	}
	return rows
}

func (a *benchJSON) print(g *cli.Globals) {
	var decided []string
	for _, d := range []string{"allow", "explicit-deny", "implicit-deny"} {
		if n := a.Decisions[d]; n > 0 {
			decided = append(decided, fmt.Sprintf("%d %s", n, d))
		}
	}
	if a.Policy != "" {
		cli.Fprintf(g.Stdout, "%s: ", a.Policy)
	}
	cli.Fprintf(g.Stdout, "%s, %d characters; %s: %s\n",
		cli.Counted(a.Statements, "statement"), a.Size, cli.Counted(a.Requests, "request"),
		strings.Join(decided, ", "))
	if e := a.Evaluated; e != nil {
		cli.Fprintf(g.Stdout, "requests that reach the resource policy: %d, the endpoint policy: %d, identity policies: %d\n",
			e.Resource, e.Endpoint, e.Identity)
	}
	switch {
	case a.Constant:
		cli.Fprintln(g.Stdout, "bound: the decision is the same for all requests")
	case a.Bound:
		cli.Fprintln(g.Stdout, "bound")
	}
	rows := [][]string{{"processors", "decisions/s", "ns", "CPU ns", "p50", "p90", "p99", "p99.9", "bytes", "allocations"}}
	for _, r := range a.Runs {
		rows = append(rows, []string{
			strconv.Itoa(r.Processors),
			cli.Thousands(r.PerSecond),
			short(r.NS),
			short(r.CPU),
			short(r.P50),
			short(r.P90),
			short(r.P99),
			short(r.P999),
			short(r.Bytes),
			short(r.Allocations),
		})
	}
	cli.Table(g.Stdout, withSpread(rows, a.Runs))
	cli.Fprintf(g.Stdout, "parsing and compiling takes %s\n", shortTime(a.Runs[0].Compile))
}

// muchElsewhere is the CPU percentage used by other processes above which the machine counts as busy.
const muchElsewhere = 5

// warnBusy warns if other processes used much of the CPU.
func warnBusy(g *cli.Globals, runs []benchRun) {
	most := slices.MaxFunc(runs, func(a, b benchRun) int { return cmp.Compare(a.Elsewhere, b.Elsewhere) })
	if most.Elsewhere > muchElsewhere {
		cli.Fprintf(g.Stderr, "warning: this machine is busy: other processes took up to %g %% of the processors meanwhile. "+
			"Expect faster results on an idle machine; CPU ns is the least affected column.\n", most.Elsewhere)
	}
}

// short formats a number with two decimals below 10, one decimal below 100, and none otherwise.
func short(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 10:
		return strconv.FormatFloat(v, 'f', 2, 64)
	case v < 100:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 0, 64)
}

// shortTime formats a number of nanoseconds in microseconds or milliseconds.
func shortTime(ns float64) string {
	if ns < 1e6 {
		return short(ns/1e3) + " µs"
	}
	return short(ns/1e6) + " ms"
}
