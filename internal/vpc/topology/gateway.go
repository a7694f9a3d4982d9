package topology

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// crossing is the passage of a packet through one transit gateway.
type crossing struct {
	gateway *edgev1.TransitGateway
	// source is the ID of the VPC or the peered gateway from which the packet arrives, and entry is its attachment.
	source string
	entry  *edgev1.TransitAttachment
	// route is nil if the entry's route table has no route for the packet.
	route  *edgev1.TransitRoute
	prefix string
}

// exitAttachment returns the attachment through which the packet leaves the gateway, or nil if the gateway drops it.
func (c crossing) exitAttachment() *edgev1.TransitAttachment {
	return cmp.Or(c.gateway.GetAttachments()[c.route.GetVpc()], c.gateway.GetPeers()[c.route.GetPeer()])
}

// gatewayCrossings follows a packet from a VPC through a gateway and its peers. The result is never empty. Its last route
// leads to a peer only if the routes form a loop.
func (n *Network) gatewayCrossings(gateway, vpc string, to netip.Addr) []crossing {
	var all []crossing
	c := crossing{gateway: n.Gateway(gateway), source: vpc}
	c.entry = c.gateway.GetAttachments()[vpc]
	isRepeated := func(earlier crossing) bool {
		return earlier.gateway.GetId() == c.gateway.GetId() && earlier.source == c.source
	}
	for !slices.ContainsFunc(all, isRepeated) {
		c.route, c.prefix = gatewayRoute(c.gateway.GetTables()[c.entry.GetTable()], to)
		all = append(all, c)
		if c.route.GetPeer() == "" {
			break
		}
		c = crossing{gateway: n.Gateway(c.route.GetPeer()), source: c.gateway.GetId()}
		c.entry = c.gateway.GetPeers()[c.source]
	}
	return all
}

// GatewayExit returns the last gateway that a VPC's packets for an address reach after they have entered a gateway,
// and the ID of the VPC to which it delivers them. That ID is "" if the packets are dropped.
func (n *Network) GatewayExit(gateway, vpc string, to netip.Addr) (*edgev1.TransitGateway, string) {
	all := n.gatewayCrossings(gateway, vpc, to)
	last := all[len(all)-1]
	return last.gateway, last.route.GetVpc()
}

// gatewayHops checks whether a transit gateway and its peers take packets from one host to the VPC of another.
func (n *Network) gatewayHops(gateway, kind string, from, to End) []Hop {
	all := n.gatewayCrossings(gateway, from.VPC.GetId(), to.Address)
	if AttachmentSubnet(all[0].gateway, from.VPC, from.availabilityZone()) == "" {
		detail := fmt.Sprintf("the attachment of %s has no subnet in %s, the availability zone of %s",
			from.VPC.GetId(), from.availabilityZone(), from.Address)
		return []Hop{{Kind: kind, Subject: all[0].entry.GetId(), Detail: detail}}
	}
	var hops []Hop
	for _, c := range all {
		hops = append(hops, c.routeHop(kind, to))
	}
	if last := len(all) - 1; all[last].route.GetPeer() != "" {
		hops[last].Passes = false
		hops[last].Detail += " again: the static routes form a loop"
	}
	return hops
}

// routeHop checks whether the gateway passes the packet on to a peer or to the VPC of a host.
func (c crossing) routeHop(kind string, to End) Hop {
	if c.entry.GetTable() == "" {
		detail := fmt.Sprintf("the attachment of %s is not associated with a route table of %s", c.source, c.gateway.GetId())
		return Hop{Kind: kind, Subject: c.entry.GetId(), Detail: detail}
	}
	hop := Hop{Kind: kind, Subject: c.entry.GetTable(), GatewayOwner: c.gateway.GetAccount(), CIDR: c.prefix}
	switch {
	case c.route == nil:
		hop.Detail = fmt.Sprintf("the table has no route to %s: %s", to.Address,
			cmp.Or(whyNoPeerRoute(c.gateway, to.VPC), whyNoRoute(c.gateway, to.VPC.GetId())))
		return hop
	case c.exitAttachment() == nil:
		hop.Detail = c.prefix + " is a blackhole"
		return hop
	}
	hop.Detail = fmt.Sprintf("%s → %s (%s)", c.prefix, c.exitAttachment().GetId(), c.route.GetType())
	switch {
	case c.route.GetPeer() != "":
		hop.Passes = true
		hop.Detail += " leads to the peer " + c.route.GetPeer()
		hop.LeadsTo = c.route.GetPeer()
	case c.route.GetVpc() == to.VPC.GetId():
		hop.Passes = true
	default:
		hop.Detail += fmt.Sprintf(" leads to %s, not to %s", c.route.GetVpc(), to.VPC.GetId())
	}
	return hop
}

// whyNoPeerRoute explains why a gateway has no route to a VPC that is attached only to a peer. It returns "" for other VPCs.
func whyNoPeerRoute(g *edgev1.TransitGateway, vpc *edgev1.VpcNetwork) string {
	if g.GetAttachments()[vpc.GetId()] != nil {
		return ""
	}
	for _, id := range vpc.GetGateways() {
		switch a := g.GetPeers()[id]; {
		case a.GetAvailable():
			return "a peering attachment propagates no routes, so add a static route to " + a.GetId()
		case a != nil:
			return "the peering attachment " + a.GetId() + " has not been accepted"
		}
	}
	return ""
}

// withPeers returns the IDs of gateways, and of all gateways that a chain of available peering attachments joins to them.
func (n *Network) withPeers(gateways []string) []string {
	all := slices.Clone(gateways)
	for i := 0; i < len(all); i++ {
		for id, a := range n.Gateway(all[i]).GetPeers() {
			if a.GetAvailable() && !slices.Contains(all, id) {
				all = append(all, id)
			}
		}
	}
	return all
}

// gatewayRoute returns the route with the longest prefix that contains an address, or nil.
func gatewayRoute(table *edgev1.TransitTable, to netip.Addr) (route *edgev1.TransitRoute, prefix string) {
	for bits := to.BitLen(); bits >= 0 && route == nil; bits-- {
		prefix = netip.PrefixFrom(to, bits).Masked().String()
		route = table.GetRoutes()[prefix]
	}
	return route, prefix
}

// whyNoRoute explains why a route table of a gateway has no propagated route to a VPC.
func whyNoRoute(g *edgev1.TransitGateway, vpc string) string {
	a := g.GetAttachments()[vpc]
	switch {
	case g == nil:
		return "the transit gateway does not exist"
	case a == nil:
		return fmt.Sprintf("%s is not attached to %s", vpc, g.GetId())
	case !a.GetAvailable():
		return "the gateway's owner has not accepted the attachment " + a.GetId()
	}
	return fmt.Sprintf("the attachment %s of %s does not propagate to it", a.GetId(), vpc)
}

// AttachmentSubnet returns the subnet that a VPC's attachment has in an availability zone, or "".
func AttachmentSubnet(g *edgev1.TransitGateway, vpc *edgev1.VpcNetwork, zone string) string {
	for _, id := range g.GetAttachments()[vpc.GetId()].GetSubnets() {
		if vpc.GetSubnets()[id].GetZone() == zone {
			return id
		}
	}
	return ""
}
