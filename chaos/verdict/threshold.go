package verdict

import (
	"slices"

	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/usertraffic"
)

// Threshold is the result of a limit on one of a run's figures. It is a probe that needs no step, so its Run is nil.
type Threshold struct {
	Probe
	// JudgesOwnFailures is true if the figure covers the failed requests of the user's client.
	JudgesOwnFailures bool
	// IsOnlyDuring is true if the figure says nothing about the time after the faults.
	IsOnlyDuring bool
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

// withoutJudgedFailures returns the traffic without the failures that thresholds have judged, by the rules for probes.
func withoutJudgedFailures(seen usertraffic.Coverage, thresholds []Threshold, faults []faultStep) *usertraffic.Coverage {
	for _, t := range thresholds {
		if !t.JudgesOwnFailures {
			continue
		}
		seen.MoreFailures = 0
		seen.Failures = slices.DeleteFunc(slices.Clone(seen.Failures), func(request usertraffic.Period) bool {
			return !t.IsOnlyDuring || slices.ContainsFunc(faults, func(f faultStep) bool { return f.covers(request) })
		})
	}
	return &seen
}
