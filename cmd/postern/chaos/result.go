package chaos

import (
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/evidence"
)

// tell prints the results of a run.
func (c *onCluster) tell(g *cli.Globals, e *experiment.Experiment, result *chaos.Result, out string) error {
	cli.WarnOfUnusedAccepts(g, c.Accept, result.Outcome.Evidence)
	page := filepath.Join(out, chaos.ReportFile)
	if c.JUnit != "" {
		if err := writeJUnit(c.JUnit, e.Title, result); err != nil {
			return err
		}
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{
			"status":     result.Journal.Status,
			"deviated":   result.Journal.Deviated,
			"outcome":    result.Outcome,
			"evidence":   result.Outcome.Evidence,
			"verdicts":   result.Verdicts,
			"faults":     result.Effects,
			"staleness":  result.Staleness,
			"leadership": result.Leadership,
			"recovery":   result.Recovery,
			"ignored":    notes("", e.Notes),
			"report":     page,
		})
		return nil
	}
	printVerdict(g.Stdout, result)
	printProbes(g.Stdout, result.Outcome.Probes)
	printEffects(g.Stdout, result.Summary)
	tables := chooseTables(e, result)
	if tables.leadership {
		printLeadership(g.Stdout, result.Leadership)
	}
	if tables.staleness {
		printStaleness(g.Stdout, result.Staleness)
	}
	if tables.guarantees {
		printGuarantees(g.Stdout, result)
	}
	cli.Fprintln(g.Stdout)
	// The outcome's sentence says what went wrong, so the requirements that it explains are left out.
	rest := result.Outcome.Evidence
	rest.Requirements = slices.DeleteFunc(slices.Clone(rest.Requirements), func(r *evidence.Requirement) bool {
		return r.Status != evidence.Observed && r.Detail != ""
	})
	cli.PrintFindings(g.Stdout, rest)
	if cluster := result.Outcome.Cluster; cluster != nil {
		cli.Fprintf(g.Stdout, "The cluster had %v.\n", cluster)
	}
	cli.Fprintf(g.Stdout, "report: %s\n", page)
	return nil
}

// printVerdict prints the outcome, and the evidence of each violated guarantee.
func printVerdict(w io.Writer, result *chaos.Result) {
	cli.Fprintf(w, "%s. %s\n", result.Outcome.Headline, result.Outcome.Sentence)
	for _, warning := range result.Outcome.Warnings {
		cli.Fprintln(w, warning)
	}
	if r := result.Recovery; r != nil && r.Time != nil {
		cli.Fprintf(w, "%d of %d requests failed, and recovery took %v on the DNS clock\n", r.Failed, r.Requests, r.Time)
	}
	for _, v := range result.Verdicts {
		if v.Result == check.Violated {
			cli.Fprintf(w, "\nVIOLATED: %s\nguarantee %d is violated: %s\n", v.Title, v.Guarantee, v.Why)
			for _, line := range v.Evidence {
				cli.Fprintf(w, "  %s\n", line.String())
			}
		}
	}
}

func printProbes(w io.Writer, probes []verdict.Probe) {
	rows := [][]string{{"PROBE", "RESULT", "VALUE"}}
	for _, p := range probes {
		rows = append(rows, []string{p.Name, string(p.Result), p.Observed})
	}
	printTableUnlessEmpty(w, rows)
}

// maxPrintedEffects limits the faults whose tables the terminal shows.
const maxPrintedEffects = 4

// printEffects prints what clients saw before, during and after each fault.
func printEffects(w io.Writer, s measure.Summary) {
	var header []string
	for _, column := range measure.Columns {
		header = append(header, strings.ToUpper(column))
	}
	for i, effect := range s.Effects {
		if len(effect.Services) == 0 {
			return
		}
		if i == maxPrintedEffects {
			cli.Fprintf(w, "The report shows %s.\n", cli.Counted(len(s.Effects)-i, "more fault"))
			return
		}
		cli.Fprintf(w, "\nFault %d: %s\n", i+1, cli.Quoted(effect.Title()))
		cli.Table(w, append([][]string{header}, effect.Rows()...))
	}
}

func printGuarantees(w io.Writer, result *chaos.Result) {
	rows := [][]string{{"GUARANTEE", "RESULT", "OBSERVATIONS", ""}}
	for _, v := range result.Verdicts {
		if result.Outcome.Shows(verdict.Result(v.Result)) {
			rows = append(rows, []string{strconv.Itoa(v.Guarantee), string(v.Result), strconv.Itoa(v.Checked), v.Title})
		}
	}
	printTableUnlessEmpty(w, rows)
}

func printTableUnlessEmpty(w io.Writer, rows [][]string) {
	if len(rows) > 1 {
		cli.Fprintln(w)
		cli.Table(w, rows)
	}
}
