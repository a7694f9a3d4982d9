package measure

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/fault"
)

// This file decides whether a fault could affect a group of requests at all. A program that never used the faulty part passes
// every limit without having been tested. For example, `process edge1 kill` says nothing about a program whose connections all
// lead to edge2, and `dns all down` says nothing about a program that keeps its connections. The decision rests on the edges at
// which the program's requests have arrived, and on the kind of fault.

// AddArrival records that an edge has received a request of the user's program.
func (s *Set) AddArrival(edge string, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.arrivals == nil {
		s.arrivals = map[string][]int64{}
	}
	s.arrivals[edge] = append(s.arrivals[edge], s.Offset(at))
}

// rateAtEdges returns the rate at which the program's calls have reached the edges in a window, or 0.
func (s *Set) rateAtEdges(w calls.Window) float64 {
	s.mu.Lock()
	times := slices.Concat(slices.Collect(maps.Values(s.arrivals))...)
	s.mu.Unlock()
	slices.Sort(times)
	samples := make([]calls.Sample, len(times))
	for i, at := range times {
		samples[i].Sent = at
	}
	return *cmp.Or(rateIn(w, samples, false), new(0.0))
}

// LongestUnseenWait returns how long a request in a window may have been waiting by the time now, under a fault that delays
// requests outside the edges, such as a slow link. The result is at most calls.UserRequestTimeout.
func (s *Set) LongestUnseenWait(in calls.Window, now int64) (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, start := range s.faultStarts {
		// Parse fails only for an operation such as a restart, which has no delay.
		f, _ := fault.Parse(start.Value)
		if !f.Has(fault.Slows) || f.Kind != fault.Calls && !usertraffic.CanActUnseen(start) {
			continue
		}
		delay := min(f.Time+f.Jitter+slowMargin, calls.UserRequestTimeout)
		oldest := calls.Sample{Sent: max(start.Call, now-delay.Microseconds()), Ended: now}
		hadEnded := func(end history.Line) bool { return end.Key == start.Key && end.Call < oldest.Sent }
		if in.Contains(oldest) && !slices.ContainsFunc(s.faultEnds, hadEnded) {
			longest = max(longest, oldest.Latency())
		}
	}
	return longest
}

// hasMissed reports whether a fault cannot have affected the requests of a service. That is true if the user's program has
// used only other edges, or if the fault concerns only DNS, and the requests have bypassed DNS.
func (s *Set) hasMissed(f Fault, service ServiceEffect) bool {
	mayHaveAffected := func(start history.Line) bool {
		if service.IsAtClient {
			return !s.usedOnlyOtherEdges(f, usertraffic.EdgesWithUnseenFailures(start))
		}
		return service.Group != history.Edges || !s.bypassesDNS.Load() || !isOnlyOfDNS(start)
	}
	return len(f.starts) > 0 && !slices.ContainsFunc(f.starts, mayHaveAffected)
}

// failsAsBefore reports whether some requests already failed before the fault, and no request was unusually slow during the
// fault. In that case, failures during the fault do not prove that the fault has affected the requests. For example, a program
// that logs to standard output always has failures, because each log line counts as a failure.
func failsAsBefore(f Fault, all []calls.Sample) bool {
	before, found := f.Periods[experiment.PeriodBefore]
	limit := normalLatency(f, all)
	failedBefore := func(s calls.Sample) bool { return before.Contains(s) && s.IsError() }
	hasHung := func(s calls.Sample) bool { return f.During().Contains(s) && s.Latency() > limit }
	return found && slices.ContainsFunc(all, failedBefore) && !slices.ContainsFunc(all, hasHung)
}

// resumeTime is how long a paused edge may take after the fault to read the requests that have waited for it.
const resumeTime = time.Second

// usedOnlyOtherEdges reports whether the program's requests went to edges, but never to the faulty ones. The period before
// the fault counts too, because a killed edge reports nothing. A paused edge reports its requests when it resumes, so
// that period does not count for it: the program may have left that edge before the pause.
func (s *Set) usedOnlyOtherEdges(f Fault, faulty []string) bool {
	if len(faulty) == 0 || slices.Contains(faulty, "") {
		return false
	}
	isRelevant := func(at int64) bool { return at >= f.Periods[experiment.PeriodBefore].From && at <= f.During().To }
	hasMetFault := isRelevant
	if effectAtEdges(f.starts) == fault.Pause {
		hasMetFault = func(at int64) bool { return at >= f.During().From && at-resumeTime.Microseconds() <= f.During().To }
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	usedOthers := false
	for edge, times := range s.arrivals {
		isFaulty := slices.Contains(faulty, edge)
		if isFaulty && slices.ContainsFunc(times, hasMetFault) {
			return false
		}
		usedOthers = usedOthers || !isFaulty && slices.ContainsFunc(times, isRelevant)
	}
	return usedOthers
}

// isOnlyOfDNS reports whether the fault that begins at a line of the history affects nothing but DNS servers and their answers.
func isOnlyOfDNS(start history.Line) bool {
	// Parse fails only for an operation such as a restart, whose members then decide.
	f, _ := fault.Parse(start.Value)
	return f.Kind == fault.DNS || fault.PartsOf(start.Members...)&^fault.PartClients == fault.PartDNS
}

// MissedSteps names the steps that broke an edge which the user's program did not use. It omits a step if the same kind of fault
// has affected the program at another edge, as happens when each edge is restarted in turn.
func (s Summary) MissedSteps() (names []string) {
	for _, e := range s.Effects {
		wasAffectedElsewhere := func(other Effect) bool {
			return other.hasProgram() && !other.hasMissedProgram() && other.atEdges == e.atEdges
		}
		if e.hasMissedProgram() && !slices.ContainsFunc(s.Effects, wasAffectedElsewhere) {
			names = append(names, e.Step)
		}
	}
	return names
}

// UnnoticedSteps names the steps under which none of the program's requests has failed or has been slow.
func (s Summary) UnnoticedSteps() (names []string) {
	for _, e := range s.Effects {
		if e.hasProgram() && e.Services[0].Recovery.State == Unaffected && !e.Services[0].damage.hasOutliers {
			names = append(names, e.Step)
		}
	}
	return names
}

// maxMissChance is the highest acceptable probability that a fault with a percentage has missed all of a program's requests by
// chance. If the probability is higher, a run without failed or slow requests does not prove that the program was tested.
const maxMissChance = 0.01

// UncertainSteps names the steps whose faults may not have affected the user's program, because the built-in load may have
// caused all the hits. mayAskNoName is true if the program may have sent no DNS query, for example because it keeps its
// connections.
func (s Summary) UncertainSteps(mayAskNoName bool) (names []string) {
	for _, e := range s.Effects {
		if hasLoad := len(e.Services) > 1; hasLoad && e.hasProgram() && e.mayHaveHitOnlyLoad(mayAskNoName) {
			names = append(names, e.Step)
		}
	}
	return names
}

func (e Effect) mayHaveHitOnlyLoad(mayAskNoName bool) bool {
	f, _ := fault.Parse(e.Fault)
	own := e.Services[0]
	switch {
	case own.damage.failed > 0, !f.HitsAnyClient():
		return false
	case f.IsOfLookups() && mayAskNoName:
		// Slow requests prove that the program was affected only if the fault adds a delay, because a busy machine can slow
		// requests down too.
		return !f.Has(fault.Slows) || own.damage.slow == 0
	}
	missChance := math.Pow(1-f.Percent/100, float64(own.Periods[experiment.PeriodDuring].Requests))
	return f.IsPartial() && own.damage.slow == 0 && missChance > maxMissChance
}

// IsProgramUntimed reports whether the user's program has printed results without their durations.
func (s Summary) IsProgramUntimed() bool {
	return slices.ContainsFunc(s.Effects, func(e Effect) bool { return e.hasProgram() && e.Services[0].damage.isUntimed })
}

func (e Effect) hasProgram() bool { return len(e.Services) > 0 && e.Services[0].IsAtClient }

func (e Effect) hasMissedProgram() bool {
	return e.hasProgram() && e.Services[0].Recovery.State == NotExposed
}

// effectAtEdges returns what a fault does to the processes of edges, or to their links to the clients. It is empty for other faults.
func effectAtEdges(starts []history.Line) fault.Effect {
	for _, start := range starts {
		if slices.ContainsFunc(usertraffic.EdgesWithUnseenFailures(start), func(edge string) bool { return edge != "" }) {
			// Parse fails only for a restart.
			f, _ := fault.Parse(start.Value)
			return cmp.Or(f.Effect, "restart")
		}
	}
	return ""
}
