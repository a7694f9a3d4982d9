package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
)

// Brief is the minimum time for which a fault must last so that the cluster is certain to notice it.
const Brief = time.Second

// disruption is a step of the method that has injected a fault, or has killed, paused or restarted a process.
type disruption struct {
	*runner.Run
	runner.Impact
}

// disruptions returns the steps of a finished run's method that disrupted the cluster or a program.
func disruptions(j *runner.Journal) (all []disruption) {
	for _, r := range j.Run {
		if impact, ok := j.ImpactOf(r); ok {
			all = append(all, disruption{r, impact})
		}
	}
	return all
}

// whyIneffective returns why the disruption has tested nothing, or an empty string if it was a real test.
func (d disruption) whyIneffective(j *runner.Journal) string {
	const advice = "a fault must last for at least a second"
	p := d.PosternProvider()
	switch {
	case d.Impact.Duration() >= Brief, d.KilledProcess(), p.EndsWithStep():
	case p.Fault.ActsOnRequests() && d.Hits > 0 && slices.ContainsFunc(userCheckRuns(j), d.observedBy):
	case p.For > 0 && p.For < Brief:
		return fmt.Sprintf("it asks for only %v, but %s", p.For, advice)
	default:
		return fmt.Sprintf("it lasted %.1f s, but %s; add pauses: {after: 5}", d.Impact.Duration().Seconds(), advice)
	}
	// A program with a connection pool may need no DNS. addPoolDoubt reports that case as a doubt, which the user can accept.
	mayMiss := d.Injection != nil && (d.Injection.JudgedByRecovery || j.HasPersistentClient && d.Injection.Fault.IsOfLookups())
	if d.Hits == 0 && !mayMiss {
		return fmt.Sprintf("the fault %q hit nothing: %s", p.Fault, p.Fault.WhyNoHits())
	}
	return ""
}

// observedBy reports whether a probe or a step ran during the disruption. A probe that began earlier counts
// only if it ran on for a while, because it may have had its result before the fault took effect.
func (d disruption) observedBy(r *runner.Run) bool {
	start, end := time.Time(r.Start), time.Time(r.End)
	if start.After(d.From) {
		return start.Before(d.To)
	}
	return d.lastedUntil(end)
}

// lastedUntil reports whether something that began before the disruption, and ended at the given time, was
// exposed to the disruption for a second or until its end.
func (d disruption) lastedUntil(end time.Time) bool {
	return !end.Before(d.To) || end.Sub(d.From) >= Brief
}

// userCheckRuns returns the runs of the user's own checks during and right after the method. These are the
// programs and HTTP requests whose results are compared with a tolerance.
func userCheckRuns(j *runner.Journal) []*runner.Run {
	all := slices.Clone(j.Run)
	for _, s := range checksUnderFaults(j) {
		all = append(all, s.Probes...)
	}
	return slices.DeleteFunc(all, func(r *runner.Run) bool { return r.ToleranceMet == nil || r.PosternProvider() != nil })
}

// checksUnderFaults returns the checks of the hypothesis that may have run while a fault was in force.
func checksUnderFaults(j *runner.Journal) []*runner.HypothesisCheck {
	if j.SteadyStates.After == nil {
		return j.SteadyStates.During
	}
	return append(slices.Clone(j.SteadyStates.During), j.SteadyStates.After)
}

// whyProgramMissedFault returns why one of the experiment's programs did not experience the disruption, or an empty
// string if all programs did. A program that a step has killed is absent on purpose.
func (d disruption) whyProgramMissedFault(j *runner.Journal) string {
	for _, program := range j.Programs {
		if !program.IsCleanProgramExit() || d.lastedUntil(time.Time(program.End)) {
			continue
		}
		startedAgain := func(other *runner.Run) bool {
			start := time.Time(other.Start)
			return other.Name() == program.Name() && start.After(time.Time(program.Start)) && !start.After(d.To)
		}
		if !slices.ContainsFunc(j.Programs, startedAgain) {
			return fmt.Sprintf(
				"the program %q exited after %.1f s, before the step %q had its effect; keep it running until the experiment ends",
				program.Name(), program.Duration, d.Name())
		}
	}
	return ""
}

// earlyBackgroundFindings returns a finding for each program or HTTP request that was meant to run in the background
// of the faults, but ended before the first fault began.
func earlyBackgroundFindings(j *runner.Journal) (findings []Finding) {
	all := disruptions(j)
	for _, r := range j.Run {
		if len(all) == 0 || !r.RanInBackground() || r.PosternProvider() != nil || r.IsDry() || r.FailedToRun() {
			continue
		}
		if !slices.ContainsFunc(all, func(d disruption) bool { return d.From.Before(time.Time(r.End)) }) {
			why := fmt.Sprintf("it finished after %.1f s, before the first fault began; let it run longer, or start it later", r.Duration)
			findings = append(findings, Finding{Kind: "step", Name: r.Name(), Result: NotTested, Why: why})
		}
	}
	return findings
}

// probeThatMissedFault returns the name of a probe of the hypothesis that never ran during the disruption, or an empty
// string if there is none. Probes of the provider "postern" are exempt, because they evaluate everything that
// the load has recorded so far.
func (d disruption) probeThatMissedFault(j *runner.Journal) string {
	checks := checksUnderFaults(j)
	if len(checks) == 0 || d.PosternProvider().Operation == "restart" && d.PosternProvider().Program != "" {
		// A program is started again so quickly that no probe can run in between.
		return ""
	}
	for i, probe := range checks[0].Probes {
		observes := func(s *runner.HypothesisCheck) bool { return i < len(s.Probes) && d.observedBy(s.Probes[i]) }
		if probe.PosternProvider() == nil && !slices.ContainsFunc(checks, observes) {
			return probe.Name()
		}
	}
	return ""
}

// probeThatRanTooSoon returns the name of a probe of the hypothesis that measures the load, and that last ran less
// than a second after the disruption had killed a process. The load has then sent too few requests to show
// the effect. probeThatRanTooSoon returns an empty string if there is no such probe.
func (d disruption) probeThatRanTooSoon(j *runner.Journal) string {
	checks := checksUnderFaults(j)
	if len(checks) == 0 || !d.KilledProcess() {
		return ""
	}
	for _, probe := range checks[len(checks)-1].Probes {
		if measuresLoad(probe) && measuredUntil(probe).Sub(d.From) < Brief && !probe.IsPostponed() {
			return probe.Name()
		}
	}
	return ""
}

// earlyMeasurementFindings returns a finding if the last step that measures the load ran in the first second of a fault.
func earlyMeasurementFindings(j *runner.Journal) []Finding {
	for _, r := range slices.Backward(j.Run) {
		if !measuresLoad(r) || r.ToleranceMet == nil {
			continue
		}
		for _, d := range disruptions(j) {
			since := measuredUntil(r).Sub(d.From)
			if *r.ToleranceMet && since >= 0 && since < Brief && !d.PosternProvider().EndsWithStep() {
				why := fmt.Sprintf("it measured the load right after the step %q; add pauses: {before: 5}", d.Name())
				return []Finding{{Kind: "step", Name: r.Name(), Result: NotTested, Why: why}}
			}
		}
		break
	}
	return nil
}

// measuredUntil returns the time up to which a probe has seen the load. A probe with a period first waits for that period.
func measuredUntil(probe *runner.Run) time.Time {
	if probe.MeasuredStep != "" {
		return time.Time(probe.End)
	}
	return time.Time(probe.Start)
}

// measuresLoad reports whether a probe returns a number about the requests of the load, such as a latency.
func measuresLoad(probe *runner.Run) bool {
	p := probe.PosternProvider()
	return p != nil && p.Guarantee == 0 && p.Operation == "" && p.Fault.Kind == "" && !p.Recovery && p.Association == ""
}

// judgeFaultExposure judges whether the method has put a hypothesis to the test, given that all its checks succeeded.
// The result is Held, NotExercised or NotTested.
func judgeFaultExposure(e *experiment.Experiment, j *runner.Journal) (result Result, why string) {
	all := disruptions(j)
	watched := e.Runtime.Hypothesis == experiment.Continuously || e.Runtime.Hypothesis == experiment.During
	for _, d := range all {
		if d.whyIneffective(j) != "" {
			// The step has its own finding, which gives the reason and sets the exit code.
			return NotExercised, fmt.Sprintf("the step %q broke nothing", d.Name())
		}
		if d.whyProgramMissedFault(j) != "" {
			return NotExercised, "a program exited too early"
		}
		if probe := d.probeThatMissedFault(j); probe != "" && watched {
			return NotTested, fmt.Sprintf(
				"the probe %q never ran in the %.1f s that the step %q was in effect; "+
					"set frequency, the number of seconds between checks, to less than that",
				probe, d.Impact.Duration().Seconds(), d.Name())
		}
		if probe := d.probeThatRanTooSoon(j); probe != "" {
			return NotTested, fmt.Sprintf("the probe %q measured the load right after the step %q; add pauses: {after: 5}", probe, d.Name())
		}
	}
	if len(earlyBackgroundFindings(j)) > 0 {
		return NotExercised, "a background step finished too early"
	}
	if hasAction(e) && !slices.ContainsFunc(e.Hypothesis.Probes, func(a *experiment.Activity) bool { return !a.Dry }) {
		return NotTested, "its probes are all dry"
	}
	// An association is a change, so such a probe tests something without any fault.
	if len(all) > 0 || !asksForFault(e) && slices.ContainsFunc(e.Hypothesis.Probes, makesAssociation) {
		return Held, ""
	}
	if asksForFault(e) {
		return NotExercised, "nothing was broken"
	}
	return judgeActionExposure(e, j)
}

func makesAssociation(a *experiment.Activity) bool {
	return !a.Dry && a.Provider.Postern != nil && a.Provider.Postern.Association != ""
}

// judgeActionExposure is like judgeFaultExposure, for an experiment that has no faults of the provider "postern" in its
// method. Postern cannot tell what a program or an HTTP request does, so any action may be the fault.
func judgeActionExposure(e *experiment.Experiment, j *runner.Journal) (result Result, why string) {
	if first, broke := firstDisruption(e, j); broke {
		if why := first.whyProgramMissedFault(j); why != "" {
			return NotTested, why
		}
		return Held, ""
	}
	for _, r := range j.Rollbacks {
		if impact, ok := j.ImpactOf(r); ok && len(e.Method) > 0 && (disruption{r, impact}).whyIneffective(j) != "" {
			return NotTested, fmt.Sprintf("the step %q broke nothing; move it from the rollbacks to the method", r.Name())
		}
	}
	if !slices.ContainsFunc(e.Method, disrupts) && j.SteadyStates.Recovered != nil &&
		slices.ContainsFunc(j.Rollbacks, (*runner.Run).WasDisruptive) {
		return Held, ""
	}
	return NotExercised, "nothing was broken"
}

// disrupts reports whether an activity would disrupt the system if it were not dry.
func disrupts(a *experiment.Activity) bool {
	performed := *a
	performed.Dry = false
	return performed.MayDisrupt()
}

// asksForFault reports whether the method has a step of the provider "postern" that disrupts the system. Dry
// steps count too.
func asksForFault(e *experiment.Experiment) bool {
	return slices.ContainsFunc(e.Method, func(a *experiment.Activity) bool { return a.Provider.Postern != nil && disrupts(a) })
}

// wasCheckedOnlyAtStart reports whether a continuous hypothesis ran once, in a method whose faults Postern cannot see.
func wasCheckedOnlyAtStart(e *experiment.Experiment, j *runner.Journal) bool {
	return len(disruptions(j)) == 0 && e.Runtime.Hypothesis == experiment.Continuously && len(j.SteadyStates.During) == 1
}

// markUntestedRun returns the findings that complete the result of a run in which nothing has gone wrong. If the
// method has an action, then something must have held under a fault, or the run is inconclusive.
func markUntestedRun(e *experiment.Experiment, j *runner.Journal, found []Finding, isAnswered bool) []Finding {
	if !hasAction(e) {
		return found
	}
	if len(found) > 0 && found[0].Kind == "hypothesis" {
		if found[0].Result == NotExercised {
			found[0].Result = NotTested
		}
		return found
	}
	if slices.ContainsFunc(found, func(f Finding) bool { return f.Result == Held }) {
		return found
	}
	run := Finding{Kind: "run", Name: e.Title, Result: NotTested}
	first, broke := firstDisruption(e, j)
	switch {
	case broke && first.PosternProvider() == nil && first.whyProgramMissedFault(j) != "":
		run.Why = first.whyProgramMissedFault(j)
	case broke && len(passedCheckFindings(j, first)) > 0:
		return append(passedCheckFindings(j, first), found...)
	case broke && isAnswered:
		run.Result = Held
	case broke:
		run.Why = whyFaultsUnchecked(j)
	case slices.ContainsFunc(j.Run, (*runner.Run).FailedToRun):
		run.Why = "none of its faults could be injected"
	case e.HasOnlyPlacebos():
		run.Why = "its faults all have the strength zero"
	case slices.ContainsFunc(e.Method, disrupts):
		run.Why = "its faults are all dry"
	default:
		run.Why = "its actions only start or resume processes, so nothing was broken"
	}
	return slices.Insert(found, 0, run)
}

// firstDisruption returns the first fault of the method. If the method asks Postern for no fault, then the first
// action that ran a program or sent a request counts as the fault.
func firstDisruption(e *experiment.Experiment, j *runner.Journal) (first disruption, ok bool) {
	if all := disruptions(j); len(all) > 0 {
		return all[0], true
	}
	i := slices.IndexFunc(j.Run, (*runner.Run).WasDisruptive)
	if i < 0 || asksForFault(e) {
		return disruption{}, false
	}
	began := time.Time(j.Run[i].Start)
	return disruption{j.Run[i], runner.Impact{From: began, To: began}}, true
}

// passedCheckFindings returns findings for the checks of an experiment without a hypothesis: the other steps that met
// their tolerance after the first disruption. The programs count only if the experiment has no other check, because a
// program that stays alive must not stand in for a probe that judged nothing.
func passedCheckFindings(j *runner.Journal, first disruption) (held []Finding) {
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		if r != first.Run && metTolerance(r) && time.Time(r.End).After(first.From) {
			held = append(held, Finding{Kind: "step", Name: r.Name(), Result: Held})
		}
	}
	if len(held) > 0 || lastCheckingProbe(j) != nil {
		return held
	}
	for _, r := range j.Programs {
		held = append(held, Finding{Kind: "program", Name: r.Name(), Result: Held})
	}
	return held
}

// lastCheckingProbe returns the last probe among the steps, or nil if there is none. It skips probes that only fetch a
// value for later steps.
func lastCheckingProbe(j *runner.Journal) *runner.Run {
	for _, r := range slices.Backward(slices.Concat(j.Run, j.Rollbacks)) {
		if isProbe(r) && (r.Tolerance() != nil || !storesSetting(r)) {
			return r
		}
	}
	return nil
}

// whyFaultsUnchecked explains why no step checked the effect of the faults, and how to fix that.
func whyFaultsUnchecked(j *runner.Journal) string {
	const cause = "nothing checked the effect of its faults"
	probe := lastCheckingProbe(j)
	switch {
	case probe == nil:
		return cause + "; add a hypothesis, or a later step with a tolerance"
	case probe.IsDry():
		return fmt.Sprintf("%s, because the probe %q is dry", cause, probe.Name())
	case lacksTolerance(probe):
		return fmt.Sprintf("%s, because the probe %q has no tolerance; add a tolerance to a probe after the fault", cause, probe.Name())
	}
	return fmt.Sprintf("%s, because the probe %q ran before them; move the probe after the fault", cause, probe.Name())
}
