package policy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/evidence"
)

// percent is the value of a flag, written as 20 or 20%.
type percent float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *percent) UnmarshalText(text []byte) error {
	v, err := strconv.ParseFloat(strings.TrimSuffix(string(text), "%"), 64)
	if err != nil || v < 0 || math.IsNaN(v) || math.IsInf(v, 0) {
		return errors.New("must be a percentage of 0 or more, such as 20")
	}
	*p = percent(v)
	return nil
}

// verdicts contains the word that the table and the JSON member verdict use for the status of a limit.
var verdicts = map[evidence.Status]string{evidence.Observed: "within", evidence.Missing: "inconclusive", evidence.Failed: "exceeded"}

// muchBusier limits how much busier the machine may have been during the old runs than during the new runs, in
// percentage points of CPU used by other processes. Other processes also inflate CPU time, through shared
// caches and cores, so busier old runs could hide a slowdown.
const muchBusier = 10

// comparison compares the CPU time of a decision with older runs, with limits, or with both.
type comparison struct {
	Workload   string `json:"workload,omitempty"`
	Processors int    `json:"processors"`
	// Old and Change are nil if there are no older runs.
	Old    *interval `json:"old_cpu_ns,omitempty"`
	New    interval  `json:"cpu_ns"`
	Change *interval `json:"change_percent,omitempty"`
	// Verdict is empty if no limit was given.
	Verdict string `json:"verdict,omitempty"`
	// Reason explains a verdict other than within.
	Reason string `json:"reason,omitempty"`
}

// comparisons is the last part of the output of policy bench. Verdict is empty if no limit was given.
type comparisons struct {
	Comparisons []comparison    `json:"comparisons"`
	Verdict     string          `json:"verdict,omitempty"`
	Evidence    evidence.Result `json:"evidence"`
}

// compare compares the new policy with the old policy, or else each subject with the baseline, which may be
// nil. It adds its requirements to those in result.
func (c *benchCmd) compare(subjects []*subject, baseline *savedRuns, result evidence.Result) comparisons {
	all := comparisons{Evidence: result}
	measured := all.Evidence.Require("Every run measured the time of a decision").Routine()
	for _, s := range subjects {
		if slices.ContainsFunc(s.series, (*series).unmeasured) {
			measured.Miss("The system's clock is too coarse to time these decisions.")
		} else {
			measured.Observe("")
		}
	}
	var oldPolicy *subject
	if len(c.Policy) == 2 {
		oldPolicy, subjects = subjects[0], subjects[1:]
		const unchanged = "No change of the policy was measured, because --policy names the same file twice."
		switch same := sameFile(c.Policy[0], c.Policy[1]); {
		case same && c.MaxSlowdown != nil:
			all.Evidence.AddDoubt("same-policy", unchanged)
		case same:
			all.Evidence.Exclude(unchanged)
		}
	}
	for _, s := range subjects {
		for i, now := range s.series {
			var old *series
			switch {
			case oldPolicy != nil:
				old = oldPolicy.series[i]
			case baseline != nil:
				old = baseline.series[s.benchmark(decideBenchmark, now.processors)]
			case c.MaxTime == nil:
				continue
			}
			one := comparison{Workload: s.facts.Workload, Processors: now.processors, New: medianOf(now.each(cpuOf))}
			if old != nil && !old.unmeasured() && (baseline == nil || baseline.setup[methodKey] == currentMethod) {
				one.Old = new(medianOf(old.each(cpuOf)))
				one.Change = new(changeOf(old.each(cpuOf), now.each(cpuOf)))
			}
			all.Evidence.Requirements = append(all.Evidence.Requirements, c.checkLimits(&one, old, now)...)
			all.Comparisons = append(all.Comparisons, one)
		}
	}
	if baseline != nil && baseline.setup[methodKey] != currentMethod {
		all.Evidence.Require("The baseline was measured with the same method").
			Miss("The baseline's times are not comparable, because it used another method; save it again with this version.")
	}
	all.Evidence.Accept(c.Accept)
	if c.MaxTime != nil || c.MaxSlowdown != nil {
		all.Evidence.AddLimit("The limits apply to the mean of all requests, so single requests can take much longer.")
		all.Verdict = verdicts[all.Evidence.Status()]
	}
	return all
}

// unmeasured reports whether the clock did not advance during the decisions of some run.
func (s *series) unmeasured() bool { return slices.Min(s.each(cpuOf)) <= 0 }

// checkLimits returns a requirement for each limit, and stores their verdict in the comparison.
func (c *benchCmd) checkLimits(one *comparison, old, now *series) []*evidence.Requirement {
	var limits evidence.Result
	if c.MaxTime != nil {
		r := limits.Require("%s: the mean time of a decision is at most %v", one.name(), *c.MaxTime)
		found := fmt.Sprintf("%s: a decision takes on average %s to %s ns", one.name(), short(one.New.Low), short(one.New.High))
		checkInterval(r, one.New, float64(*c.MaxTime), found, fmt.Sprint("--max-time ", *c.MaxTime))
	}
	if c.MaxSlowdown != nil {
		r := limits.Require("%s: the mean time of a decision grows by at most %g%%", one.name(), *c.MaxSlowdown)
		if one.Change != nil {
			found := fmt.Sprintf("%s: the time changed by %+.1f%% to %+.1f%%", one.name(), one.Change.Low, one.Change.High)
			checkInterval(r, *one.Change, float64(*c.MaxSlowdown), found, fmt.Sprintf("--max-slowdown %g%%", *c.MaxSlowdown))
		}
		// Two policies take turns, so other processes affect both alike.
		if busy := median(old.each(elsewhereOf)); c.Baseline != "" && busy > median(now.each(elsewhereOf))+muchBusier {
			r.Miss("Other processes used %g%% of the CPU during the baseline, which can hide a slowdown; save it again.", busy)
		}
	}
	if len(limits.Requirements) > 0 {
		one.Verdict = verdicts[limits.Status()]
	}
	for _, r := range limits.Requirements {
		if r.Status != evidence.Observed && r.Status == limits.Status() {
			one.Reason = r.Detail
		}
	}
	return limits.Requirements
}

// checkInterval checks a whole interval against a limit. Noise widens the interval, so it cannot cause a pass. found
// describes the measurement, and flag describes the limit.
func checkInterval(r *evidence.Requirement, i interval, limit float64, found, flag string) {
	switch {
	case i.High <= limit:
		r.Observe("%s.", found)
	case i.Low > limit:
		r.Fail("%s, which is above %s.", found, flag)
	default:
		r.Miss("%s, which may or may not be above %s; raise --count and --for, or use an idle machine.", found, flag)
	}
}

// report prints the comparisons and the evidence, and returns the exit code for the evidence.
func (all comparisons) report(g *cli.Globals) error {
	status := all.Evidence.Status()
	switch {
	case g.Output != "json":
		if len(all.Comparisons) > 0 {
			all.print(g)
		}
		cli.Fprintln(g.Stdout)
		cli.PrintEvidence(g.Stdout, all.Evidence)
	case len(all.Comparisons) > 0:
		cli.JSON(g.Stdout, all)
	}
	if status == evidence.Observed {
		return nil
	}
	return cli.ExitCodeOf(all.Evidence)
}

func (all comparisons) print(g *cli.Globals) {
	rows := [][]string{{"benchmark", "old CPU ns", "CPU ns", "change", "95% interval", "limit"}}
	withSpread := func(i interval) string { return fmt.Sprintf("%s ±%.1f%%", short(i.Center), i.spread()) }
	for _, c := range all.Comparisons {
		old := "-"
		change := "-"
		ends := "-"
		if c.Change != nil {
			old = withSpread(*c.Old)
			change = fmt.Sprintf("%+.1f%%", c.Change.Center)
			if c.Change.Low <= 0 && c.Change.High >= 0 {
				change += " (noise)"
			}
			ends = fmt.Sprintf("%+.1f%% to %+.1f%%", c.Change.Low, c.Change.High)
		}
		rows = append(rows, []string{c.name(), old, withSpread(c.New), change, ends, c.Verdict})
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, withoutEmptyColumns(rows))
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

func (c *comparison) name() string { return cmp.Or(c.Workload, cli.Counted(c.Processors, "processor")) }
