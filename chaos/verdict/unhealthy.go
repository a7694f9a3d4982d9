package verdict

import (
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/runner"
)

// blamesUnhealthyCluster reports whether a probe's deviation may be due to trouble that began before the faults.
func blamesUnhealthyCluster(j *runner.Journal, probe *runner.Run, guarantees []check.Verdict) bool {
	if probe == nil || probe.PosternProvider() == nil {
		return false
	}
	p := probe.PosternProvider()
	if p.Guarantee > 0 {
		return verdictOf(p.Guarantee, guarantees).Result != check.Violated
	}
	// An experiment without faults asks how healthy the cluster is.
	_, hasFault := j.FirstDisruption()
	return hasFault && p.IsMeasurement()
}

// discountUnhealthyRun makes a run inconclusive whose cluster was in trouble before the first fault. Failures that do not rest
// on the run's figures remain failures.
func discountUnhealthyRun(j *runner.Journal, all []Finding, guarantees []check.Verdict, title, trouble string) []Finding {
	for i, f := range all {
		if f.Result == Deviated && blamesUnhealthyCluster(j, f.source, guarantees) {
			all[i].Result = NotChecked
			all[i].source = nil
		}
	}
	why := trouble + " before any fault, so its figures cannot be trusted; " +
		"stop other programs or lower --rate, and check a running cluster with postern doctor"
	return append(all, Finding{Kind: "run", Name: title, Result: NotChecked, Why: why})
}
