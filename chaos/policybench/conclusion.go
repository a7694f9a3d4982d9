package policybench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/pattern"
)

// Conclusion returns the last line of a benchmark. A run without a limit has judged nothing, so it ends with what it has
// measured.
func (r Report) Conclusion(summaries []*Summary) string {
	switch {
	case r.Evidence.Status() != evidence.Observed:
		return r.Evidence.Summary()
	case r.Verdict != "":
		return r.describePass(summaries)
	case summaries[0].Policy != "":
		return describePolicies(r.Comparisons, summaries[0], summaries[1:])
	case len(r.Comparisons) > 0:
		return describeBaseline(r.Comparisons)
	case len(summaries) > 1:
		return describeRange(summaries)
	}
	return describeScaling(summaries[0])
}

// describePass names the result that came closest to each limit.
func (r Report) describePass(summaries []*Summary) string {
	nameOf := func(c Comparison) string {
		return cmp.Or(c.Workload, c.Policy, summaries[len(summaries)-1].Policy, "the policy")
	}
	sentences := []string{"Passed."}
	if r.maxTime != nil && len(r.Comparisons) > 0 {
		slowest := slices.MaxFunc(r.Comparisons, func(a, b Comparison) int { return cmp.Compare(a.New.Center, b.New.Center) })
		limit := durationUnit().ReplaceAllString(r.maxTime.String(), " $0")
		sentences = append(sentences,
			fmt.Sprintf("The slowest is %s with %s ns; the limit is %s.", nameOf(slowest), FormatNumber(slowest.New.Center), limit))
	}
	changed := slices.DeleteFunc(slices.Clone(r.Comparisons), func(c Comparison) bool { return c.Change == nil })
	if r.maxSlowdown != nil && len(changed) > 0 {
		worst := slices.MaxFunc(changed, func(a, b Comparison) int { return cmp.Compare(a.Change.Center, b.Change.Center) })
		sentences = append(sentences,
			fmt.Sprintf("The highest change is %+.1f%% for %s; the limit is %g%%.", worst.Change.Center, nameOf(worst), *r.maxSlowdown))
	}
	return strings.Join(sentences, " ")
}

var durationUnit = pattern.Lazy(`[nµm]?s$`)

// describePolicies compares each new policy with the old policy, for the first number of cores.
func describePolicies(comparisons []Comparison, old *Summary, others []*Summary) string {
	var sentences []string
	for i, c := range comparisons {
		// The classes follow the comparison of all requests, and replace it.
		hasClasses := c.Class == "" && i+1 < len(comparisons) && comparisons[i+1].Class != ""
		if c.Processors == comparisons[0].Processors && !hasClasses {
			sentences = append(sentences, describeChange(c, cmp.Or(c.Policy, others[0].Policy), old.Policy))
		}
	}
	return strings.Join(sentences, " ")
}

// HowChangeIsTaken is the explanation that is printed if Comparison.IsUnlikeMedians is true.
const HowChangeIsTaken = "the comparison is the median ratio of every new run to every old run"

// IsUnlikeMedians reports whether Change differs by more than 1% from the ratio of the two medians. That can happen if the runs
// vary widely.
func (c Comparison) IsUnlikeMedians() bool {
	const rounding = 0.01
	return c.Change != nil && math.Abs((1+c.Change.Center/100)*c.Old.Center/c.New.Center-1) > rounding
}

func describeChange(c Comparison, subject, reference string) string {
	if c.Change == nil {
		return fmt.Sprintf("%s takes %s ns per decision, and %s has no usable time.", subject, FormatNumber(c.New.Center), reference)
	}
	if c.Class != "" {
		reference += " for " + string(c.Class) + " requests"
	}
	times := fmt.Sprintf("%s and %s ns per decision", FormatNumber(c.New.Center), FormatNumber(c.Old.Center))
	if c.IsUnlikeMedians() {
		times = "their medians are " + times + ", but " + HowChangeIsTaken
	}
	if c.Change.ContainsZero() {
		return fmt.Sprintf("%s takes as long as %s, within the noise: %s.", subject, reference, times)
	}
	return fmt.Sprintf("%s takes %.2f times as long as %s: %s.", subject, 1+c.Change.Center/100, reference, times)
}

func describeBaseline(comparisons []Comparison) string {
	if len(comparisons) == 1 {
		return describeChange(comparisons[0], "This run", "the baseline")
	}
	var slower []string
	for _, c := range comparisons {
		// Ignore a change below 0.1%. A saved baseline is rounded, so equal times can differ by a few hundredths of a percent.
		if c.Change != nil && c.Change.Low > 0 && c.Change.Center >= 0.1 {
			slower = append(slower, fmt.Sprintf("%s (%+.1f%%)", c.Name(), c.Change.Center))
		}
	}
	if len(slower) == 0 {
		return "No benchmark is measurably slower than the baseline."
	}
	return "These benchmarks are slower than the baseline: " + strings.Join(slower, ", ") + "."
}

func describeRange(summaries []*Summary) string {
	byTime := func(a, b *Summary) int { return cmp.Compare(a.Runs[0].CPU, b.Runs[0].CPU) }
	fastest := slices.MinFunc(summaries, byTime)
	slowest := slices.MaxFunc(summaries, byTime)
	return fmt.Sprintf("A decision takes from %s ns of CPU time for %s to %s ns for %s.",
		FormatNumber(fastest.Runs[0].CPU), fastest.label(), FormatNumber(slowest.Runs[0].CPU), slowest.label())
}

func describeScaling(a *Summary) string {
	first := a.Runs[0]
	last := a.Runs[len(a.Runs)-1]
	apart := ""
	if len(a.Classes) > 1 {
		apart = fmt.Sprintf(": %s if it allows, and %s if it denies", a.CPUOf(Allowed, 0), a.CPUOf(Denied, 0))
	}
	result := fmt.Sprintf("A decision takes %s ns of CPU time%s. The throughput on %s is %s million decisions/s",
		FormatNumber(first.CPU), apart, wording.Counted(last.Processors, "processor"), FormatNumber(last.PerSecond/1e6))
	if len(a.Runs) > 1 {
		result += fmt.Sprintf(", %.2f times that on %d", a.Speedup(last), first.Processors)
	}
	return result + "."
}
