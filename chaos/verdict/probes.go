package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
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

// Probe is the result of one probe. For a probe that ran repeatedly, it is the first deviation, or else the worst of the
// user's measurements since the first step, or else the last result.
type Probe struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	// Observed describes the probe's value and its tolerance.
	Observed string `json:"observed"`
	// Value is the result of a measurement, in milliseconds or percent, or in the unit of the user's program.
	Value *float64 `json:"value,omitempty"`
	// Spread is set if a measurement of the user has varied. MayFallBeWorse is false only if its tolerance says that lower is
	// better, and its readings agree.
	Spread         *measure.Spread `json:"spread,omitempty"`
	MayFallBeWorse bool            `json:"-"`
	// Figure is set for a threshold, and names the figure that it limits.
	Figure string      `json:"-"`
	Run    *runner.Run `json:"-"`
}

// probeRuns holds the runs of one probe.
type probeRuns struct {
	// before is the run before the first step, or nil.
	before *runner.Run
	later  []*runner.Run
}

// runsByProbe returns the runs of each probe of the hypothesis, and then the probes among the steps.
func runsByProbe(j *runner.Journal) (probes []probeRuns) {
	states := j.SteadyStates
	checks := slices.Concat([]*runner.HypothesisCheck{states.Before}, checksUnderFaults(j), []*runner.HypothesisCheck{states.Recovered})
	for _, state := range checks {
		if state == nil {
			continue
		}
		for i, r := range state.Probes {
			if i == len(probes) {
				probes = append(probes, probeRuns{})
			}
			if state == states.Before {
				probes[i].before = r
			} else {
				probes[i].later = append(probes[i].later, r)
			}
		}
	}
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		if isProbe(r) && (r.Tolerance() != nil || r.PosternProvider() != nil || r.Measurement != nil) {
			probes = append(probes, probeRuns{later: []*runner.Run{r}})
		}
	}
	return probes
}

// decisive returns the run that stands for all runs of a probe, with the spread of its measurements.
func (p probeRuns) decisive() (probe Probe) {
	runs := p.later
	if len(runs) == 0 {
		runs = []*runner.Run{p.before}
	}
	probe.Run = runs[len(runs)-1]
	if measured := slices.DeleteFunc(slices.Clone(runs), func(r *runner.Run) bool { return r.Measurement == nil }); len(measured) > 0 {
		first := cmp.Or(cmp.Or(p.before, measured[0]).Measurement, measured[0].Measurement)
		spread := spreadOf(first, measured)
		if spread.Lowest < spread.Highest {
			probe.Spread = &spread
		}
		probe.MayFallBeWorse = !first.HasCeiling || spread.Dips()
		if probe.Run.Measurement != nil {
			isWorst := func(r *runner.Run) bool { return r.Measurement.Value == spread.Worst(!first.HasCeiling) }
			probe.Run = measured[slices.IndexFunc(measured, isWorst)]
		}
	}
	if i := slices.IndexFunc(runs, hasDeviated); i >= 0 {
		probe.Run = runs[i]
	}
	return probe
}

const coldStartFactor = 1.2

func spreadOf(first *experiment.Measurement, measured []*runner.Run) measure.Spread {
	last := measured[len(measured)-1].Measurement.Value
	spread := measure.SpreadOf(last)
	for _, r := range measured {
		spread = spread.With(measure.SpreadOf(r.Measurement.Value))
	}
	// A first latency includes a cold start, after which every other reading would look like a dip. A first reading that later
	// ones come close to is no such outlier.
	spread.Calm = first.Value
	if first.Value > coldStartFactor*spread.Highest || first.HasCeiling {
		spread.Calm = min(first.Value, last)
	}
	return spread
}

func hasDeviated(r *runner.Run) bool { return r.ToleranceMet != nil && !*r.ToleranceMet }

func (p probeRuns) missedDuringFault() bool { return p.decisive().Run.MissedDuring != nil }

// addProbes lists the probes, and adds a sentence for each probe whose pass hides the effect of a fault.
func (o *Outcome) addProbes(j *runner.Journal, guarantees []check.Verdict, traffic trafficVerdict, cfg Config) {
	for _, runs := range runsByProbe(j) {
		probe := runs.decisive().judged(guarantees)
		r := probe.Run
		if len(traffic.findings) > 0 && probe.Result == Held && slices.Contains(trafficProbes(j), r) {
			// The edges may have missed errors or delays.
			probe.Result = NotChecked
			probe.Value = nil
			probe.Observed = "not measured in full"
		}
		if why := whyUnmeasured(r, cfg); why != "" && !r.FailedToRun() {
			probe.Value = nil
			if probe.Result != Deviated {
				probe.Result = NotChecked
				probe.Observed = "not measured, because " + why
			}
		}
		o.Probes = append(o.Probes, probe)
		if probe.Result == HeldOnlyOverall {
			o.Sentence += fmt.Sprintf(" The probe %q missed its tolerance during the step %q, with %s; to fail such a run, add period: during.",
				probe.Name, r.MissedDuring.Step, formatMeasurement(r.PosternProvider(), r.MissedDuring.Value))
		}
	}
}

// whyUnmeasured returns why the edges' figure for a probe is not that of the user's client, or an empty string.
func whyUnmeasured(probe *runner.Run, cfg Config) string {
	p := probe.PosternProvider()
	if p == nil || !calls.IncludesUserRequests(p.Calls) || cfg.Program != nil || cfg.Traffic == nil || cfg.Traffic.Requests == 0 {
		return ""
	}
	return describeGapBefore(probe, cfg.Traffic)
}

// judged completes a probe from its Run.
func (probe Probe) judged(guarantees []check.Verdict) Probe {
	r := probe.Run
	probe.Name = r.Name()
	probe.Result = Held
	probe.Observed = DescribeObserved(r)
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
		if r.MissedDuring != nil {
			probe.Result = HeldOnlyOverall
		}
	}
	return probe
}
