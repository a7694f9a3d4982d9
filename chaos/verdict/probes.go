package verdict

import (
	"fmt"
	"slices"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/display/wording"
)

// These results occur only in a Probe, and do not change the exit code.
const (
	// HeldOnlyOverall means that a probe has met its tolerance over the whole run, but has missed it during a fault.
	HeldOnlyOverall Result = "held only overall"
	// Measured is the result of a probe without a tolerance.
	Measured Result = "measured"
)

// Probe is the result of one probe. For a probe that ran repeatedly, it is the first deviation, or else the highest of the
// user's measurements since the first step, or else the last result.
type Probe struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	// Observed describes the probe's value and its tolerance.
	Observed string `json:"observed"`
	// Value is the result of a measurement, in milliseconds or percent, or in the unit of the user's program.
	Value *float64    `json:"value,omitempty"`
	Run   *runner.Run `json:"-"`
}

// decisiveRuns returns one run of each probe of the hypothesis, and then the probes among the steps.
func decisiveRuns(j *runner.Journal) (runs []*runner.Run) {
	states := j.SteadyStates
	checks := slices.Concat([]*runner.HypothesisCheck{states.Before}, checksUnderFaults(j), []*runner.HypothesisCheck{states.Recovered})
	for _, state := range checks {
		if state == nil {
			continue
		}
		for i, r := range state.Probes {
			switch {
			case i == len(runs):
				runs = append(runs, r)
			case hasDeviated(runs[i]):
			case hasDeviated(r), !measuredMore(runs[i], r), states.Before != nil && slices.Contains(states.Before.Probes, runs[i]):
				runs[i] = r
			}
		}
	}
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		if isProbe(r) && (r.Tolerance() != nil || r.PosternProvider() != nil || r.Measurement != nil) {
			runs = append(runs, r)
		}
	}
	return runs
}

func hasDeviated(r *runner.Run) bool { return r.ToleranceMet != nil && !*r.ToleranceMet }

func measuredMore(a, b *runner.Run) bool {
	return a.Measurement != nil && b.Measurement != nil && a.Measurement.Value > b.Measurement.Value
}

func missedDuringFault(r *runner.Run) bool { return r.MissedDuring != nil }

// addProbes lists the probes, and adds a sentence for each probe whose pass hides the effect of a fault.
func (o *Outcome) addProbes(j *runner.Journal, guarantees []check.Verdict, traffic trafficVerdict) {
	for _, r := range decisiveRuns(j) {
		probe := probeOf(r, guarantees)
		if len(traffic.findings) > 0 && probe.Result == Held && slices.Contains(trafficProbes(j), r) {
			// The edges may have missed errors or delays.
			probe.Result = NotChecked
		}
		o.Probes = append(o.Probes, probe)
		if probe.Result == HeldOnlyOverall {
			o.Sentence += fmt.Sprintf(" The probe %q missed its tolerance during the step %q, with %s; to fail such a run, add period: during.",
				probe.Name, r.MissedDuring.Step, formatMeasurement(r.PosternProvider(), r.MissedDuring.Value))
		}
	}
}

func probeOf(r *runner.Run, guarantees []check.Verdict) Probe {
	probe := Probe{Name: r.Name(), Result: Held, Observed: DescribeObserved(r), Run: r}
	p := r.PosternProvider()
	if value, isNumber := r.Output.(float64); isNumber && p != nil {
		probe.Value = &value
	}
	if r.Measurement != nil {
		probe.Value = &r.Measurement.Value
	}
	switch {
	case p != nil && p.Guarantee > 0 && !r.IsDry() && len(guarantees) > 0:
		v := verdictOf(p.Guarantee, guarantees)
		probe.Result = Result(v.Result)
		probe.Observed = fmt.Sprintf("%s (%s)", v.Title, wording.Counted(v.Checked, "observation"))
	case hasDeviated(r):
		probe.Result = Deviated
	case r.FailedToRun() || r.IsPostponed() || r.IsDry():
		probe.Result = NotChecked
	case r.Measurement != nil && r.ToleranceMet == nil:
		probe.Result = Measured
		probe.Observed = quoteValue(r.Measurement.Value)
	case r.Measurement != nil && !r.Measurement.IsIncidental:
		probe.Observed = quoteValue(r.Measurement.Value) + "; the tolerance is " + DescribeExpected(r)
	case r.ToleranceMet == nil:
		probe.Result = Measured
	case p == nil:
		// The output of a program or a server may be a secret, and the description is printed to CI logs.
		output, _ := r.Output.(map[string]any)
		probe.Observed = fmt.Sprint("status ", output["status"])
		if _, isProcess := output["stdout"]; isProcess {
			probe.Observed = fmt.Sprint("exit code ", output["status"])
		}
	case p.IsMeasurement():
		probe.Observed += "; the tolerance is " + DescribeExpected(r)
		if missedDuringFault(r) {
			probe.Result = HeldOnlyOverall
		}
	}
	return probe
}
