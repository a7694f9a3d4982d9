package reach

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Restricted returns the clients whose security groups do not allow TCP port 443 to every address. Egress rules can
// stop no other client. A new security group allows all outbound traffic, so the list is usually short.
func Restricted(v *state.View) []Interface {
	var all []Interface
	open := map[string]bool{}
	isOpen := func(at Interface, group string) bool {
		allows, known := open[group]
		if !known {
			at.groups = []string{group}
			allows = at.ReachesInternet(v)
			open[group] = allows
		}
		return allows
	}
	for r := range v.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		eni := r.GetNetworkInterface()
		// An endpoint opens no connections, and an interface without groups has no rules.
		if eni.GetInterfaceType() == "vpc_endpoint" || len(eni.GetGroups()) == 0 {
			continue
		}
		at, ok := At(v, r.GetKey(), eni)
		if ok && !slices.ContainsFunc(at.groups, func(group string) bool { return isOpen(at, group) }) {
			all = append(all, at)
		}
	}
	return all
}

// ReachesInternet reports whether the interface's egress rules allow TCP port 443 to every IPv4 address. Public APIs
// have no fixed addresses, so only such a rule lets a client call them reliably.
func (i Interface) ReachesInternet(v *state.View) bool {
	k := i.vpc.GetKey()
	for _, id := range i.groups {
		key := state.Key{Type: statev1.Type_TYPE_SECURITY_GROUP, Account: k.GetAccount(), Region: k.GetRegion(), ID: k.GetId() + "/" + id}
		for _, rule := range v.Get(key).GetSecurityGroup().GetRules() {
			p, err := netip.ParsePrefix(rule.GetCidrIpv4())
			if err == nil && p.Bits() == 0 && rule.GetIsEgress() && Covers(rule, httpsPort) {
				return true
			}
		}
	}
	return len(i.groups) == 0
}

// EgressStops reports whether the client's egress rules forbid a connection to a port of another interface, although
// the routes lead there.
func EgressStops(v *state.View, from, to Interface, port int32) bool {
	hop := egress(v, from, to.seenBy(v, from, true), port)
	return (!hop.Passes || hop.Ignored) && !stops(Network(v, from, to))
}

// Groups returns the IDs of the interface's security groups.
func (i Interface) Groups() []string { return i.groups }

// Subnet returns the ID of the interface's subnet.
func (i Interface) Subnet() string { return i.subnet }

// Lenient turns a hop that stops a connection on AWS into the hop that this cluster has: without --strict, the
// connection passes.
func Lenient(v *state.View, hop Hop) Hop {
	hop.Passes = false
	if !v.Settings().GetStrict() {
		hop.Passes = true
		hop.Ignored = true
		hop.Detail += ", which stops the connection on AWS; Postern enforces this only with --strict"
	}
	return hop
}

// OnlyEgressStops reports whether a connection would pass if the client's egress rules allowed it.
func OnlyEgressStops(v *state.View, from, to Interface, port int32) bool {
	return EgressStops(v, from, to, port) && ingress(v, from.seenBy(v, to, false), to, port).Passes
}
