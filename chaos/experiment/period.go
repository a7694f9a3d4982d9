package experiment

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

// Period is a part of a run, relative to a fault.
type Period string

// These are the periods of a fault.
const (
	PeriodBefore Period = "before"
	PeriodDuring Period = "during"
	PeriodAfter  Period = "after"
)

// Periods lists the periods in the order of time.
var Periods = []Period{PeriodBefore, PeriodDuring, PeriodAfter}

// IsFault reports whether the activity makes Postern disrupt something, so that the activity has periods.
func (a *Activity) IsFault() bool { return a.Provider.Postern != nil && a.MayDisrupt() }

// parsePeriod reads a period, which the name of a step may follow, as in "during kill the leader".
func (p *parser) parsePeriod(v *document.Value, into *Postern) {
	period, step, _ := strings.Cut(strings.TrimSpace(v.Text), " ")
	into.Period = Period(strings.ToLower(period))
	into.Step = strings.TrimSpace(step)
	if !slices.Contains(Periods, into.Period) {
		p.errorf(v, "period %q: must be before, during or after, optionally followed by the name of a fault's step", v.Text)
	}
}

// checkPeriods reports the probes whose period does not exist.
func (p *parser) checkPeriods(e *Experiment) {
	for _, a := range e.Activities() {
		probe := a.Provider.Postern
		if probe == nil {
			continue
		}
		earlier := e.Method
		if i := slices.Index(e.Method, a); i >= 0 {
			earlier = e.Method[:i]
		}
		if problem := probe.periodProblem(earlier); problem != "" {
			p.errorf(a.At, "%s", problem)
		} else if probe.CallRecovery && a.Tolerance != nil {
			p.checkRecoveryTolerance(a.At.Get("tolerance"))
		}
	}
}

// periodProblem returns an error message if the probe names a period that the earlier steps have not created, such as "during"
// without a fault. Otherwise it returns "".
func (p *Postern) periodProblem(earlier []*Activity) string {
	hasFault := slices.ContainsFunc(earlier, func(step *Activity) bool {
		return step.IsFault() && (p.Step == "" || p.Step == step.Name)
	})
	switch {
	case p.Period == "" && !p.CallRecovery:
	case p.Calls == "" && p.Staleness == nil:
		return "only the probes errors, latency, staleness and recovery of requests can have a period"
	case p.CallRecovery && p.Period == PeriodBefore:
		return "the period of a recovery must be during, to count from the fault's start, or after, to count from its end"
	case !hasFault && p.Step != "":
		return fmt.Sprintf("the period names %q, but no earlier step of that name has a fault of type postern", p.Step)
	case !hasFault:
		return "this probe measures the effect of a fault, so it must follow a step that has a fault of type postern"
	}
	return ""
}
