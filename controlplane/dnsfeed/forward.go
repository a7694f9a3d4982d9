package dnsfeed

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/model/share"
	"github.com/posternhq/postern/controlplane/state"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// forwardRules returns the Resolver rules that are associated with a VPC.
func forwardRules(v *state.View, vpc state.Key) (all []*dnsv1.ForwardRule) {
	for r := range v.List(statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION, vpc.Account, vpc.Region, vpc.ID+"/") {
		a := r.GetResolverRuleAssociation()
		// The rule of another account stops applying when it is deleted or no longer shared.
		record := share.ResolverRule(v, vpc.Account, vpc.Region, a.GetAssociation().GetResolverRuleId())
		rule := record.GetResolverRule().GetRule()
		if rule == nil {
			continue
		}
		f := &dnsv1.ForwardRule{Id: rule.GetId(), Domain: rule.GetDomainName(), From: a.GetReadyAt()}
		for _, t := range rule.GetTargetIps() {
			target := forwardTarget(v, state.KeyOf(record.GetKey()), t.GetIp()+t.GetIpv6(), t.GetPort())
			f.Targets = append(f.Targets, target)
		}
		all = append(all, f)
	}
	slices.SortFunc(all, func(a, b *dnsv1.ForwardRule) int { return strings.Compare(a.GetId(), b.GetId()) })
	return all
}

// location says where the queries for a rule's target go. Its fields are those of dnsv1.ForwardTarget.
type location struct {
	vpc      string
	assigned bool
	outage   string
	server   string
	from     string
}

// forwardTarget describes one target of a rule. Many VPCs can share a rule, and they are rebuilt only if the target's
// location changes.
func forwardTarget(v *state.View, rule state.Key, ip string, port int32) *dnsv1.ForwardTarget {
	type key struct {
		rule state.Key
		ip   string
		port int32
	}
	at := state.MemoizeStable(v, key{rule, ip, port}, func(v *state.View) location {
		return locateTarget(v, reach.Forwards(v, v.Get(rule), ip, port))
	})
	return &dnsv1.ForwardTarget{
		Address:  net.JoinHostPort(ip, strconv.Itoa(int(port))),
		Vpc:      at.vpc,
		Assigned: at.assigned,
		Outage:   at.outage,
		Server:   at.server,
		From:     at.from,
	}
}

// locateTarget returns the location at the end of a way. Queries for an assigned address never go to the real network.
func locateTarget(v *state.View, way reach.Forwarding) location {
	if way.Blocked != nil && v.Settings().GetStrict() {
		return location{assigned: true}
	}
	switch sender, stop := way.Sender(v); {
	case stop != nil:
		return location{assigned: true, outage: stop.GetFault()}
	case way.VPC != "":
		return location{vpc: way.VPC}
	case way.Server != nil:
		server := net.JoinHostPort(way.Server.GetAddress(), strconv.Itoa(int(way.Server.GetPort())))
		return location{assigned: true, server: server, from: sender.Bind().String()}
	}
	return location{assigned: reach.IsAssigned(v, way.Address())}
}

// regionOutage returns the fault that has taken a region down, or "". Other outages do not rebuild the region's VPCs.
func regionOutage(v *state.View, region string) string {
	type key string
	return state.MemoizeStable(v, key(region), func(v *state.View) string {
		return reach.Outages(v).InRegion(region).Total().GetFault()
	})
}

// inboundOutages returns the direct queries that outages keep from a VPC's inbound endpoints.
func inboundOutages(v *state.View, vpc string) (all []*dnsv1.InboundOutage) {
	for _, at := range reach.InboundInterfaces(v, vpc) {
		address := at.Address().String()
		if reach.Topology(v).OutagesAt(at.End(v)).Total() != nil {
			all = append(all, &dnsv1.InboundOutage{Address: address})
			continue
		}
		for _, client := range reach.CutOffClients(v, at) {
			all = append(all, &dnsv1.InboundOutage{Address: address, Source: client.Bind().String()})
		}
	}
	return all
}

// inboundEndpoints calls yield with the inbound endpoints of an account and region.
func inboundEndpoints(v *state.View, in state.Key, yield func(*statev1.ResolverEndpoint)) {
	for r := range v.List(statev1.Type_TYPE_RESOLVER_ENDPOINT, in.Account, in.Region, "") {
		if e := r.GetResolverEndpoint(); e.GetEndpoint().GetDirection() == "INBOUND" {
			yield(e)
		}
	}
}

// inbound returns the addresses of a VPC's inbound endpoints.
func inbound(v *state.View, vpc state.Key) (all []string) {
	inboundEndpoints(v, vpc, func(e *statev1.ResolverEndpoint) {
		if e.GetEndpoint().GetHostVpcId() != vpc.ID {
			return
		}
		for _, a := range e.GetAddresses() {
			all = append(all, a.GetIp())
		}
	})
	slices.Sort(all)
	return all
}
