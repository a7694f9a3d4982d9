package verdict

import (
	"slices"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// simulationError is the share by which a real time may exceed a simulated time.
const simulationError = 0.5

// machineTime returns the milliseconds that an ordinary machine's CPU and disk may add to the value of a probe.
func machineTime(p *experiment.Postern) float64 {
	if p.Calls == history.Edges || p.Calls == history.DNS || calls.IsEdge(p.Calls) {
		return 4
	}
	return 15
}

// addSimulationDoubts reports the probes whose pass depends on a time that a simulation cannot know.
func addSimulationDoubts(result *evidence.Result, j *runner.Journal) {
	limitsBandwidth := slices.ContainsFunc(disruptions(j), func(d disruption) bool {
		f := d.PosternProvider().Fault
		return f.Kind == fault.Link && f.Effect == fault.Rate
	})
	for _, runs := range runsByProbe(j) {
		r := runs.decisive().Run
		p := r.PosternProvider()
		value, isNumber := r.Output.(float64)
		if p == nil || !isNumber || p.IsErrorRate() || hasDeviated(r) || p.CallRecovery && value == 0 {
			continue
		}
		switch {
		case r.WouldMiss(value + machineTime(p)):
			result.AddDoubt("simulated-time", "The probe %q passed by less than %g ms, and a simulation does not know how long CPUs, "+
				"disks and TLS handshakes take. Run the experiment without --sim.", r.Name(), machineTime(p))
		case limitsBandwidth:
			result.AddDoubt("simulated-time", "The probe %q may be far higher on real processes, because a simulation guesses the sizes "+
				"of messages. Run the experiment without --sim.", r.Name())
		case r.WouldMiss(value * (1 + simulationError)):
			result.Exclude("The probe %q may fail on real processes, whose times can be %g%% longer.", r.Name(), 100*simulationError)
		}
	}
}
