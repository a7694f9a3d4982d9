package trace

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/display/dnswords"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// unresolvedHop returns the hop that stops a request whose lookup ends without an address.
func (t *trace) unresolvedHop(o *dnsv1.Outcome) reach.Hop {
	for _, link := range o.GetLinks() {
		if link.GetOutage() != "" {
			return lostLookup(t.target.host, link)
		}
	}
	rcode := o.GetResult().GetRcode()
	hop := reach.Hop{Kind: hopkind.Name, Subject: t.target.host, Reason: reasonsOfRcodes[rcode], Detail: "does not resolve (" + rcode + ")"}
	if causes := t.causes().Name(t.target.host, t.client.vpc()); len(causes) > 0 {
		hop.Detail += ". " + strings.Join(causes, " ")
	} else {
		hop.Command = "postern dns explain " + t.target.host + " --at " + t.client.resolver()
	}
	return hop
}

var reasonsOfRcodes = map[string]hopv1.Reason{
	"NOERROR":  hopv1.Reason_REASON_NO_ADDRESS,
	"NXDOMAIN": hopv1.Reason_REASON_NO_SUCH_NAME,
	"REFUSED":  hopv1.Reason_REASON_NAME_NOT_SERVED,
	"SERVFAIL": hopv1.Reason_REASON_LOOKUP_FAILS,
}

// lostLookup returns the hop of a name that an outage keeps from resolving.
func lostLookup(name string, link *dnsv1.Link) reach.Hop {
	detail := "does not resolve, because " + dnswords.Outage(link)
	return reach.Hop{Kind: hopkind.Outage, Subject: name, Faults: []string{link.GetOutage()}, Detail: detail}
}

// followForwardings surveys the Resolver rules on the way of the target's name, and adds a stopped path for each name that
// a rule fails to forward. It reports whether there is such a name.
func (t *trace) followForwardings(explained *adminv1.ExplainNameResponse) (stopped bool) {
	for _, server := range explained.GetServers() {
		for _, f := range server.GetExplanation().GetPlaces()[0].GetRouting().GetForwardings() {
			t.survey.addResolverRule(f.GetRule())
			t.passFilteredEndpoints(f.GetRule())
			if !f.GetFails() {
				continue
			}
			stopped = true
			detail := "does not resolve, because no target of the Resolver rule " + f.GetRule() + " answers"
			hop := reach.Hop{Kind: hopkind.Name, Subject: f.GetName(), Reason: hopv1.Reason_REASON_LOOKUP_FAILS, Detail: detail}
			if f.GetOutage() != "" {
				hop = lostLookup(f.GetName(), &dnsv1.Link{Rule: f.GetRule(), Outage: f.GetOutage()})
			}
			addHops(t.newPath(f.GetName()), hop)
		}
	}
	return stopped
}

// passFilteredEndpoints notes the inbound endpoints of a rule at which AWS would drop queries. Postern lets them pass.
func (t *trace) passFilteredEndpoints(id string) {
	rule := t.view.Find(statev1.Type_TYPE_RESOLVER_RULE, "", id)
	for _, target := range rule.GetResolverRule().GetRule().GetTargetIps() {
		if way := reach.Forwards(t.view, rule, target.GetIp()+target.GetIpv6(), target.GetPort()); way.IsFilteredOnAWS(t.view) {
			t.pass(t.view.Find(statev1.Type_TYPE_RESOLVER_ENDPOINT, "", way.Inbound))
		}
	}
}

// followDirectQuery adds to p the hops from the client to an interface of an inbound Resolver endpoint. Routes and outages
// apply to the queries, but network ACLs and security groups do not.
func (t *trace) followDirectQuery(p *adminv1.ConnectionPath, endpoint string, to reach.Interface) {
	if t.survey != nil {
		t.survey.addResolverEndpoint(endpoint, to)
	}
	addHops(p, slices.DeleteFunc(t.network(to, reach.DNSPort), func(hop reach.Hop) bool {
		return hop.Kind == reach.KindACL || hop.Kind == reach.KindEgress || hop.Kind == reach.KindIngress
	})...)
	switch {
	case !p.GetReached():
	case t.target.port != reach.DNSPort:
		addHops(p, reach.Hop{Kind: hopkind.Port, Detail: "an inbound Resolver endpoint answers only on port 53"})
	default:
		addUnchecked(p, reach.KindIngress, "", "Postern does not filter DNS queries. On AWS, security groups and network ACLs must allow them")
	}
	p.ConnectionFails = !p.GetReached()
}

// addResolverRule records what carries the queries of a rule to each of its targets, whether or not it works now.
func (s *survey) addResolverRule(id string) {
	rule := s.view.Find(statev1.Type_TYPE_RESOLVER_RULE, "", id)
	for _, target := range rule.GetResolverRule().GetRule().GetTargetIps() {
		way := reach.Forwards(s.view, rule, target.GetIp()+target.GetIpv6(), target.GetPort())
		if way.Blocked != nil && s.view.Settings().GetStrict() {
			continue
		}
		for _, from := range way.From {
			s.addResolverEndpoint(way.Outbound, from)
			s.addQueryPath(from, way)
		}
		switch {
		case way.Inbound != "":
			s.addResolverEndpoint(way.Inbound, way.To)
		case way.Server != nil:
			s.addServer(way.To)
		default:
			s.addGap("The DNS server %s, which is outside the simulation.", way.Address())
		}
	}
}

// addQueryPath records the links between an interface of an outbound endpoint and a rule's target.
func (s *survey) addQueryPath(from reach.Interface, way reach.Forwarding) {
	switch {
	case way.To.VPC() != nil:
		s.addCarriers(from.End(s.view), way.To.End(s.view))
	case way.LeavesVPC():
		s.addWayOut(client{at: from, inVPC: true}, way.Address())
	}
}

func (s *survey) addResolverEndpoint(id string, at reach.Interface) {
	if s.hidden(at.VPC()) {
		direction, _, _ := strings.Cut(strings.TrimPrefix(id, "rslvr-"), "-")
		id = "for " + direction + "bound queries of account " + at.VPC().GetAccount()
	}
	s.add(adminv1.DependencyKind_DEPENDENCY_KIND_RESOLVER_ENDPOINT, id, at.VPC().GetRegion(), at.Zone())
}
