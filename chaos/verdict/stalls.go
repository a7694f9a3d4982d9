package verdict

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// describeStall describes the evidence that a gap has kept a client's requests from the edges, or returns an empty
// string. No probe outweighs such evidence, because Postern cannot know what a program has checked.
func describeStall(j *runner.Journal, seen *usertraffic.Coverage, judged usertraffic.Period) string {
	hasFlows := len(clientFlows(j, seen)) > 0
	hasClient := hasFlows || len(j.Programs) > 0 || slices.ContainsFunc(j.Run, func(r *runner.Run) bool {
		return r.RanInBackground() && r.PosternProvider() == nil
	})
	if !hasClient || len(trafficProbes(j)) > 0 {
		// Probes of the traffic are judged against the gaps already.
		return ""
	}
	// A client that fails over to another API has not gone silent.
	var all usertraffic.Flow
	for _, flow := range seen.Flows {
		all.Busy = append(all.Busy, flow.Busy...)
	}
	slices.SortFunc(all.Busy, func(a, b usertraffic.Period) int { return a.From.Compare(b.From) })
	faults := faultsOf(j)
	for _, gap := range seen.Gaps {
		if !gap.Overlaps(judged) {
			continue
		}
		for _, destination := range slices.Sorted(maps.Keys(seen.Stalls)) {
			if seen.Stalls[destination].After(gap.From) {
				return fmt.Sprintf("Your client's connections or lookups to %s got no response, and %s", destination, gap.Why)
			}
		}
		for _, pause := range all.PausesDuring(gap.Period, j.MethodEnd()) {
			stopsProgram := func(f faultStep) bool {
				return f.known && f.step.PosternProvider().Program != "" && f.period.Overlaps(pause)
			}
			if hasFlows && !slices.ContainsFunc(faults, stopsProgram) {
				return fmt.Sprintf("Your requests stopped reaching the edges for %.0f s, and %s", pause.Duration().Seconds(), gap.Why)
			}
		}
	}
	return ""
}

const (
	// A request counts as held up after half of a fault, but after at least minHold and at most maxHold.
	minHold = 500 * time.Millisecond
	maxHold = time.Second
	// releaseTime is how long before the recorded end of a fault the requests that it holds may be released.
	releaseTime = 250 * time.Millisecond
)

// describeHeldRequest describes a request that was still waiting at the end of a fault or of the method, for much longer
// than any request that has succeeded. It returns an empty string if there is none.
func describeHeldRequest(j *runner.Journal, seen *usertraffic.Coverage, judged usertraffic.Period) string {
	// A latency probe judges how long the finished requests took.
	toleratesWaits := slices.ContainsFunc(trafficProbes(j), func(r *runner.Run) bool { return r.PosternProvider().Quantile > 0 })
	// A step or a probe that has waited for its own request judges the result. A long action, such as a deployment, must not
	// hide the requests of a client.
	senders := slices.DeleteFunc(j.Senders(), func(s runner.Sender) bool { return s.OutsideAction })
	waitDuring := func(period usertraffic.Period, onlyUnfinished bool) (longest time.Duration) {
		end := period.To.Add(-releaseTime)
		limit := min(max(period.Duration()/2, minHold), maxHold)
		var waiting []usertraffic.Period
		for _, r := range seen.Slow {
			switch {
			case r.Unfinished || !onlyUnfinished && r.To.After(end):
				waiting = append(waiting, r.Period)
			case r.To.Before(judged.From) || period.Contains(r.To):
				limit = max(limit, r.Duration()*3/2)
			}
		}
		for _, request := range periodsNotCoveredBy(senders, waiting) {
			if wait := min(period.To.Sub(request.From), request.Duration(), period.Duration()); wait > limit {
				longest = max(longest, wait)
			}
		}
		return longest
	}
	for _, f := range faultsOf(j) {
		if wait := waitDuring(f.period, toleratesWaits); f.known && wait > 0 {
			return fmt.Sprintf("A request of your client had waited for %.1f s when the fault of the step %q was cleared", wait.Seconds(), f.step.Name())
		}
	}
	if wait := waitDuring(usertraffic.Period{From: judged.From, To: j.MethodEnd()}, true); wait > 0 {
		return fmt.Sprintf("A request of your client had waited for %.1f s at the end of the method, and never finished", wait.Seconds())
	}
	return ""
}

// addWaitDoubt adds a doubt if the edges have held requests under a fault with the effect down, and the program has given up on none of
// them. The end of the fault has then released the program, which may have no timeout at all.
func addWaitDoubt(result *evidence.Result, j *runner.Journal, cfg Config, atEdges *usertraffic.Coverage) {
	isOfLatency := func(p *experiment.Postern) bool {
		return p != nil && p.Quantile > 0 && calls.IncludesUserRequests(p.Calls)
	}
	if slices.ContainsFunc(trafficProbes(j), func(r *runner.Run) bool { return isOfLatency(r.PosternProvider()) }) ||
		slices.ContainsFunc(cfg.Thresholds, func(t Threshold) bool { return isOfLatency(t.Measurement) }) {
		return
	}
	for _, f := range faultsOf(j) {
		if !f.known || f.step.Injection == nil || !f.step.Injection.Fault.IsOutage() || f.step.Injection.Fault.Effect != fault.Down {
			continue
		}
		held := slices.DeleteFunc(slices.Clone(atEdges.Unanswered), func(r usertraffic.Period) bool { return !r.Overlaps(f.period) })
		wasGivenUp := func(r usertraffic.Period) bool { return r.To.Before(f.period.To.Add(-releaseTime)) }
		if len(held) > 0 && !slices.ContainsFunc(held, wasGivenUp) {
			result.AddDoubt("unfinished-requests", "Your program gave up on none of the requests that the step %q held, so it may lack a timeout. "+
				"Add a limit on the latency, such as 'own max during < 2s', or let the fault outlast the program's timeout.", f.step.Name())
		}
	}
}
