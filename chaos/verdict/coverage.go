package verdict

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/evidence"
)

// checkRuns contains the runs of one check. A step runs once, and a probe of the hypothesis may run many times.
type checkRuns []*runner.Run

// passedChecks returns the probes of the hypothesis and the steps that met their tolerance whenever they ran.
func passedChecks(j *runner.Journal) []checkRuns {
	var checks []checkRuns
	for _, state := range checksUnderFaults(j) {
		for i, probe := range state.Probes {
			if i == len(checks) {
				checks = append(checks, nil)
			}
			checks[i] = append(checks[i], probe)
		}
	}
	if len(checks) == 0 && j.SteadyStates.Recovered != nil {
		for _, probe := range j.SteadyStates.Recovered.Probes {
			checks = append(checks, checkRuns{probe})
		}
	}
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		checks = append(checks, checkRuns{r})
	}
	return slices.DeleteFunc(checks, func(runs checkRuns) bool {
		return slices.ContainsFunc(runs, func(r *runner.Run) bool { return !metTolerance(r) })
	})
}

// metTolerance reports whether an activity examined the system, and its result met a tolerance.
func metTolerance(r *runner.Run) bool {
	return r.ToleranceMet != nil && *r.ToleranceMet && !r.IsDry() && !isFaultOrOperation(r)
}

// isFaultOrOperation reports whether an activity asks Postern for a fault, or for an operation on a process.
func isFaultOrOperation(r *runner.Run) bool {
	p := r.PosternProvider()
	return p != nil && (p.Operation != "" || p.Fault.Kind != "")
}

// isProbe reports whether an activity is declared as a probe.
func isProbe(r *runner.Run) bool {
	activity, _ := r.Activity.(map[string]any)
	return activity["type"] == "probe" && !isFaultOrOperation(r)
}

// covers reports whether a run of the check saw the system during the disruption.
func (runs checkRuns) covers(d disruption) bool {
	// A fault with a duration is recorded as over only after it has been cleared, so a probe that starts in
	// between must not count.
	if duration := d.PosternProvider().For; duration > 0 && d.From.Add(duration).Before(d.To) {
		d.To = d.From.Add(duration)
	}
	return slices.ContainsFunc(runs, func(r *runner.Run) bool {
		if p := r.PosternProvider(); p != nil && p.Association == "" {
			// Probes of the provider "postern" evaluate everything that has been recorded so far, unless they name a period.
			isInPeriod := p.Period == "" || p.Period == experiment.PeriodDuring && (p.Step == "" || p.Step == d.Name())
			return isInPeriod && time.Time(r.End).After(d.From) && !r.IsPostponed()
		}
		return d.observedBy(r)
	})
}

// faultExposureRequirementText returns the text of the requirement that the faults put something to the test. If the requirement
// is observed, the text claims no more than the checks saw.
func faultExposureRequirementText(j *runner.Journal, findings []Finding) string {
	held := func(kind string) bool {
		return slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == kind && f.Result == Held })
	}
	faults := disruptions(j)
	checks := passedChecks(j)
	covered := 0
	for _, d := range faults {
		if slices.ContainsFunc(checks, func(runs checkRuns) bool { return runs.covers(d) }) {
			covered++
		}
	}
	const effect = "The method's faults take effect, and "
	checked := held("hypothesis") || held("step")
	switch {
	case held("program") && len(faults) == 0:
		return "The method's actions run, and none of your programs exits with an error"
	case held("program"):
		return effect + "none of your programs exits with an error"
	case held("run"):
		return effect + "the run measures that effect"
	case checked && len(faults) == 0:
		return "The method's actions run, and a later check holds"
	case slices.ContainsFunc(runsByProbe(j), probeRuns.missedDuringFault):
		return effect + "the checks hold over the whole run"
	case covered > 0 && covered < len(faults):
		return effect + "a check holds under some of them"
	case covered == 0 && checked:
		return effect + "a later check holds"
	case covered == 0 && held("guarantee"):
		return effect + "a guarantee holds under them"
	}
	return effect + "a check holds under them"
}

// noteProbeCoverageLimits lists the probes that judged nothing or missed a fault, and the programs that were the only check.
func noteProbeCoverageLimits(result *evidence.Result, e *experiment.Experiment, j *runner.Journal, findings []Finding) {
	for _, runs := range passedChecks(j) {
		why := runs.describeMissedFaults(e, j)
		switch {
		case why == "" || !isProbe(runs[0]):
		case runs[0].PosternProvider() != nil && runs[0].PosternProvider().Period != "":
			// The probe is meant to cover only its period.
		case slices.Contains(j.Run, runs[0]) || slices.Contains(j.Rollbacks, runs[0]):
			result.Exclude("The probe %q %s.", runs[0].Name(), why)
		default:
			result.Exclude("The probe %q %s. To check during a fault, use the strategy continuously.", runs[0].Name(), why)
		}
	}
	if e.Hypothesis != nil {
		// The journal has no run of a hypothesis's dry probe.
		for _, probe := range e.Hypothesis.Probes {
			if probe.Dry {
				result.Exclude("The probe %q is dry, so it checked nothing.", probe.Name)
			}
		}
	}
	runs := slices.Concat(j.Run, j.Rollbacks)
	for _, state := range checksUnderFaults(j) {
		runs = append(runs, state.Probes...)
	}
	for _, r := range runs {
		switch {
		case isProbe(r) && r.IsDry():
			result.Exclude("The probe %q is dry, so it checked nothing.", r.Name())
		case lacksTolerance(r) && storesSetting(r):
			// The value may be a secret, so the sentence does not quote it.
			result.Exclude("The probe %q has no tolerance, so nothing judged the value that it passed on.", r.Name())
		case lacksTolerance(r):
			result.Exclude("The probe %q has no tolerance, so nothing judged its result: %s.", r.Name(), describeUnjudgedResult(r))
		}
	}
	for _, f := range findings {
		if f.Kind == "program" && f.Result == Held {
			result.Exclude("Only the exit status of the program %q was checked. Failed requests that it ignores go unnoticed.", f.Name)
		}
	}
}

// describeMissedFaults returns the predicate of a sentence that names the faults that the check did not see. It
// returns an empty string if the check saw every fault.
func (runs checkRuns) describeMissedFaults(e *experiment.Experiment, j *runner.Journal) string {
	last := runs[len(runs)-1]
	first, broke := firstDisruption(e, j)
	if broke && time.Time(last.End).Before(first.From) {
		return fmt.Sprintf("ran before the step %q, so it says nothing about the faults", first.Name())
	}
	var missed []string
	for _, d := range disruptions(j) {
		if !runs.covers(d) {
			missed = append(missed, strconv.Quote(d.Name()))
		}
	}
	switch len(missed) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("did not run while the step %s was in effect", missed[0])
	}
	return fmt.Sprintf("did not run while the steps %s were in effect", strings.Join(missed, ", "))
}

// lacksTolerance reports whether an activity is a probe that got a result, but has no tolerance to judge it by.
func lacksTolerance(r *runner.Run) bool {
	return isProbe(r) && r.ToleranceMet == nil && r.Tolerance() == nil && !r.FailedToRun() && !r.IsDry()
}

// storesSetting reports whether a step stores its result in a variable for later steps.
func storesSetting(r *runner.Run) bool {
	activity, _ := r.Activity.(map[string]any)
	return activity["setting"] != nil
}

// hasUnjudgedError reports whether a probe without a tolerance got an exit code other than 0, or an HTTP error status.
func hasUnjudgedError(r *runner.Run) bool {
	output, _ := r.Output.(map[string]any)
	status, _ := output["status"].(int)
	_, isProcess := output["stdout"]
	return lacksTolerance(r) && (isProcess && status != 0 || status >= http.StatusBadRequest)
}

// describeUnjudgedResult describes the result of a probe without a tolerance. It omits the output of a process that
// succeeded, because that output may be a secret, and the description is printed to CI logs.
func describeUnjudgedResult(r *runner.Run) string {
	output, _ := r.Output.(map[string]any)
	if _, isProcess := output["stdout"]; isProcess && !hasUnjudgedError(r) {
		return "exit code 0"
	}
	return DescribeObserved(r)
}
