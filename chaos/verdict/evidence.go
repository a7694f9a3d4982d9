package verdict

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// evidenceOf states what a run must observe, and fills that in from the run's findings.
func evidenceOf(e *experiment.Experiment, j *runner.Journal, findings []Finding, judged trafficVerdict, cfg Config) evidence.Result {
	var result evidence.Result
	completed := result.Require("The run completes, every step succeeds, and no process or program exits unexpectedly").Routine()
	if !cfg.Running {
		completed.Observe("")
	}
	var guarantees *evidence.Requirement
	var traffic *evidence.Requirement
	if judged.covered {
		traffic = result.Require(trafficRequirement)
		traffic.Observe("The edges reported %s of your clients.", wording.Counted(cfg.Traffic.Requests, "request"))
	}
	exposed := &evidence.Requirement{Text: faultExposureRequirementText(j, findings)}
	var unexercised []string
	for _, f := range findings {
		if f.Result == Held {
			exposed.Observe("")
		}
		switch {
		case f.Result == NotExercised && f.Kind == "guarantee":
			unexercised = append(unexercised, strconv.Itoa(f.Guarantee))
		case f.Result == NotExercised:
			result.Exclude("%s.", f)
		case f.Kind == "hypothesis":
			addEvidence(result.Require("The hypothesis %q holds", f.Name).Routine(), f)
		case f.Kind == thresholdKind:
			addEvidence(result.Require("The threshold %q is met", f.Name).Routine(), f)
		case f.Kind == "guarantee":
			if guarantees == nil {
				guarantees = result.Require("The guarantees that the faults exercise hold").Routine()
			}
			addEvidence(guarantees, f)
		case f.Kind == "traffic":
			if traffic == nil {
				traffic = result.Require(trafficRequirement)
			}
			addEvidence(traffic, f)
		case f.Result == NotTested, f.Result == Held:
			addEvidence(exposed, f)
		default:
			addEvidence(completed, f)
		}
	}
	switch {
	case cfg.IsControl && exposed.Detail == "":
		result.Exclude("The faults have the strength zero, so the run is only a control for the other runs of its series.")
	case exposed.Status == evidence.Missing && exposed.Detail == "" && hasAction(e) && slices.ContainsFunc(findings, Finding.PreventsPass):
		// No check has held because one has failed, and another requirement reports that.
	case hasAction(e) || exposed.Detail != "":
		result.Requirements = append(result.Requirements, exposed)
	default:
		result.Exclude("The method has no action, so the run says nothing about faults.")
	}
	noteProbeCoverageLimits(&result, e, j, findings)
	if len(unexercised) > 0 {
		result.AddLimit("No fault exercised these guarantees: %s.", strings.Join(unexercised, ", "))
	}
	for _, limit := range judged.limits {
		result.Exclude("%s", limit)
	}
	if cfg.Program != nil {
		cfg.Program.addEvidence(&result, e, j, cfg)
	} else if e.Client == nil {
		noteTrafficCoverageLimits(&result, e, j, cfg.Traffic)
		addTrafficDoubts(&result, j, cfg)
	}
	if cfg.Simulated {
		addSimulationDoubts(&result, j)
	}
	if cfg.AddEvidence != nil {
		cfg.AddEvidence(&result)
	}
	return result
}

const trafficRequirement = "The `errors` and `latency` probes see your requests throughout the faults"

// addEvidence enters a finding as evidence for a requirement.
func addEvidence(requirement *evidence.Requirement, f Finding) {
	switch detail := fmt.Sprintf("%s.", f); f.Result.Status() {
	case evidence.Observed:
		requirement.Observe("")
	case evidence.Failed:
		requirement.Fail("%s", detail)
	case evidence.Missing:
		requirement.Miss("%s", detail)
	}
}

// hasAction reports whether the method has an action, even a dry one or one that only ends a fault.
func hasAction(e *experiment.Experiment) bool {
	return slices.ContainsFunc(e.Method, func(a *experiment.Activity) bool { return a.Action })
}
