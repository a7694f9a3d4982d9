package reach

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// dnsPort is the only port on which an inbound Resolver endpoint listens.
const dnsPort = 53

// Forwarding is the way of the queries that a Resolver rule sends to one of its targets.
type Forwarding struct {
	// VPC is the ID of the inbound endpoint's VPC, or "" if the rule's target is no such endpoint.
	VPC string
	// Blocked is the hop that stops the queries on AWS, or nil if no hop is known to stop them.
	Blocked *Hop
}

// Forwards finds the inbound Resolver endpoint that has the address of one of a rule's targets. It prefers an endpoint
// to which the routes of the rule's outbound endpoint lead. Failing that, it returns an endpoint in the rule's own
// account, together with the hop that blocks the queries.
func Forwards(v *state.View, rule *statev1.Record, target string, port int32) Forwarding {
	k := state.KeyOf(rule.GetKey())
	outbound := v.Get(beside(k, statev1.Type_TYPE_RESOLVER_ENDPOINT, rule.GetResolverRule().GetRule().GetResolverEndpointId()))
	var found Forwarding
	for r := range v.All(statev1.Type_TYPE_RESOLVER_ENDPOINT) {
		endpoint := r.GetResolverEndpoint().GetEndpoint()
		if endpoint.GetDirection() != "INBOUND" || port != dnsPort {
			continue
		}
		for _, to := range resolverInterfaces(v, r, target) {
			way := Forwarding{VPC: endpoint.GetHostVpcId()}
			for _, from := range resolverInterfaces(v, outbound, "") {
				hops := Network(v, from, to)
				if !stops(hops) {
					return Forwarding{VPC: way.VPC}
				}
				way.Blocked = &hops[len(hops)-1]
			}
			own := r.GetKey().GetAccount() == k.Account && r.GetKey().GetRegion() == k.Region
			if own && (found.VPC == "" || way.VPC < found.VPC) {
				found = way
			}
		}
	}
	if found.VPC == "" && isVacant(v, resolverInterfaces(v, outbound, ""), target) {
		found.Blocked = &Hop{Kind: KindRoute, Subject: target, Detail: "lies in a VPC, but belongs to no network interface"}
	}
	return found
}

// isVacant reports whether an address lies in the VPC of one of the senders, or in a connected VPC, and belongs to
// nothing there.
func isVacant(v *state.View, senders []Interface, target string) bool {
	address, err := netip.ParseAddr(target)
	if err != nil || len(senders) == 0 || v.Settings().GetAddresses() == "as-is" {
		return false
	}
	return InConnectedVPC(v, senders[0], address) && !IsAssigned(v, address)
}

// IsAssigned reports whether the cluster has assigned an address to a simulated resource.
func IsAssigned(v *state.View, address netip.Addr) bool {
	type key struct{}
	return slices.Contains(state.Memoize(v, key{}, state.AssignedAddresses), address.Unmap().WithZone("").String())
}

func beside(k state.Key, t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: k.Account, Region: k.Region, ID: id}
}

// resolverInterfaces returns the interface of a Resolver endpoint that has an address, or all its interfaces if the
// address is empty.
func resolverInterfaces(v *state.View, endpoint *statev1.Record, address string) []Interface {
	k := endpoint.GetKey()
	wanted := map[string]bool{}
	for _, a := range endpoint.GetResolverEndpoint().GetAddresses() {
		if address == "" || a.GetIp() == address {
			wanted[a.GetIp()] = true
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	var all []Interface
	vpc := endpoint.GetResolverEndpoint().GetEndpoint().GetHostVpcId()
	for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), vpc+"/") {
		if !wanted[r.GetNetworkInterface().GetPrivateIpAddress()] {
			continue
		}
		if at, ok := At(v, k, r.GetNetworkInterface()); ok {
			all = append(all, at)
		}
	}
	return all
}
