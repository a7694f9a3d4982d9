package application

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/reserves"
	dnsclient "github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// cause says why the client's requests fail under the fault. It follows a request from the name servers to the client,
// and states only what the surveys and the requests have shown.
func (m *measurement) cause() string {
	s := m.current
	if stop := s.stopAmong(s.selected); stop != nil {
		return m.causeOfStop(m.healthy, s, stop)
	}
	if s.resolvesToOldAddress(m.healthy) {
		ttl := ttlOfChange(m.healthy.GetRouting(), s.GetRouting())
		return fmt.Sprintf("the resolver still gives the old address, which it caches for up to %v", ttl)
	}
	if c := s.brokenCall(); c != nil {
		return c.text + ", and " + m.causeOfStop(c.before, c.now, c.stop)
	}
	if len(s.lostInvocations) > 0 && m.requests.failed > 0 {
		d := s.lostInvocations[0]
		return "the application invokes the function " + d.Name + ", and " + cmp.Or(d.OnlyInZone(m.fault.On[0]), "that function is down")
	}
	switch {
	case m.requests.failed == 0:
		return "the health checks have not settled, or an edge or a DNS server does not answer"
	case !m.requests.lastFailure.sent.After(m.resolvedSince):
		return fmt.Sprintf("health checks and DNS needed %v to lead the client to a working path", m.sinceFault(m.resolvedSince).Round(time.Second))
	case s.movedAwayFrom(m.healthy) && (m.clientCache == dnsclient.Forever || m.activity.keepsOldAnswer()):
		return "DNS gives working addresses, but the client does not resolve the name again"
	}
	for _, c := range s.calls {
		// If the client's own name has failed over too, only a call that still fails is to blame.
		stillFails := c.failed.After(m.requests.lastFailure.sent.Add(-reportDelay))
		if c.now.movedAwayFrom(c.before) && (stillFails || !s.movedAwayFrom(m.healthy)) {
			return fmt.Sprintf("%s, for which DNS now gives working addresses, but requests still fail (%v)", c.text, m.requests.lastFailure.err)
		}
	}
	if s.movedAwayFrom(m.healthy) {
		return fmt.Sprintf("DNS gives working addresses, but requests still fail (%v)", m.requests.lastFailure.err)
	}
	return fmt.Sprintf("every path that was traced works, but requests fail (%v)", m.requests.lastFailure.err)
}

// causeOfStop says why a request or a call still meets a hop that stops it.
func (m *measurement) causeOfStop(before, now *survey, stop *adminv1.Hop) string {
	causes := slices.Concat(m.singlePointsOfFailure(before, now), routingProblems(before, now), m.targetProblems(before, now))
	switch {
	case len(causes) > 0:
		return strings.Join(causes, ", and ")
	case now.reachable && !now.settled:
		return "no health check has taken the broken path out of service in time"
	case now.reachable:
		return "some requests are still stopped at " + reserves.DescribeHop(stop)
	}
	return "every path is stopped at " + reserves.DescribeHop(stop)
}

// singlePointsOfFailure describes the resources that the fault takes down completely.
func (m *measurement) singlePointsOfFailure(before, now *survey) (clauses []string) {
	target := m.fault.On[0]
	onlyPath := !now.reachable && (before == now || len(before.stops) == 0)
	if m.fault.Kind == fault.Region && onlyPath {
		return []string{"every path leads through " + target}
	}
	for _, d := range before.GetDependencies() {
		// A trace ends where it is stopped, so a resource that was in use need not appear in it any more.
		if d.GetStandby() && len(now.find(d).GetFaults()) == 0 {
			continue
		}
		described := m.labels.describe(d)
		if clause := described.OnlyInZone(target); clause != "" {
			clauses = append(clauses, clause)
		} else if described.Fault == m.fault.Kind && described.isHitBy(m.fault) && onlyPath {
			clauses = append(clauses, fmt.Sprintf("every path leads through the %s %s", described.Kind, described.Name))
		}
	}
	return clauses
}

// targetProblems says why a load balancer still sends requests to a target that is down.
func (m *measurement) targetProblems(before, now *survey) (clauses []string) {
	for _, d := range now.GetDependencies() {
		if d.GetKind() != adminv1.DependencyKind_DEPENDENCY_KIND_TARGET || len(d.GetFaults()) == 0 || !now.reachable {
			continue
		}
		group := m.labels.of(d.GetTargetGroup(), d.GetRegion())
		clause := fmt.Sprintf("the target %s is unhealthy, and %s still sends requests to it", m.labels.describe(d).Name, group)
		switch {
		case !before.hasHealthyTarget(d):
			clause = fmt.Sprintf("all targets of %s were unhealthy before the fault, so the load balancer uses them all", group)
		case !d.GetUnhealthy():
			clause = fmt.Sprintf("the health check of %s has not noticed the loss of the target %s", group, m.labels.describe(d).Name)
		case !now.hasHealthyTarget(d):
			clause = group + " has no healthy target left"
		case m.fault.Kind != fault.Target:
			continue
		}
		if !slices.Contains(clauses, clause) {
			clauses = append(clauses, clause)
		}
	}
	return clauses
}

// routingProblems says why the records of the name do not lead away from the fault.
func routingProblems(before, now *survey) (clauses []string) {
	for _, c := range now.candidates() {
		switch stop := before.stopAmong(c.GetAddresses()); {
		case c.GetRecord() == "":
		case stop != nil && before != now:
			clauses = append(clauses, fmt.Sprintf("%s leads to a standby that stops the request at %s", c.GetRecord(), reserves.DescribeHop(stop)))
		case !now.reachable || !now.settled:
		case now.stopAmong(c.GetSelected()) != nil && c.GetHealthy():
			clauses = append(clauses, c.GetRecord()+" stays healthy, because "+whyHealthy(c))
		case now.stopAmong(c.GetAddresses()) == nil && !c.GetHealthy():
			clauses = append(clauses, c.GetRecord()+" works, but counts as unhealthy")
		}
	}
	return clauses
}

func whyHealthy(c *dnsv1.Candidate) string {
	switch {
	case c.GetHealthCheckId() != "":
		return "its health check " + c.GetHealthCheckId() + " misses the failure"
	case c.GetEvaluatesTargetHealth():
		return "EvaluateTargetHealth misses the failure, and the record has no health check"
	}
	return "it has no health check, and is not an alias with EvaluateTargetHealth"
}
