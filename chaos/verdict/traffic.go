package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// trafficVerdict says whether the `errors` and `latency` probes saw the user's requests throughout the faults.
type trafficVerdict struct {
	// covered is true only if they did.
	covered bool
	// findings contains the first probe that met its tolerance, although it may have missed requests.
	findings []Finding
	// limits contains sentences about what the probes did not cover, in a run that may still pass.
	limits []string
}

// judgeTraffic judges the probes of a finished run. The edges report only the requests that reach them, so the absence
// of errors proves nothing unless requests arrived during each fault, and a probe counted them afterwards.
func judgeTraffic(e *experiment.Experiment, j *runner.Journal, seen *usertraffic.Coverage) trafficVerdict {
	probes := lastTrafficProbes(j)
	if seen == nil || len(probes) == 0 {
		return trafficVerdict{}
	}
	t := trafficAnalysis{journal: j, seen: seen, faults: faultsOf(j), declared: declaredClients(e), clients: clientFlows(j, seen)}
	result := trafficVerdict{covered: len(t.clients) > 0 && len(t.faults) > 0}
	for _, probe := range probes {
		if !*probe.ToleranceMet {
			result.covered = false
			continue
		}
		if why := t.whyProbeIncomplete(probe); why != "" {
			return trafficVerdict{findings: []Finding{{Kind: "traffic", Name: probe.Name(), Result: NotChecked, Why: why}}}
		}
	}
	if len(t.clients) == 0 {
		if seen.Requests > 0 {
			result.limits = append(result.limits, "Your requests arrived only while steps and probes ran. No separate client was seen.")
		}
		return result
	}
	for _, f := range t.faults {
		if f.known && !anyActive(t.clients, f.period) {
			result.covered = false
			result.limits = append(result.limits, fmt.Sprintf("No request of your clients was seen during the step %q.", f.step.Name()))
		}
	}
	if len(t.declared) > 1 {
		result.limits = append(result.limits, "The edges cannot tell your programs and background steps apart. "+
			"If one of them never reached an edge, the requests of another hide that.")
	}
	return result
}

// trafficAnalysis contains what a finished run knows about the user's requests.
type trafficAnalysis struct {
	journal *runner.Journal
	seen    *usertraffic.Coverage
	faults  []faultStep
	// declared contains the names of the programs and background steps, which may be clients.
	declared []string
	// clients contains the flows of the clients that ran independently of the steps.
	clients []usertraffic.Flow
}

// whyProbeIncomplete returns why a probe may have missed errors or delays, or an empty string if it cannot have.
func (t trafficAnalysis) whyProbeIncomplete(probe *runner.Run) string {
	const advice = "; name your client after --, or check what it experienced with a process probe"
	needsRequests := len(t.declared) > 0 || len(t.clients) > 0 || probe.PosternProvider().Calls == calls.Own
	if !needsRequests && t.seen.Requests == 0 {
		// The probe has measured only the built-in load.
		return ""
	}
	if why := t.whyProbeEarly(probe); why != "" {
		return why
	}
	if why := describeGapBefore(probe, t.seen); why != "" {
		return why + advice
	}
	if !needsRequests {
		return ""
	}
	if len(t.declared) > 0 && len(t.clients) == 0 && len(t.faults) > 0 {
		return fmt.Sprintf("no request that reached an edge can be attributed to %q; check the client's URL and its key vpc, "+
			"and set background: true on a step that is the client", t.declared[0])
	}
	if why := t.describeSilenceBefore(probe); why != "" {
		return why + advice
	}
	if action, ok := t.unmeasuredAction(probe); ok {
		return fmt.Sprintf("your clients sent no request that the step %q could affect; "+
			"keep them running, and add pauses: {after: 5}", action.step.Name())
	}
	return ""
}

// whyProbeEarly returns why a probe ran too early to see all faults, or an empty string.
func (t trafficAnalysis) whyProbeEarly(probe *runner.Run) string {
	if why := t.describeFaultAfter(probe); why != "" && probe.PosternProvider().Step == "" {
		return why + "; run the probe again after that step, or put it into the hypothesis, which waits for steps in the background"
	}
	return ""
}

// unmeasuredAction returns the last of the user's own actions after which a probe has counted no request of a client.
// Without a separate client there is no such action, because the actions themselves send the requests.
func (t trafficAnalysis) unmeasuredAction(probe *runner.Run) (faultStep, bool) {
	for _, f := range slices.Backward(t.faults) {
		if f.known || f.step.RanInBackground() || len(t.clients) == 0 {
			continue
		}
		// A change needs a moment to reach the edges.
		effective := usertraffic.Period{From: f.period.To.Add(probeGrace), To: time.Time(probe.End)}
		if effective.Duration() <= 0 || !anyActive(t.clients, effective) {
			return f, true
		}
	}
	return faultStep{}, false
}

// faultStep is a step that may have disrupted the user's requests.
type faultStep struct {
	step *runner.Run
	// period is the time in which the fault was in force. If known is false, the step ran a program or sent a request, whose
	// effect Postern cannot know, and period is the time in which the step ran.
	period usertraffic.Period
	known  bool
}

// faultsOf returns the faults and other actions of the method, and the faults that the rollbacks have injected.
func faultsOf(j *runner.Journal) (faults []faultStep) {
	for i, r := range slices.Concat(j.Run, j.Rollbacks) {
		if !r.WasDisruptive() || i >= len(j.Run) && r.Injection == nil {
			continue
		}
		f := faultStep{step: r, period: periodOf(r)}
		if impact, known := j.ImpactOf(r); known {
			f.period = usertraffic.Period{From: impact.From, To: impact.To}
			f.known = true
		}
		faults = append(faults, f)
	}
	return faults
}

// probeGrace is how long a fault may outlast a probe, to allow for the time between two steps on a busy machine.
const probeGrace = 500 * time.Millisecond

// describeFaultAfter describes a fault that began or continued after a probe, or returns an empty string if there is
// none.
func (t trafficAnalysis) describeFaultAfter(probe *runner.Run) string {
	// Several measurements in a row count as one, although each of them waits for the requests in flight.
	end := time.Time(probe.End)
	for _, r := range t.journal.Run {
		if measuresLoad(r) && time.Time(r.End).After(end) && time.Time(r.Start).Sub(end) < timestampSkew {
			end = time.Time(r.End)
		}
	}
	// A background program is usually a client, which may outlast the probe. If nothing else disrupts, it is the fault.
	onlyBackground := !slices.ContainsFunc(t.faults, func(f faultStep) bool { return f.known || !f.step.RanInBackground() })
	for _, f := range t.faults {
		if f.period.From.After(time.Time(probe.Start)) {
			return fmt.Sprintf("it last ran before the step %q", f.step.Name())
		}
		// A fault without a duration outlasts the method, but no step of the method can measure that time.
		unjudged := min(f.period.To.Sub(end), t.journal.MethodEnd().Sub(end))
		if (f.known || onlyBackground) && unjudged > probeGrace {
			return fmt.Sprintf("the step %q was in effect for %.1f s after the probe last ran", f.step.Name(), unjudged.Seconds())
		}
	}
	return ""
}

// allRuns returns the steps and the probes of the hypothesis.
func allRuns(j *runner.Journal) []*runner.Run {
	runs := slices.Concat(j.Run, j.Rollbacks)
	states := j.SteadyStates
	for _, state := range slices.Concat(states.During, []*runner.HypothesisCheck{states.Before, states.After, states.Recovered}) {
		if state != nil {
			runs = append(runs, state.Probes...)
		}
	}
	return runs
}

// trafficProbes returns the runs of the probes that compared the user's requests with a tolerance, oldest first.
func trafficProbes(j *runner.Journal) []*runner.Run {
	probes := slices.DeleteFunc(allRuns(j), func(r *runner.Run) bool {
		return r.PosternProvider() == nil || !calls.IncludesUserRequests(r.PosternProvider().Calls) || r.ToleranceMet == nil
	})
	slices.SortStableFunc(probes, func(a, b *runner.Run) int { return time.Time(a.End).Compare(time.Time(b.End)) })
	return probes
}

// lastTrafficProbes returns the last run of each measurement, such as the errors of "own". A probe counts all requests
// so far, so its last run includes the earlier runs.
func lastTrafficProbes(j *runner.Journal) (last []*runner.Run) {
	type measurement struct {
		target  string
		latency bool
	}
	found := map[measurement]bool{}
	for _, probe := range slices.Backward(trafficProbes(j)) {
		key := measurement{target: probe.PosternProvider().Calls, latency: probe.PosternProvider().Quantile > 0}
		if !found[key] {
			found[key] = true
			last = append(last, probe)
		}
	}
	return last
}

func periodOf(r *runner.Run) usertraffic.Period {
	return usertraffic.Period{From: time.Time(r.Start), To: time.Time(r.End)}
}

// declaredClients returns the names of the programs and the background steps, beginning with the programs in a VPC.
// Postern cannot know which of them are meant to send requests, so it assumes that any of them may be.
func declaredClients(e *experiment.Experiment) (names []string) {
	for _, p := range e.Programs {
		if p.VPC != nil {
			names = slices.Insert(names, 0, p.Name)
		} else {
			names = append(names, p.Name)
		}
	}
	for _, a := range e.Method {
		if a.Background && !a.Dry && a.Provider.Postern == nil {
			names = append(names, a.Name)
		}
	}
	return names
}

// timestampSkew is the uncertainty of the times at which the edges' requests are recorded.
const timestampSkew = 100 * time.Millisecond

// clientFlows returns the flows that contain a request which no foreground step or probe can have sent. It removes the
// requests of those steps and probes from the flows, so that they cannot hide the silence of a client.
func clientFlows(j *runner.Journal, seen *usertraffic.Coverage) (flows []usertraffic.Flow) {
	senders := j.Senders()
	// A long action outside the VPCs, such as a deployment, must not make a known client inside a VPC look silent.
	inside := slices.DeleteFunc(slices.Clone(senders), func(s runner.Sender) bool { return s.OutsideAction })
	for _, flow := range seen.Flows {
		busy := periodsNotCoveredBy(senders, flow.Busy)
		if len(busy) == 0 {
			continue
		}
		if !flow.Public {
			busy = periodsNotCoveredBy(inside, flow.Busy)
		}
		flow.Busy = busy
		flows = append(flows, flow)
	}
	return flows
}

// periodsNotCoveredBy returns the busy periods that the senders cannot account for. The senders are sorted by their start.
func periodsNotCoveredBy(senders []runner.Sender, busy []usertraffic.Period) []usertraffic.Period {
	// Merge adjacent senders, because one busy period can contain the requests of several.
	var spans []usertraffic.Period
	for _, sender := range senders {
		span := usertraffic.Period{From: sender.From.Add(-timestampSkew), To: sender.To.Add(timestampSkew)}
		last := len(spans) - 1
		if last < 0 || !spans[last].Overlaps(span) {
			spans = append(spans, span)
		} else if span.To.After(spans[last].To) {
			spans[last].To = span.To
		}
	}
	return slices.DeleteFunc(slices.Clone(busy), func(p usertraffic.Period) bool {
		return slices.ContainsFunc(spans, func(span usertraffic.Period) bool { return p.From.After(span.From) && p.To.Before(span.To) })
	})
}

// anyActive reports whether a request of one of the flows was in flight during a period.
func anyActive(flows []usertraffic.Flow, period usertraffic.Period) bool {
	return slices.ContainsFunc(flows, func(flow usertraffic.Flow) bool { return slices.ContainsFunc(flow.Busy, period.Overlaps) })
}

// describeGapBefore describes a gap in the requests that a probe counts, or returns an empty string if there is none.
func describeGapBefore(probe *runner.Run, seen *usertraffic.Coverage) string {
	target := probe.PosternProvider().Calls
	for _, gap := range seen.Gaps {
		otherEdge := calls.IsEdge(target) && gap.Edge != "" && gap.Edge != target
		if !otherEdge && gap.From.Before(time.Time(probe.End)) {
			return gap.Why
		}
	}
	return ""
}

// describeSilenceBefore describes a part of the method in which a probe lacks the user's requests, or returns an
// empty string if there is none.
func (t trafficAnalysis) describeSilenceBefore(probe *runner.Run) string {
	end := time.Time(probe.End)
	flows := t.clients
	if len(flows) == 0 {
		// The steps and probes are the only clients.
		flows = t.seen.Flows
	}
	// stopped contains the periods in which a step kept one of the user's programs from sending.
	var stopped []usertraffic.Period
	var exposed []usertraffic.Period
	for _, f := range t.faults {
		period := usertraffic.Period{From: f.period.From, To: end}
		if f.known && f.period.To.Before(end) {
			period.To = f.period.To
		}
		if f.known && f.step.PosternProvider().Program != "" {
			stopped = append(stopped, period)
			continue
		}
		exposed = append(exposed, usertraffic.Period{From: period.From, To: end})
		if period.Duration() >= Brief && !anyActive(flows, period) {
			return fmt.Sprintf("no request of your clients reached an edge while the step %q was in effect", f.step.Name())
		}
		if idle := t.longestIdleDuring(period); f.known && idle > usertraffic.MinSilence {
			return fmt.Sprintf("no request of your clients reached an edge for %.0f s of the step %q", idle.Seconds(), f.step.Name())
		}
	}
	for _, flow := range t.clients {
		for _, silence := range flow.UnusualPauses(time.Time(probe.Start)) {
			if slices.ContainsFunc(exposed, silence.Overlaps) && !slices.ContainsFunc(stopped, silence.Overlaps) {
				return fmt.Sprintf("your requests %s stopped reaching the edges for %.0f s", flow.Name, silence.Duration().Seconds())
			}
		}
	}
	return ""
}

// longestIdleDuring returns the longest time without requests that Flow.UnusualPauses does not find in a period. That is
// the time before the first request of a client. If only steps and probes sent requests, it is the longest pause
// between them.
func (t trafficAnalysis) longestIdleDuring(period usertraffic.Period) time.Duration {
	if len(t.clients) > 0 {
		idle := period.Duration()
		for _, flow := range t.clients {
			idle = min(idle, flow.Busy[0].From.Sub(period.From))
		}
		return idle
	}
	var all []usertraffic.Period
	for _, flow := range t.seen.Flows {
		all = append(all, flow.Busy...)
	}
	slices.SortFunc(all, func(a, b usertraffic.Period) int { return a.From.Compare(b.From) })
	var longest time.Duration
	since := period.From
	for _, busy := range all {
		if busy.Overlaps(period) && busy.To.After(since) {
			longest = max(longest, busy.From.Sub(since))
			since = busy.To
		}
	}
	return max(longest, period.To.Sub(since))
}

// noteTrafficCoverageLimits lists what the run says nothing about among the user's requests.
func noteTrafficCoverageLimits(result *evidence.Result, e *experiment.Experiment, j *runner.Journal, seen *usertraffic.Coverage) {
	switch {
	case seen == nil:
		result.AddLimit("Your own clients and APIs are not part of this run.")
		return
	case seen.Requests == 0:
		// The built-in experiments have no client, so for them this is no news.
		note := result.AddLimit
		if len(declaredClients(e)) > 0 {
			note = result.Exclude
		}
		note("No request of your own clients was seen at an edge.")
		if len(trafficProbes(j)) == 0 {
			return
		}
	case len(trafficProbes(j)) == 0:
		result.AddLimit("No `errors` or `latency` probe judged your requests. The edges reported %s, and %s.",
			wording.Counted(seen.Requests, "request"), wording.Counted(seen.Errors, "error"))
	case !slices.ContainsFunc(trafficProbes(j), func(r *runner.Run) bool { return r.PosternProvider().Quantile == 0 }):
		result.AddLimit("No `errors` probe judged your requests, and a fast error passes a `latency` probe. The edges reported %s.",
			wording.Counted(seen.Errors, "error"))
	}
	result.AddLimit("Your requests count only if they reach an API at an edge. " +
		"Errors of DNS, connections and TLS, and your calls of AWS operations, do not count.")
	if seen.Redirects > 0 {
		result.Exclude("Redirects count as successes, wherever they lead. The edges reported %s.", wording.Counted(seen.Redirects, "redirect"))
	}
	if seen.Requests == 0 && !expectsUserRequests(e, j) {
		return
	}
	for _, gap := range seen.Gaps {
		if !slices.ContainsFunc(seen.Gaps, gap.IsEffectOf) {
			result.Exclude("Some of your requests may be missing, because %s.", gap.Why)
		}
	}
}

// expectsUserRequests reports whether the experiment runs anything that can send requests, or measures only the user's.
func expectsUserRequests(e *experiment.Experiment, j *runner.Journal) bool {
	return len(declaredClients(e)) > 0 || slices.ContainsFunc(allRuns(j), func(r *runner.Run) bool {
		return r.PosternProvider() == nil || r.PosternProvider().Calls == calls.Own
	})
}
