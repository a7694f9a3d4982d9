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

// verdict is the result of checking a measurement against a limit. A greater verdict is a worse one.
type verdict int

const (
	// unchecked means that no limit was given.
	unchecked verdict = iota
	within
	inconclusive
	exceeded
)

func (v verdict) String() string { return [...]string{"", "within", "inconclusive", "exceeded"}[v] }

// MarshalText implements encoding.TextMarshaler.
func (v verdict) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// against checks the whole interval against a limit. Noise widens the interval, so it cannot cause a pass.
func (i interval) against(limit float64) verdict {
	switch {
	case i.High <= limit:
		return within
	case i.Low > limit:
		return exceeded
	}
	return inconclusive
}

// muchBusier limits how much busier the machine may have been during the old runs than during the new runs, in
// percentage points of CPU used by other processes. Other processes also inflate CPU time, through shared
// caches and cores, so busier old runs could hide a slowdown.
const muchBusier = 10

// comparison compares the CPU time of a decision with older runs, with limits, or with both.
type comparison struct {
	Workload   string `json:"workload,omitempty"`
	Processors int    `json:"processors"`
	// Old and Change are nil if there are no older runs.
	Old     *interval `json:"old_cpu_ns,omitempty"`
	New     interval  `json:"cpu_ns"`
	Change  *interval `json:"change_percent,omitempty"`
	Verdict verdict   `json:"verdict,omitempty"`
	// Reason explains a verdict other than within.
	Reason string `json:"reason,omitempty"`
}

// comparisons is the last part of the output of policy bench. Verdict is the worst of all verdicts.
type comparisons struct {
	Comparisons []comparison `json:"comparisons"`
	Verdict     verdict      `json:"verdict,omitempty"`
}

// compare compares the new policy with the old policy, or else each subject with the baseline, which may be
// nil. It also checks the limits.
func (c *benchCmd) compare(subjects []*subject, baseline *savedRuns) (all comparisons) {
	var oldPolicy *subject
	if len(c.Policy) == 2 {
		oldPolicy, subjects = subjects[0], subjects[1:]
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
			result := c.compareSeries(old, now)
			result.Workload = s.facts.Workload
			all.Comparisons = append(all.Comparisons, result)
			all.Verdict = max(all.Verdict, result.Verdict)
		}
	}
	return all
}

// compareSeries compares the runs in now with the limits, and with the runs in old unless old is nil.
func (c *benchCmd) compareSeries(old, now *series) comparison {
	times := now.each(cpuOf)
	result := comparison{Processors: now.processors, New: medianOf(times)}
	if slices.Min(times) <= 0 || old != nil && slices.Min(old.each(cpuOf)) <= 0 {
		result.judge(inconclusive, "a run was too short for the system's CPU clock; raise --duration")
		return result
	}
	if c.MaxTime != nil {
		found := fmt.Sprintf("a decision takes %s to %s ns", short(result.New.Low), short(result.New.High))
		result.check(result.New.against(float64(*c.MaxTime)), found, fmt.Sprint("--max-time ", *c.MaxTime))
	}
	if old == nil {
		return result
	}
	result.Old = new(medianOf(old.each(cpuOf)))
	result.Change = new(changeOf(old.each(cpuOf), times))
	if c.MaxSlowdown == nil {
		return result
	}
	found := fmt.Sprintf("the time changed by %+.1f%% to %+.1f%%", result.Change.Low, result.Change.High)
	result.check(result.Change.against(float64(*c.MaxSlowdown)), found, fmt.Sprintf("--max-slowdown %g%%", *c.MaxSlowdown))
	// Two policies take turns, so other processes affect both alike.
	if busy := median(old.each(elsewhereOf)); c.Baseline != "" && busy > median(now.each(elsewhereOf))+muchBusier {
		result.judge(inconclusive, fmt.Sprintf(
			"other processes used %g%% of the CPU during the baseline, which can hide a slowdown; save it again", busy))
	}
	return result
}

// check records the verdict on a limit. found describes the measurement.
func (c *comparison) check(v verdict, found, limit string) {
	switch v {
	case exceeded:
		c.judge(v, found+", which is above "+limit)
	case inconclusive:
		c.judge(v, found+", which may or may not be above "+limit+"; raise --count and --duration, or use an idle machine")
	default:
		c.judge(v, "")
	}
}

// judge records a verdict, unless the comparison already has one that is at least as bad.
func (c *comparison) judge(v verdict, reason string) {
	if v > c.Verdict {
		c.Verdict = v
		c.Reason = reason
	}
}

// report prints the comparisons, and returns the exit code for their verdict.
func (all comparisons) report(g *cli.Globals) error {
	switch {
	case len(all.Comparisons) == 0:
	case g.Output == "json":
		cli.JSON(g.Stdout, all)
	default:
		all.print(g)
	}
	switch all.Verdict {
	case exceeded:
		return cli.ExitCouldNot
	case inconclusive:
		return cli.ExitUsage
	}
	return nil
}

func (all comparisons) print(g *cli.Globals) {
	rows := [][]string{{"benchmark", "old CPU ns", "CPU ns", "change", "95% interval"}}
	if all.Verdict != unchecked {
		rows[0] = append(rows[0], "limit")
	}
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
		rows = append(rows, []string{c.name(), old, withSpread(c.New), change, ends, c.Verdict.String()})
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, rows)
	for _, c := range all.Comparisons {
		if c.Reason != "" {
			cli.Fprintf(g.Stdout, "%s: %s: %s\n", c.Verdict.String(), c.name(), c.Reason)
		}
	}
}

func (c *comparison) name() string { return cmp.Or(c.Workload, cli.Counted(c.Processors, "processor")) }
