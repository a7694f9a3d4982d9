package admin

import (
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
)

// inboundResolvers returns the addresses of the inbound Resolver endpoints to which a client has a route, each with its
// address on this host. With real addresses, no DNS server listens at them.
func inboundResolvers(v *state.View, c client) map[string]string {
	if hasRealAddresses(v) {
		return nil
	}
	addresses := map[string]string{}
	for _, at := range reach.InboundInterfaces(v, "") {
		if c.hasRoute(v, at) {
			addresses[at.Address().String()] = at.Bind().String()
		}
	}
	return addresses
}

func inboundResolversInVPC(v *state.View, named namedClient) map[string]string {
	at, found := reach.At(v, named.vpc.GetKey(), named.eni)
	if !found {
		return nil
	}
	return inboundResolvers(v, client{at: at, inVPC: true})
}
