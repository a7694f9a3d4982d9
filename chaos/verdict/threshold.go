package verdict

import (
	"slices"

	"github.com/posternhq/postern/chaos/measure"
)

// Threshold is the result of a limit on one of a run's figures. It is a probe that needs no step, so its Run is nil.
type Threshold struct {
	Probe
	// JudgesOwnFailures is true if the figure covers the failed requests of the user's client.
	JudgesOwnFailures bool
}

// ThresholdJudge compares the figures of a finished run with their limits.
type ThresholdJudge func(probes []Probe, summary measure.Summary) []Threshold

const thresholdKind = "threshold"

// withThresholds adds a finding for each threshold. These findings replace the one that calls the run measured but not judged.
func withThresholds(findings []Finding, thresholds []Threshold) []Finding {
	if len(thresholds) == 0 {
		return findings
	}
	findings = slices.DeleteFunc(findings, func(f Finding) bool { return f.Kind == "run" && f.Result == Held })
	at := 0
	if len(findings) > 0 && findings[0].Kind == "hypothesis" {
		at = 1
	}
	for i, t := range thresholds {
		findings = slices.Insert(findings, at+i, Finding{Kind: thresholdKind, Name: t.Name, Result: t.Result, Why: t.Observed})
	}
	return findings
}

func judgesOwnFailures(thresholds []Threshold) bool {
	return slices.ContainsFunc(thresholds, func(t Threshold) bool { return t.JudgesOwnFailures })
}
