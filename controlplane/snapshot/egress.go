package snapshot

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// restrictedClients returns the clients whose egress rules edges must enforce. Without --strict there are none.
func restrictedClients(v *state.View) []reach.Interface {
	if !v.Settings().GetStrict() {
		return nil
	}
	return reach.Restricted(v)
}

// egressFilters returns a filter that drops the clients whose egress rules forbid a connection to an endpoint's
// interface, or nil if there are no such clients.
func egressFilters(v *state.View, clients []reach.Interface, vpc *statev1.Record, eni *ec2v1.NetworkInterface) []*edgev1.PacketFilter {
	if len(clients) == 0 {
		return nil
	}
	to, ok := reach.At(v, vpc.GetKey(), eni)
	if !ok {
		return nil
	}
	filter := &edgev1.PacketFilter{}
	for _, from := range clients {
		if reach.EgressStops(v, from, to, httpsPort) {
			only := netip.PrefixFrom(from.Address(), from.Address().BitLen())
			filter.Rules = append(filter.Rules, &edgev1.PacketRule{Cidr: only.String()})
		}
	}
	if len(filter.Rules) == 0 {
		return nil
	}
	return []*edgev1.PacketFilter{filter}
}

// offlineClients returns the addresses, on this host, of the clients whose egress rules keep them from public APIs.
func (b *Builder) offlineClients(v *state.View) []string {
	var all []string
	for _, c := range restrictedClients(v) {
		octet := v.Get(state.KeyOf(c.VPC())).GetVpc().GetLoopbackOctet()
		all = append(all, b.bind(octet, c.Address().String()))
	}
	slices.Sort(all)
	return all
}
