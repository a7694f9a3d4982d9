package application

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/staleness"
	dnsclient "github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

const (
	// minFaultDuration is the real time for which a fault lasts at least, so that its lease is checked once.
	minFaultDuration = 2 * renewInterval
	// fallbackTime is the real time that the user's own client gets to show that it copes with a broken path by itself.
	fallbackTime = 15 * time.Second
	// countTolerance allows for the requests that are in flight when the client and the edges begin or stop counting.
	countTolerance = 6
)

// measurement holds the evidence about one fault, and judges it. It does no I/O and reads no clock.
type measurement struct {
	fault fault.Fault
	began time.Time
	bound time.Duration
	clock clock
	// healthy is the survey from before the fault.
	healthy *survey
	// ownClient is true if the user's command sends the requests. It may retry, or call something else instead.
	ownClient bool
	// persistent is true if that command keeps running, and so can keep its connections.
	persistent  bool
	clientCache time.Duration
	// clientCacheOnAWS is the time for which the client would cache an answer under the DNS profile aws.
	clientCacheOnAWS time.Duration
	labels           labels

	requests tally
	// sent also counts the requests in flight.
	sent   int
	served servedCounts
	// current is the survey at the time now.
	current *survey
	now     time.Time
	// Each of these is the time since which a condition has held, or zero if the condition does not hold: the survey
	// finds that everything works; the resolver gives no broken address; it gives one, and will keep doing so.
	worksSince, resolvedSince, exposedSince time.Time
	// repairedSince is the time since which no address that the name servers select has had a broken path, or zero.
	repairedSince time.Time
	// provenSince is the time since which every call has either worked, or failed in a way that its caller has met.
	provenSince time.Time
	// givenSince holds, for each broken address that the resolver gives, the time since which it has done so.
	givenSince map[string]time.Time
	// copedWith holds the broken addresses that the client has met without failing.
	copedWith []string
	// activity is what a persistent program has done since resolvedSince.
	activity activity
}

// addActivity adds what the program has done since the previous survey.
func (m *measurement) addActivity(recent activity) {
	if m.resolvedSince.IsZero() {
		m.activity = activity{}
		return
	}
	m.activity.lookups += recent.lookups
	m.activity.connections += recent.connections
}

func (m *measurement) addSurvey(s *survey, now time.Time) {
	m.current = s
	m.now = now
	follow := func(since *time.Time, holds bool) {
		if !holds {
			*since = time.Time{}
		} else if since.IsZero() {
			*since = now
		}
	}
	broken := s.resolvesToOldAddress(m.healthy) || s.hasLostName()
	follow(&m.provenSince, s.unprovenCall() == nil)
	follow(&m.worksSince, s.works())
	follow(&m.repairedSince, s.stopAmong(s.selected) == nil)
	follow(&m.resolvedSince, !broken)
	follow(&m.exposedSince, broken && s.settled && (s.resolverIsCurrent() || s.hasLostName()))
	m.noteCoping()
}

// noteCoping records each broken address that the resolver has given throughout a run of successes. If some requests to
// the address work, the client has met the broken part only if the edges have seen it retry.
func (m *measurement) noteCoping() {
	givenSince := map[string]time.Time{}
	for _, address := range m.current.resolved {
		if m.current.stops[address] == nil {
			continue
		}
		givenSince[address] = cmp.Or(m.givenSince[address], m.now)
		hasMet := !slices.Contains(m.current.working, address) || m.clientRetries()
		if hasMet && m.requests.stableSince(givenSince[address]) && !slices.Contains(m.copedWith, address) {
			m.copedWith = append(m.copedWith, address)
		}
	}
	m.givenSince = givenSince
}

// sinceFault returns the time on the DNS clock from the fault until a real time.
func (m *measurement) sinceFault(at time.Time) time.Duration { return m.clock.scale(at.Sub(m.began)) }

// judge returns the result, or nil if more evidence is needed. If timedOut is true, it waits no longer than the bound.
func (m *measurement) judge(timedOut bool) *Recovery {
	elapsed := m.now.Sub(m.began)
	pastBound := m.sinceFault(m.now) > m.bound
	hadFallbackTime := pastBound || elapsed > fallbackTime
	stop := m.current.stopAmong(m.current.selected)
	switch t := m.requests; {
	case elapsed < minFaultDuration:
		return nil
	case t.failed > 0 && m.sinceFault(t.lastFailure.sent) > m.bound:
		return m.result(evidence.Failed, m.cause())
	case !m.current.reachable && t.failureRun >= minRun && (!m.ownClient || hadFallbackTime):
		return m.result(evidence.Failed, m.cause())
	case stop.GetKind() == hopkind.Authorizer && (!m.current.reachable || pastBound):
		return m.result(evidence.Failed, m.cause()+"; the authorizer's cached results only postpone the failure")
	case m.current.movedAwayFrom(m.healthy) && m.activity.keepsOldAnswer():
		if pastBound && (timedOut || t.stableSince(m.boundEnd())) {
			return m.result(evidence.Missing, "the client opens connections without resolving the name again, so it still has a broken address")
		}
	case t.stableSince(m.worksSince):
		return m.judgeCalls(timedOut)
	case hadFallbackTime && stop.GetKind() != hopkind.Authorizer && t.stableSince(m.exposedSince) && m.clientAvoidsBrokenPath():
		return m.judgeCalls(timedOut)
	case stop != nil && pastBound && !m.ownClient && m.current.settled:
		// The built-in client cannot cope with a broken path, so only luck or a cache has spared its requests.
		return m.result(evidence.Failed, m.cause()+"; the broken path was still in use when the time was up")
	case pastBound && (timedOut || stop != nil && m.current.settled && t.stableSince(m.boundEnd())):
		return m.result(evidence.Missing, "the client reports successes, but they may be due to luck or a cache: "+m.cause())
	}
	return nil
}

// judgeCalls judges an application whose client succeeds. The successes count only once the application has shown that it
// copes with each call that the fault stops. It returns nil if more evidence is needed.
func (m *measurement) judgeCalls(timedOut bool) *Recovery {
	if m.requests.stableSince(m.provenSince) {
		return m.judgeRecovered()
	}
	c := m.current.unprovenCall()
	if c == nil {
		return nil
	}
	// A resolver's cache can postpone the failure beyond the bound.
	waitEnd := m.realTimeAfter(max(m.bound, time.Duration(c.before.GetRouting().GetTtl())))
	givesUp := timedOut && m.now.After(m.boundEnd())
	switch {
	case !givesUp && (c.stop == nil || !m.requests.stableSince(waitEnd)):
		return nil
	case c.stop == nil:
		return m.result(evidence.Missing, c.text+", whose health checks have not settled")
	}
	return m.result(evidence.Missing, c.text+", and "+m.causeOfStop(c.before, c.now, c.stop)+
		"; no request has failed, but the caller has not tried the broken path")
}

// boundEnd returns the real time at which the bound ends.
func (m *measurement) boundEnd() time.Time { return m.realTimeAfter(m.bound) }

// realTimeAfter returns the real time at which a time on the DNS clock has passed since the fault.
func (m *measurement) realTimeAfter(d time.Duration) time.Time {
	return m.began.Add(time.Duration(float64(d) / m.clock.speed))
}

// clientAvoidsBrokenPath reports whether there is evidence that the user's client meets the broken path, and gets around it.
// Successes alone are none, because the path may be used rarely, or the client may have kept an earlier connection.
func (m *measurement) clientAvoidsBrokenPath() bool {
	fallsBack := !m.current.anyWorks(m.current.resolved) && (!m.persistent || m.requests.failed > 0)
	return m.ownClient && (m.clientRetries() || fallsBack)
}

// clientRetries reports whether the edges have seen more failures than the client has reported.
func (m *measurement) clientRetries() bool {
	return m.served.failures > m.requests.failed+countTolerance
}

// judgeRecovered judges a client whose requests succeed again.
func (m *measurement) judgeRecovered() *Recovery {
	var took time.Duration
	if m.requests.failed > 0 {
		took = max(m.sinceFault(m.requests.run[0].sent), 0)
	}
	r := m.result(evidence.Observed, "")
	r.Time = new(staleness.Duration(took))
	r.Phases = m.phasesOf(took)
	r.needsHealthChecks = m.needsHealthChecks()
	if longest := m.longestOnAWS(took); longest > 0 {
		r.LongestOnAWS = new(staleness.Duration(longest))
	}
	if ended := m.requests.endOfLastStall(m.boundEnd()); ended.After(m.boundEnd()) {
		r.Status = evidence.Missing
		r.Cause = fmt.Sprintf("a request stalled until %v after the fault; if the client waits in real time, lower --dns-speed",
			staleness.Duration(m.sinceFault(ended)))
	}
	if m.mayHaveMissedOutage() {
		r.Status = evidence.Missing
		r.Cause = fmt.Sprintf("every path was seen to work only after %v, and the client may have missed the outage; lower --dns-speed",
			staleness.Duration(m.sinceFault(m.repairedSince)))
	}
	if longest := m.longestRecovery(took); longest > m.bound {
		r.Status = evidence.Missing
		r.Cause = fmt.Sprintf("the client recovered after %v, but with the worst timing of health checks and DNS, "+
			"it can exceed the limit of %v by %v", r.Time, m.bound, staleness.Duration(longest-m.bound))
		if m.clientCache == dnsclient.Forever && m.current.movedAwayFrom(m.healthy) {
			r.Status = evidence.Failed
			r.Cause = "the client does not resolve the name again, and succeeds only because it had cached another address"
		}
	}
	if took > m.bound {
		r.Status = evidence.Failed
		r.Cause = fmt.Sprintf("the client recovered only after %v", r.Time)
	}
	return r
}

// mayHaveMissedOutage reports whether a path was repaired only after the bound, and the client's successes until then are
// no evidence that it copes. On a fast DNS clock, a whole outage can fall between two requests.
func (m *measurement) mayHaveMissedOutage() bool {
	if !m.repairedSince.After(m.boundEnd()) {
		return false
	}
	if m.persistent {
		// The requests that met the broken path may still hang.
		return !m.clientAvoidsBrokenPath()
	}
	run := m.requests.run
	return !m.ownClient || len(run) < minRun || !run[minRun-1].sent.Before(m.repairedSince)
}

func (m *measurement) result(status evidence.Status, cause string) *Recovery {
	r := &Recovery{Status: status, Cause: cause, Began: m.began.UTC(), Requests: m.requests.total, Failed: m.requests.failed}
	r.bound = m.bound
	if m.healthy.passesEdges() && !m.served.incomplete {
		r.Attempts = new(float64(m.served.attempts) / float64(max(m.sent, 1)))
	}
	return r
}

// sinceFaultAt returns the time from the fault until an instant of the DNS clock, or 0 for an earlier instant.
func (m *measurement) sinceFaultAt(instant int64) time.Duration {
	return max(time.Unix(0, instant).Sub(m.clock.at(m.began)), 0)
}

// phasesOf divides a recovery time. Without a change in DNS, a load balancer or the client has noticed the fault.
func (m *measurement) phasesOf(took time.Duration) *Phases {
	if !m.current.movedAwayFrom(m.healthy) || m.resolvedSince.IsZero() {
		return &Phases{Detection: staleness.Duration(took)}
	}
	var passed time.Duration
	until := func(end time.Duration) staleness.Duration {
		length := max(min(end, took)-passed, 0)
		passed += length
		return staleness.Duration(length)
	}
	return &Phases{
		Detection:     until(m.sinceFaultAt(m.current.GetRouting().GetDetectedAt())),
		NameServers:   until(m.sinceFaultAt(m.current.GetRouting().GetShownAt())),
		ResolverCache: until(m.sinceFault(m.resolvedSince)),
		ClientCache:   until(took),
	}
}
