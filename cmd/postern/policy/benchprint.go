package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/policybench"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// printSummaries prints the results of the user's policies or of the built-in workloads.
func printSummaries(g *cli.Globals, summaries []*policybench.Summary, all policybench.Report) {
	var runs []policybench.Run
	for _, a := range summaries {
		if len(all.Comparisons) == 0 {
			a.Evidence = &all.Evidence
		}
		runs = append(runs, a.Runs...)
	}
	if g.Output == "json" {
		for _, a := range summaries {
			cli.JSON(g.Stdout, a)
		}
		return
	}
	if summaries[0].Workload != "" {
		printWorkloads(g, summaries)
	} else {
		for i, a := range summaries {
			if i > 0 {
				cli.Fprintln(g.Stdout)
			}
			printSummary(g, a)
		}
	}
	for _, a := range summaries {
		printCosts(g, a.Costs)
	}
	warnBusy(g, runs)
}

// printCosts prints the costliest statements, if they were measured.
func printCosts(g *cli.Globals, costs []policybench.Cost) {
	if len(costs) == 0 {
		return
	}
	rows := [][]string{{"requests", "costliest statements", "line", "CPU ns alone", "saved without it"}}
	for _, c := range costs {
		saved := "-"
		if c.Noise {
			saved = "(noise)"
		} else if c.Saved != nil {
			saved = fmt.Sprintf("%s ±%.0f%%", policybench.FormatNumber(c.Saved.Center), c.Saved.Spread())
		}
		line := fmt.Sprintf("%s:%d", c.Policy, c.Line)
		rows = append(rows, []string{string(c.Class), wording.Statement(c.Statement, c.Sid), line, policybench.FormatNumber(c.Alone), saved})
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, withoutEmptyColumns(rows))
	if !slices.ContainsFunc(costs, func(c policybench.Cost) bool { return !c.Noise }) {
		cli.Fprintln(g.Stdout, "No statement stands out: removing any one of these saves no measurable time.")
	}
}

func printWorkloads(g *cli.Globals, summaries []*policybench.Summary) {
	rows := [][]string{{
		"workload", "statements", "characters", "requests", "processors", "decisions/s", "speedup",
		"ns", "CPU ns", "allowed", "denied", "p50", "p99", "allocations", "compile", "spread", "policy",
	}}
	for _, a := range summaries {
		for i := range a.Runs {
			rows = append(rows, workloadRow(a, i))
		}
	}
	cli.Table(g.Stdout, withoutEmptyColumns(rows))
}

func workloadRow(a *policybench.Summary, run int) []string {
	r := a.Runs[run]
	processors := ""
	if len(a.Runs) > 1 || r.Processors > 1 {
		processors = strconv.Itoa(r.Processors)
	}
	speedup := ""
	if len(a.Runs) > 1 {
		speedup = fmt.Sprintf("%.2f×", a.Speedup(r))
	}
	return []string{
		a.Workload,
		strconv.Itoa(a.Statements),
		cli.Thousands(float64(a.Size)),
		cli.Thousands(float64(a.Requests)),
		processors,
		cli.Thousands(r.PerSecond),
		speedup,
		policybench.FormatNumber(r.NS),
		policybench.FormatNumber(r.CPU),
		a.CPUOf(policybench.Allowed, run),
		a.CPUOf(policybench.Denied, run),
		policybench.FormatNumber(r.P50),
		policybench.FormatNumber(r.P99),
		policybench.FormatNumber(r.Allocations),
		shortTime(r.Compile),
		formatSpread(r),
		a.Description,
	}
}

// formatSpread returns "" if there was only one run.
func formatSpread(r policybench.Run) string {
	if r.Spread == nil {
		return ""
	}
	return fmt.Sprintf("±%.1f%%", *r.Spread)
}

func printSummary(g *cli.Globals, a *policybench.Summary) {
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
	case a.Specialized > 0:
		cli.Fprintf(g.Stdout, "specialized for the stage and the endpoint, as at an edge: %s\n", cli.Counted(a.Specialized, "anonymous request"))
	}
	rows := [][]string{{
		"processors", "decisions/s", "ns", "CPU ns", "p50", "p90", "p99", "p99.9", "bytes", "allocations", "spread", "requests",
	}}
	classes := a.Classes
	if len(classes) > 1 {
		classes = append([]policybench.ClassSummary{{Class: "all", Runs: a.Runs}}, classes...)
	}
	for _, class := range classes {
		for _, r := range class.Runs {
			rows = append(rows, []string{
				strconv.Itoa(r.Processors),
				cli.Thousands(r.PerSecond),
				policybench.FormatNumber(r.NS),
				policybench.FormatNumber(r.CPU),
				policybench.FormatNumber(r.P50),
				policybench.FormatNumber(r.P90),
				policybench.FormatNumber(r.P99),
				policybench.FormatNumber(r.P999),
				policybench.FormatNumber(r.Bytes),
				policybench.FormatNumber(r.Allocations),
				formatSpread(r),
				string(class.Class),
			})
		}
	}
	cli.Table(g.Stdout, withoutEmptyColumns(rows))
	cli.Fprintf(g.Stdout, "parsing and compiling takes %s\n", shortTime(a.Runs[0].Compile))
}

// muchElsewhere is the CPU percentage used by other processes above which the machine counts as busy.
const muchElsewhere = 5

// warnBusy warns if other processes used much of the CPU.
func warnBusy(g *cli.Globals, runs []policybench.Run) {
	most := slices.MaxFunc(runs, func(a, b policybench.Run) int { return cmp.Compare(a.Elsewhere, b.Elsewhere) })
	if most.Elsewhere > muchElsewhere {
		cli.Fprintf(g.Stderr, "warning: this machine is busy: other processes took up to %g %% of the CPU time meanwhile. "+
			"Expect faster results on an idle machine; CPU ns is the least affected column.\n", most.Elsewhere)
	}
}

// shortTime formats a number of nanoseconds in microseconds or milliseconds.
func shortTime(ns float64) string {
	if ns < 1e6 {
		return policybench.FormatNumber(ns/1e3) + " µs"
	}
	return policybench.FormatNumber(ns/1e6) + " ms"
}

// printReport prints the comparisons and the evidence, and returns the exit code for the evidence.
func printReport(g *cli.Globals, all policybench.Report, summaries []*policybench.Summary) error {
	status := all.Evidence.Status()
	switch {
	case g.Output != "json":
		if len(all.Comparisons) > 0 {
			printComparisons(g, all)
		}
		cli.Fprintln(g.Stdout)
		cli.PrintFindings(g.Stdout, all.Evidence)
		cli.Fprintln(g.Stdout, all.Conclusion(summaries))
	case len(all.Comparisons) > 0:
		cli.JSON(g.Stdout, all)
	}
	if status == evidence.Observed {
		return nil
	}
	return cli.ExitCodeOf(all.Evidence)
}

func printComparisons(g *cli.Globals, all policybench.Report) {
	rows := [][]string{{"benchmark", "old CPU ns", "CPU ns", "change", "95% interval", "limit"}}
	withSpread := func(i estimate.Interval) string {
		return fmt.Sprintf("%s ±%.1f%%", policybench.FormatNumber(i.Center), i.Spread())
	}
	for _, c := range all.Comparisons {
		old := "-"
		change := "-"
		ends := "-"
		if c.Change != nil {
			old = withSpread(*c.Old)
			change = fmt.Sprintf("%+.1f%%", c.Change.Center)
			if c.Change.ContainsZero() {
				change += " (noise)"
			}
			ends = fmt.Sprintf("%+.1f%% to %+.1f%%", c.Change.Low, c.Change.High)
		}
		rows = append(rows, []string{c.Name(), old, withSpread(c.New), change, ends, c.Verdict})
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, withoutEmptyColumns(rows))
	if slices.ContainsFunc(all.Comparisons, policybench.Comparison.IsUnlikeMedians) {
		cli.Fprintf(g.Stdout, "The times are medians, but %s.\n", policybench.HowChangeIsTaken)
	}
}

// withoutEmptyColumns removes the columns of a table that have no value below their heading.
func withoutEmptyColumns(rows [][]string) [][]string {
	for column := len(rows[0]) - 1; column >= 0; column-- {
		if slices.ContainsFunc(rows[1:], func(row []string) bool { return row[column] != "" && row[column] != "-" }) {
			continue
		}
		for i, row := range rows {
			rows[i] = slices.Delete(row, column, column+1)
		}
	}
	return rows
}

// benchProgress returns a function that draws a progress bar on a terminal, or nil if there is no terminal.
func benchProgress(g *cli.Globals) func(policybench.Progress) {
	if !cli.IsTerminal(g.Stderr) || g.Output != "text" {
		return nil
	}
	return func(p policybench.Progress) {
		done := time.Duration(p.Done)*p.Length + min(p.Elapsed, p.Length)
		cli.Fprintf(g.Stderr, "\r\033[K%s %d of %d", cli.Bar(int(done), int(p.Length)*p.Runs, 30), p.Done+1, p.Runs)
		if p.Elapsed >= p.Length && p.Done == p.Runs-1 {
			cli.Raw(g.Stderr, "\r\033[K")
		}
	}
}
