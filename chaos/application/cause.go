package application

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// cause says why the client's requests fail under the fault. It follows a request from the name servers to the client.
func (m *measurement) cause() string {
	s := m.current
	switch stop := s.stopAmong(s.selected); {
	case stop != nil:
		if causes := slices.Concat(m.singlePointsOfFailure(), m.routingProblems()); len(causes) > 0 {
			return strings.Join(causes, ", and ")
		}
		if s.reachable && !s.settled {
			return "no health check has taken the broken path out of service in time"
		}
		if s.reachable {
			return "some requests still take the broken path: its health check is missing or slow, or its target group has no other target"
		}
		return "every path is stopped at " + describeHop(stop)
	case s.stopAmong(s.resolved) != nil:
		return fmt.Sprintf("the resolver still gives the old address, which it caches for up to %v", time.Duration(s.GetRouting().GetTtl()))
	case m.requests.failed == 0:
		return "the health checks have not settled, or an edge or a DNS server does not answer"
	case !m.requests.lastFailure.sent.After(m.resolvedSince):
		return fmt.Sprintf("health checks and DNS needed %v to lead the client to a working path", m.sinceFault(m.resolvedSince).Round(time.Second))
	case s.movedAwayFrom(m.healthy):
		return fmt.Sprintf("DNS gives working addresses, but the client does not resolve the name again, or fails at the new addresses (%v)",
			m.requests.lastFailure.err)
	}
	return fmt.Sprintf("the path works, but the client or the backend fails (%v)", m.requests.lastFailure.err)
}

// wordsByKind holds the noun for each kind of dependency, and the predicate that precedes "only in" and a zone.
var wordsByKind = map[adminv1.DependencyKind]struct{ noun, predicate string }{
	adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT:      {"endpoint", "has an interface"},
	adminv1.DependencyKind_DEPENDENCY_KIND_LOAD_BALANCER: {"load balancer", "serves"},
	adminv1.DependencyKind_DEPENDENCY_KIND_TARGET_GROUP:  {"target group", "has targets"},
	adminv1.DependencyKind_DEPENDENCY_KIND_TARGET:        {noun: "target"},
	adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION:      {"function", "has subnets"},
	adminv1.DependencyKind_DEPENDENCY_KIND_PEERING:       {noun: "peering connection"},
	adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT:    {noun: "attachment"},
	adminv1.DependencyKind_DEPENDENCY_KIND_NAT:           {"NAT device", "runs"},
	adminv1.DependencyKind_DEPENDENCY_KIND_SERVER:        {"server", "runs"},
	adminv1.DependencyKind_DEPENDENCY_KIND_VPC_LINK:      {"VPC link", "has an interface"},
}

// singlePointsOfFailure describes the resources that the fault takes down completely.
func (m *measurement) singlePointsOfFailure() (clauses []string) {
	target := m.fault.On[0]
	onlyPath := !m.current.reachable && len(m.healthy.stops) == 0
	if m.fault.Kind == fault.Region && onlyPath {
		return []string{"every path leads through " + target}
	}
	for _, d := range m.healthy.GetDependencies() {
		if clause := OnlyInZone(d, target); clause != "" {
			clauses = append(clauses, clause)
		} else if d.GetFaultTarget() == target && onlyPath {
			clauses = append(clauses, fmt.Sprintf("every path leads through the %s %s", wordsByKind[d.GetKind()].noun, d.GetName()))
		}
	}
	return clauses
}

// OnlyInZone says that a resource exists only in a zone, or returns an empty string. It ignores single targets, because
// their group counts.
func OnlyInZone(d *adminv1.Dependency, zone string) string {
	words := wordsByKind[d.GetKind()]
	if words.predicate == "" || !slices.Equal(d.GetZones(), []string{zone}) {
		return ""
	}
	return fmt.Sprintf("the %s %s %s only in %s", words.noun, d.GetName(), words.predicate, zone)
}

// routingProblems says why the records of the name do not lead away from the fault.
func (m *measurement) routingProblems() (clauses []string) {
	s := m.current
	for _, c := range s.candidates() {
		switch before := m.healthy.stopAmong(c.GetAddresses()); {
		case c.GetRecord() == "":
		case before != nil:
			clauses = append(clauses, fmt.Sprintf("%s leads to a standby that stops the request at %s", c.GetRecord(), describeHop(before)))
		case !s.reachable || !s.settled:
		case s.stopAmong(c.GetSelected()) != nil && c.GetHealthy():
			clauses = append(clauses, c.GetRecord()+" stays healthy, because "+whyHealthy(c))
		case s.stopAmong(c.GetAddresses()) == nil && !c.GetHealthy():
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
	return "it has no health check, and is no alias with EvaluateTargetHealth"
}
