package snapshot

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Edges of earlier releases cannot evaluate the facts about VPCs. This file lists the results of package topology in the
// fields that those edges read. A client whose connections pass only in part is not listed.
//
// The clients in a destination's own VPC are always listed, so that an edge can be rolled back with its cache. Listing
// the clients in other VPCs takes time in proportion to the whole network, and happens only while an old edge is
// registered.

func hasLegacyEdges(v *state.View) bool {
	type key struct{}
	return state.Memoize(v, key{}, func(v *state.View) bool {
		return len(v.Where(statev1.Type_TYPE_PLACE, func(r *statev1.Record) bool {
			return r.GetPlace().GetKind() == "edge" && !r.GetPlace().GetReadsNetworks()
		})) > 0
	})
}

func legacyCandidateClients(v *state.View, to topology.End) []topology.End {
	clients := topology.LocalClients(to.VPC)
	if hasLegacyEdges(v) {
		clients = append(clients, reach.Topology(v).RemoteClients(to)...)
	}
	return clients
}

// legacyRoutedClients returns the clients outside a VPC that have a route to its endpoints.
func (b *Builder) legacyRoutedClients(v *state.View, vpc *edgev1.VpcNetwork) []*edgev1.Client {
	byBind := map[string]*edgev1.Client{}
	for _, address := range vpc.GetOnPremises() {
		bind := b.hostBindAddress(netx.OnPremOctet, address)
		byBind[bind] = &edgev1.Client{Address: address, BindAddress: bind}
	}
	for _, to := range topology.LocalClients(vpc) {
		if to.Kind != topology.Passive || b.AsIs || !hasLegacyEdges(v) {
			continue
		}
		for _, from := range reach.Topology(v).RemoteClients(to) {
			bind := from.Bind().String()
			byBind[bind] = cmp.Or(byBind[bind], &edgev1.Client{Address: from.Address.String(), BindAddress: bind})
			byBind[bind].Reaches = append(byBind[bind].Reaches, to.Address.String())
		}
	}
	return slices.SortedFunc(maps.Values(byBind), func(a, b *edgev1.Client) int {
		return strings.Compare(a.GetBindAddress(), b.GetBindAddress())
	})
}

// setLegacyEndpointFilters adds the admitted ranges to an endpoint.
func setLegacyEndpointFilters(v *state.View, m *edgev1.VpcEndpoint) {
	admitted := make([][]string, len(m.Enis))
	for i, eni := range m.Enis {
		if address, err := netip.ParseAddr(eni.GetAddress()); err == nil {
			to := topology.Host(reach.VPCFacts(v, m.GetVpcId()), address)
			admitted[i] = reach.Topology(v).AdmittedRanges(legacyCandidateClients(v, to), to, httpsPort)
		}
	}
	m.IngressCidrs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(admitted...))))
	for i, ranges := range admitted {
		if len(ranges) == len(m.IngressCidrs) {
			continue
		}
		filter := &edgev1.PacketFilter{}
		for _, cidr := range ranges {
			filter.Rules = append(filter.Rules, &edgev1.PacketRule{Cidr: cidr, Allow: true})
		}
		filter.Rules = append(filter.Rules, &edgev1.PacketRule{Cidr: "0.0.0.0/0"}, &edgev1.PacketRule{Cidr: "::/0"})
		m.Enis[i].Filters = []*edgev1.PacketFilter{filter}
	}
}

// setLegacyEntranceClients adds the admitted clients to the entrance of a load balancer's node.
func (b *Builder) setLegacyEntranceClients(v *state.View, m *edgev1.Entrance, node topology.End, port int32) {
	n := reach.Topology(v)
	switch {
	case m.GetPublicAddress() != "":
		if topology.Obstacle(n.FromInternet(node, port)).Loss == 0 {
			// Clients in VPCs reach a public address through the internet too.
			m.Cidrs = []string{"127.0.0.0/8"}
		}
	case b.AsIs:
		m.Cidrs = n.AdmittedRanges(legacyCandidateClients(v, node), node, port)
	default:
		m.Clients = map[string]string{}
		for _, from := range legacyCandidateClients(v, node) {
			if topology.Obstacle(n.Connect(from, node, port)).Loss == 0 {
				m.Clients[from.Bind().String()] = from.Address.String()
			}
		}
		if m.GetPrivateLink() != "" {
			m.Clients[m.GetPrivateLink()] = node.Address.String()
		}
	}
}

// legacyEgressRestrictedClients returns the addresses, on this host, of the clients whose egress rules keep them from
// public APIs.
func legacyEgressRestrictedClients(v *state.View) []string {
	if !v.Settings().GetStrict() || !hasLegacyEdges(v) {
		return nil
	}
	var all []string
	for _, c := range reach.Restricted(v) {
		all = append(all, c.End(v).Bind().String())
	}
	slices.Sort(all)
	return all
}
