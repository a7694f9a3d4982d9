package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// Program describes the experiment's client. That program reports every request itself, so none of them can be unseen.
type Program struct {
	// Exit is nil unless the program has ended by itself.
	Exit *userprogram.Exit
	// Unreported is the result of userprogram.Recording.Unreported.
	Unreported string
	// AtEdges is what the edges have seen meanwhile.
	AtEdges *usertraffic.Coverage
	// MissedSteps is the result of measure.Summary.MissedSteps.
	MissedSteps []string
}

// judge is like judgeTraffic.
func (p *Program) judge(e *experiment.Experiment, j *runner.Journal) (judged trafficVerdict) {
	t := trafficAnalysis{journal: j, faults: faultsOf(j)}
	for _, probe := range lastTrafficProbes(j) {
		if why := t.whyProbeEarly(probe); why != "" && *probe.ToleranceMet {
			judged.findings = []Finding{{Kind: "traffic", Name: probe.Name(), Result: NotChecked, Why: why}}
		}
	}
	for _, name := range p.MissedSteps {
		judged.findings = append(judged.findings, Finding{Kind: "step", Name: name, Result: NotTested,
			Why: "your program's connections led only to other edges; to make the fault certain, apply it to all edges, or use --edges 1"})
	}
	for _, f := range t.faults {
		// The built-in load calls APIs too, so the fault's hits prove nothing about the program.
		if provider := f.step.PosternProvider(); provider != nil && provider.Fault.Kind == fault.API && p.AtEdges.Requests == 0 {
			judged.findings = append(judged.findings, Finding{Kind: "step", Name: f.step.Name(), Result: NotTested,
				Why: "no request of your program reached an API; pass it {{url}}, and check that it calls that URL"})
		}
	}
	if p.Exit == nil {
		return judged
	}
	exit := Finding{Kind: "program", Name: e.Client.Command[0], Result: Failed}
	exit.Why = fmt.Sprintf("after %.1f s, %v", p.Exit.At.Sub(time.Time(j.Start)).Seconds(), p.Exit.Err)
	if !p.Exit.IsCrash() {
		exit.Result = NotTested
		exit.Why += "; keep it running until it is stopped"
	}
	outlastsProgram := func(f faultStep) bool { return !f.known || f.period.To.After(p.Exit.At) }
	if p.Exit.IsCrash() || slices.ContainsFunc(t.faults, outlastsProgram) {
		judged.findings = append(judged.findings, exit)
	}
	return judged
}

// addEvidence says where the edges contradict the program's results. A question makes no claim that could be doubted.
func (p *Program) addEvidence(result *evidence.Result, e *experiment.Experiment, j *runner.Journal, cfg Config) {
	reported := cfg.Traffic
	isOfAWSCalls := func(f faultStep) bool {
		provider := f.step.PosternProvider()
		return provider != nil && provider.Fault.Kind == fault.Calls
	}
	if p.AtEdges.Requests == 0 && !slices.ContainsFunc(faultsOf(j), isOfAWSCalls) {
		result.Exclude("No request of your program reached an API at an edge.")
	}
	if p.AtEdges.Errors > 0 && reported.Errors == 0 {
		result.Exclude("Your program reported no failure, but the edges returned %s. "+
			"It has retried, or ignores errors, as curl does without -f.",
			wording.Counted(p.AtEdges.Errors, "error"))
	}
	if p.Unreported != "" {
		const text = "Your program paused its results, and wrote %.100q to standard error, where no request is counted. " +
			"Print failures to standard output. If it was retrying, state the request's whole duration, as in ok 5.2s."
		if e.IsQuestion {
			result.Exclude(text, p.Unreported)
		} else {
			result.AddDoubt("failed-requests", text, p.Unreported)
		}
	}
	if e.IsQuestion && len(cfg.Thresholds) == 0 || len(j.Run) == 0 {
		return
	}
	if !judgesOwnFailures(cfg.Thresholds) {
		addFailureDoubt(result, j, reported)
	}
	addCacheDoubts(result, faultsOf(j), p.AtEdges.Caches, judgedPeriod(j).To)
}
