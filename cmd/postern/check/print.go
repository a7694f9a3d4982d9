package check

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/projectcheck"
)

const (
	// maxNames limits the callers, the methods or the stages on one line. JSON lists them all.
	maxNames = 8
	// maxNotes limits the notes of one kind.
	maxNotes = 2
)

// printReport prints a report. The hint follows the findings, unless it is empty.
func printReport(w io.Writer, report *projectcheck.Report, result evidence.Result, hint string) {
	printStages(w, report.Stages)
	printFindings(w, mergeOmissions(report.Findings))
	if hint != "" {
		cli.Fprintln(w, hint)
	}
	for _, text := range report.Scope {
		cli.Fprintln(w, "Not covered: "+text)
	}
	cli.Fprintf(w, "Examined %s of %s, from %s, %s and %s. %s\n",
		cli.Counted(len(report.Stages), "stage"), cli.Counted(report.APIs, "API"),
		cli.Counted(report.VPCs, "VPC"), cli.Counted(report.Functions, "function"), cli.Counted(report.Instances, "instance"),
		report.Calls.Summary())
	if len(report.Stages) == 0 {
		// Do not advise accepting the doubts, because that cannot lead to a pass.
		result.Doubts = nil
	}
	cli.Fprintln(w, result.Summary())
}

// printStages prints the access to each stage. Stages with equal results share a table.
func printStages(w io.Writer, stages []projectcheck.Stage) {
	type table struct {
		stages []string
		rows   [][]string
	}
	var tables []*table
	for _, s := range stages {
		name := s.Name
		if !s.Private {
			name += " (public)"
		}
		rows := rowsOf(s)
		i := slices.IndexFunc(tables, func(t *table) bool { return slices.EqualFunc(t.rows, rows, slices.Equal) })
		if i < 0 {
			i = len(tables)
			tables = append(tables, &table{rows: rows})
		}
		tables[i].stages = append(tables[i].stages, name)
	}
	for _, t := range tables {
		cli.Fprintln(w, progress.Names(t.stages, maxNames))
		cli.Table(w, t.rows)
		cli.Fprintln(w)
	}
}

// verdictText is the text of a verdict. The texts are in the order of a table's rows.
type verdictText struct {
	verdict, text string
	// namesHop is true if the kind of the deciding hop follows the text.
	namesHop bool
}

var outcomes = []verdictText{
	{verdict: "allowed", text: "allowed"},
	{verdict: "needs-credentials", text: "allowed with credentials"},
	{verdict: "partial", text: "partly allowed"},
	{verdict: "backend-fails", text: "backend fails at ", namesHop: true},
	{verdict: "fails-on-aws", text: "on AWS, stopped at ", namesHop: true},
	{verdict: "possible", text: "mostly stopped at ", namesHop: true},
	{verdict: "blocked", text: "stopped at ", namesHop: true},
}

// rowsOf returns one row for each group of callers with the same result.
func rowsOf(s projectcheck.Stage) (rows [][]string) {
	type result struct {
		order            int
		outcome, details string
	}
	var results []result
	callers := map[result][]string{}
	for _, a := range s.Access {
		r := result{order: slices.IndexFunc(outcomes, func(o verdictText) bool { return o.verdict == a.Verdict }), outcome: "not judged"}
		if r.order >= 0 {
			r.outcome = outcomes[r.order].text
		}
		if r.order >= 0 && outcomes[r.order].namesHop {
			r.outcome += a.Hop
		}
		if len(a.Methods) < len(s.Methods) {
			r.details = ": " + progress.Names(projectcheck.Abbreviate(a.Methods), maxNames)
		}
		if a.Verdict != "blocked" && len(a.Names) > 0 && !slices.Equal(a.Names, []string{"default name"}) {
			r.details += " (by " + strings.Join(a.Names, ", ") + ")"
		}
		if callers[r] == nil {
			results = append(results, r)
		}
		callers[r] = append(callers[r], a.Caller)
	}
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(a.order, b.order) })
	for _, r := range results {
		rows = append(rows, []string{"  " + r.outcome, progress.Names(callers[r], maxNames) + r.details})
	}
	return rows
}

// mergeOmissions joins the omissions that have the same fix into one entry. Those off the way to an API need no details.
func mergeOmissions(findings []projectcheck.Finding) (merged []projectcheck.Finding) {
	for _, f := range findings {
		if f.Kind == projectcheck.KindNotDeployed && f.Severity == projectcheck.Note {
			f.Cause = "Postern lacks these resources or their values, so the check has continued without them."
			f.Accepted = false
		}
		i := slices.IndexFunc(merged, func(other projectcheck.Finding) bool {
			other.Subject = f.Subject
			other.Cause = f.Cause
			return f.Kind == projectcheck.KindNotDeployed && other == f
		})
		if i < 0 {
			merged = append(merged, f)
			continue
		}
		merged[i].Subject = joinOnce(merged[i].Subject, ", ", f.Subject)
		merged[i].Cause = joinOnce(merged[i].Cause, " ", f.Cause)
	}
	return merged
}

func joinOnce(list, separator, item string) string {
	if strings.Contains(separator+list+separator, separator+item+separator) {
		return list
	}
	return list + separator + item
}

func printFindings(w io.Writer, findings []projectcheck.Finding) {
	notes := map[string]int{}
	for i, f := range findings {
		if f.Severity == projectcheck.Note {
			notes[f.Kind]++
		}
		isLastOfKind := i+1 == len(findings) || findings[i+1].Kind != f.Kind
		if more := notes[f.Kind] - maxNotes; more <= 0 {
			cli.PrintFinding(w, f)
		} else if isLastOfKind {
			cli.Fprintf(w, "note %s: and %d more, which -o json lists\n\n", f.Kind, more)
		}
	}
}
