package dnsfeed

import (
	"net"
	"net/netip"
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
			ip := t.GetIp() + t.GetIpv6()
			target := &dnsv1.ForwardTarget{Address: net.JoinHostPort(ip, strconv.Itoa(int(t.GetPort())))}
			target.Vpc, target.Assigned = locateTarget(v, state.KeyOf(record.GetKey()), ip, t.GetPort())
			f.Targets = append(f.Targets, target)
		}
		all = append(all, f)
	}
	slices.SortFunc(all, func(a, b *dnsv1.ForwardRule) int { return strings.Compare(a.GetId(), b.GetId()) })
	return all
}

// locateTarget returns the VPC whose inbound endpoint receives the queries for a rule's target. Without such a VPC, it
// reports whether the target's address is simulated, so that the queries must not go to the real network. Many VPCs can
// share a rule, and they are rebuilt only if this result changes.
func locateTarget(v *state.View, rule state.Key, ip string, port int32) (vpc string, assigned bool) {
	type key struct {
		rule state.Key
		ip   string
		port int32
	}
	type location struct {
		vpc      string
		assigned bool
	}
	found := state.MemoizeStable(v, key{rule, ip, port}, func(v *state.View) location {
		way := reach.Forwards(v, v.Get(rule), ip, port)
		switch {
		case way.Blocked != nil && v.Settings().GetStrict():
			return location{assigned: true}
		case way.VPC != "":
			return location{vpc: way.VPC}
		}
		address, err := netip.ParseAddr(ip)
		return location{assigned: err == nil && reach.IsAssigned(v, address)}
	})
	return found.vpc, found.assigned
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
