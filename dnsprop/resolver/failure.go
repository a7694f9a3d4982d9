package resolver

import (
	"math/rand/v2"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/authority"
	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/zone"
)

const (
	// minFailure and maxFailure bound how long a failure is remembered
	// (RFC 9520, 3.2).
	minFailure = time.Second
	maxFailure = 5 * time.Minute
	// StaleTTL is the TTL of an answer that is served stale (RFC 8767, 4).
	StaleTTL = 30 * time.Second
	// failureRecheck is how often authorities are asked again while a stale answer
	// is served (RFC 8767, 5).
	failureRecheck = 30 * time.Second
)

// Failure is the retry backoff for a name after all name servers have failed for it. It covers all query
// types, because the simulated faults apply per name. The zero Failure means that there was no failure.
type Failure struct {
	until int64
	wait  time.Duration
}

// Again returns the backoff state after another failure at the time at. Each wait is twice as long as the
// previous one. hasStale is true if a stale answer can be served in the meantime.
func (f Failure) Again(at int64, hasStale bool) Failure {
	wait := max(2*f.wait, minFailure)
	if hasStale {
		wait = max(wait, failureRecheck)
	}
	wait = min(wait, maxFailure)
	return Failure{until: at + int64(wait), wait: wait}
}

// Holds reports whether the backoff is still running, so that the authorities must not be asked yet.
func (f Failure) Holds(at int64) bool { return at < f.until }

// Forgotten reports whether the backoff has been reset, so that the next failure starts with the shortest
// wait. That happens when the last wait has ended and the same time has passed again without a query.
func (f Failure) Forgotten(at int64) bool { return at >= f.until+int64(f.wait) }

// liveQuery adds up the delays of the name servers that a client's query meets. An explanation passes a nil liveQuery,
// and so describes a query that no degradation affects.
type liveQuery struct{ delay time.Duration }

// conditionOf returns how a name server treats the query.
func (q *liveQuery) conditionOf(a *authority.Authority, set *zone.Set, name string, at int64) zone.Condition {
	if q == nil {
		return a.Condition(set, name, at)
	}
	condition, delay := a.Draw(set, name, at)
	q.delay += delay
	return condition
}

// outageErrors returns the reason why no name server answers for a name, or nil if at least one name server does.
func (r *Resolver) outageErrors(set *zone.Set, name string, at int64, live *liveQuery) []message.ExtendedError {
	reached := false
	// The order matters only for degradations, so it does not use up a draw of the seeded Config.Pick.
	n := len(r.cfg.Authorities)
	first := rand.IntN(n)
	for i := range n {
		switch live.conditionOf(r.cfg.Authorities[(first+i)%n], set, name, at) {
		case zone.Answering:
			return nil
		case zone.Failing:
			reached = true
		}
	}
	return noAnswerErrors(reached)
}

// noAnswerErrors returns the reason for a SERVFAIL after all name servers were tried. reached is true if at least
// one of them responded.
func noAnswerErrors(reached bool) []message.ExtendedError {
	if reached {
		return extendedErrors(dns.ExtendedErrorCodeNetworkError, "name servers fail")
	}
	return extendedErrors(dns.ExtendedErrorCodeNoReachableAuthority, "")
}

// countFaultHits is called for a query that needs the name servers. It counts one hit for each fault that keeps a
// name server from answering the query. The count does not depend on which name server the resolver happens to
// try first. That choice is random and does not change the client's result, so it must not decide the outcome
// of an experiment.
func (r *Resolver) countFaultHits(set *zone.Set, name string, at int64) {
	for _, a := range r.cfg.Authorities {
		a.CountHits(set, name, at)
	}
}
