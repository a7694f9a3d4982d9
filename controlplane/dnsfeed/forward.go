package dnsfeed

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// forwardRules returns the Resolver rules that are associated with a VPC.
func forwardRules(v *state.View, vpc state.Key, assigned []string) (all []*dnsv1.ForwardRule) {
	for r := range v.List(statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION, vpc.Account, vpc.Region, vpc.ID+"/") {
		a := r.GetResolverRuleAssociation()
		rule := v.Get(state.Key{
			Type:    statev1.Type_TYPE_RESOLVER_RULE,
			Account: vpc.Account,
			Region:  vpc.Region,
			ID:      a.GetAssociation().GetResolverRuleId(),
		}).GetResolverRule().GetRule()
		if rule == nil {
			continue
		}
		f := &dnsv1.ForwardRule{Id: rule.GetId(), Domain: rule.GetDomainName(), From: a.GetReadyAt()}
		for _, t := range rule.GetTargetIps() {
			ip := t.GetIp() + t.GetIpv6()
			target := &dnsv1.ForwardTarget{Address: net.JoinHostPort(ip, strconv.Itoa(int(t.GetPort()))), Vpc: owner(v, vpc, ip)}
			if address, err := netip.ParseAddr(ip); err == nil && target.GetVpc() == "" {
				target.Assigned = slices.Contains(assigned, address.Unmap().WithZone("").String())
			}
			f.Targets = append(f.Targets, target)
		}
		all = append(all, f)
	}
	slices.SortFunc(all, func(a, b *dnsv1.ForwardRule) int { return strings.Compare(a.GetId(), b.GetId()) })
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

// owner returns the ID of the VPC whose inbound Resolver endpoint has the address ip, or "" if there is
// none. If several VPCs match because their ranges overlap, the lowest ID wins.
func owner(v *state.View, vpc state.Key, ip string) (id string) {
	inboundEndpoints(v, vpc, func(e *statev1.ResolverEndpoint) {
		host := e.GetEndpoint().GetHostVpcId()
		for _, a := range e.GetAddresses() {
			if a.GetIp() == ip && (id == "" || host < id) {
				id = host
			}
		}
	})
	return id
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
