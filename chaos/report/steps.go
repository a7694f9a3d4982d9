package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
)

// activity is an entry in the report: a step that ran, one check of a probe, or a background program of the
// experiment.
type activity struct {
	Number                       int
	Name, When, Took, Why, Class string
	Printed                      string
	span                         span
	// hasOwnRow is true if the activity gets a timeline row of its own, as probes and user programs do. Steps
	// that inject faults appear in the rows for faults instead.
	hasOwnRow bool
}

// probe is a probe of the hypothesis, with its result at each check.
type probe struct {
	Name, Expected string
	Checks         []*activity
}

// maxSteps limits the number of steps on the page, and maxOutputRunes limits the output shown for each step. The
// journal contains everything.
const (
	maxSteps       = 200
	maxOutputRunes = 4000
)

// activitiesOfJournal returns the activities of a run, and the probes of its hypothesis.
func activitiesOfJournal(start time.Time, j *runner.Journal) (all []*activity, hypothesis []*probe) {
	add := func(when string, r *runner.Run) *activity {
		from := time.Time(r.Start).Sub(start)
		took := time.Duration(r.Duration * float64(time.Second))
		a := &activity{Name: r.Name(), When: when, Took: took.Round(time.Millisecond).String(),
			Class: "well", Why: verdict.DescribeObserved(r), Printed: formatOutput(r.Output),
			span: span{from: max(from.Microseconds(), 0), to: (from + took).Microseconds()}}
		if r.Status != "succeeded" || r.ToleranceMet != nil && !*r.ToleranceMet {
			a.Class = "none"
		}
		if when == "beside" && a.Class == "well" {
			// The program was stopped because the experiment ended, which needs no explanation.
			a.Why = ""
		}
		if said := strings.Join(strings.Fields(a.Printed), " "); strings.Contains(a.Why, said) {
			a.Printed = ""
		}
		what, _ := r.Activity.(map[string]any)
		provider, _ := what["provider"].(map[string]any)
		a.hasOwnRow = provider != nil && provider["type"] != "postern"
		all = append(all, a)
		return a
	}
	check := func(when string, s *runner.HypothesisCheck) {
		if s == nil {
			return
		}
		for _, r := range s.Probes {
			a := add(when, r)
			a.hasOwnRow = true
			at := slices.IndexFunc(hypothesis, func(p *probe) bool { return p.Name == a.Name })
			if at < 0 {
				at = len(hypothesis)
				hypothesis = append(hypothesis, &probe{Name: a.Name, Expected: verdict.DescribeExpected(r)})
			}
			hypothesis[at].Checks = append(hypothesis[at].Checks, a)
		}
	}
	check("before", j.SteadyStates.Before)
	for _, s := range j.SteadyStates.During {
		check("during", s)
	}
	check("after", j.SteadyStates.After)
	check("recovered", j.SteadyStates.Recovered)
	for i, runs := range [][]*runner.Run{j.Run, j.Rollbacks, j.Programs} {
		for _, r := range runs {
			add([]string{"method", "rollback", "beside"}[i], r)
		}
	}
	slices.SortStableFunc(all, func(a, b *activity) int {
		return cmp.Or(cmp.Compare(a.span.from, b.span.from), cmp.Compare(a.Name, b.Name))
	})
	for i, a := range all {
		a.Number = i + 1
	}
	return all, hypothesis
}

// ShownChecks selects which checks of the probe the report shows. These are the checks before and after the
// experiment's steps, plus one check from during the steps: the first failed check, or the last check if
// none failed.
func (p *probe) ShownChecks() (few []*activity) {
	var during *activity
	for _, a := range p.Checks {
		if a.When != "during" {
			if during != nil && a.When != "before" {
				few, during = append(few, during), nil
			}
			few = append(few, a)
		} else if during == nil || during.Class == "well" {
			during = a
		}
	}
	if during != nil {
		few = append(few, during)
	}
	return few
}

// formatOutput returns the output of a program or the response of a server.
func formatOutput(v any) string {
	result, _ := v.(map[string]any)
	var text strings.Builder
	for _, part := range []string{"stdout", "stderr", "body"} {
		if said, _ := result[part].(string); strings.TrimSpace(said) != "" {
			text.WriteString(strings.TrimRight(said, "\n") + "\n")
		}
	}
	if runes := []rune(text.String()); len(runes) > maxOutputRunes {
		return fmt.Sprintf("… %d more characters are in journal.json\n%s",
			len(runes)-maxOutputRunes, string(runes[len(runes)-maxOutputRunes:]))
	}
	return text.String()
}

// activityRows returns the timeline rows of the experiment's own programs and probes.
func activityRows(t *timeline, all []*activity) (rows []row) {
	for _, a := range all {
		if !a.hasOwnRow {
			continue
		}
		at := slices.IndexFunc(rows, func(r row) bool { return r.Label == a.Name })
		if at < 0 {
			at = len(rows)
			rows = append(rows, row{Label: a.Name})
		}
		b := t.newBar(a.span, a.Class, a.Name+": "+a.Why)
		if n := len(rows[at].Bars); n > 0 && rows[at].Bars[n-1].X == b.X {
			continue
		}
		b.To = fmt.Sprintf("#step%d", a.Number)
		rows[at].Bars = append(rows[at].Bars, b)
	}
	return rows
}

// selectShownActivities selects the steps for the page. It drops repeated checks with the same result during the method,
// and prefers failed steps if there are too many.
func selectShownActivities(all []*activity) (kept []*activity, left int) {
	seen := map[string]bool{}
	for _, a := range all {
		if key := a.When + a.Name + a.Class; a.When == "during" && seen[key] {
			continue
		} else {
			seen[key] = true
		}
		kept = append(kept, a)
	}
	if len(kept) > maxSteps {
		// Sort failed steps first. Their CSS class "none" sorts alphabetically before "well", the class of
		// successful steps.
		slices.SortStableFunc(kept, func(a, b *activity) int { return cmp.Compare(a.Class, b.Class) })
		kept = kept[:maxSteps]
		slices.SortStableFunc(kept, func(a, b *activity) int { return cmp.Compare(a.Number, b.Number) })
	}
	return kept, len(all) - len(kept)
}
