package admin

import (
	"slices"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
)

// inboundResolvers returns the addresses of the inbound Resolver endpoints to which a client has a route, each with its
// address on this host. With real addresses, no DNS server listens at them.
func inboundResolvers(v *state.View, hasRoute func(to reach.Interface) bool) map[string]string {
	if reach.HasRealAddresses(v) {
		return nil
	}
	addresses := map[string]string{}
	for _, at := range reach.InboundInterfaces(v, "") {
		if hasRoute(at) {
			addresses[at.Address().String()] = at.Bind().String()
		}
	}
	return addresses
}

func inboundResolversInVPC(v *state.View, named lookup.Client) map[string]string {
	at, found := reach.At(v, named.VPC.GetKey(), named.Interface)
	if !found {
		return nil
	}
	return inboundResolvers(v, func(to reach.Interface) bool { return reach.HasRoute(v, at, to) })
}

// inboundResolversOnPrem is like inboundResolvers, for a client with routes to the VPCs with the given IDs.
func inboundResolversOnPrem(v *state.View, routes []string) map[string]string {
	return inboundResolvers(v, func(to reach.Interface) bool { return slices.Contains(routes, to.VPC().GetId()) })
}
