package topology

import (
	"fmt"
	"net/netip"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// gatewayHop checks whether a transit gateway takes packets from one host to the VPC of another.
func gatewayHop(g *edgev1.TransitGateway, kind string, from, to End) Hop {
	entry := g.GetAttachments()[from.VPC.GetId()]
	hop := Hop{Kind: kind, Subject: entry.GetId()}
	if AttachmentSubnet(g, from.VPC, from.zone()) == "" {
		hop.Detail = fmt.Sprintf("the attachment of %s has no subnet in %s, the availability zone of %s",
			from.VPC.GetId(), from.zone(), from.Address)
		return hop
	}
	if entry.GetTable() == "" {
		hop.Detail = fmt.Sprintf("the attachment of %s is not associated with a route table of %s", from.VPC.GetId(), g.GetId())
		return hop
	}
	hop.Subject = entry.GetTable()
	hop.GatewayOwner = g.GetAccount()
	route, prefix := gatewayRoute(g.GetTables()[entry.GetTable()], to.Address)
	switch {
	case route == nil:
		hop.Detail = fmt.Sprintf("the table has no route to %s: %s", to.Address, whyNoRoute(g, to.VPC.GetId()))
		return hop
	case route.GetVpc() == "":
		hop.Detail = prefix + " is a blackhole"
		return hop
	}
	hop.Detail = fmt.Sprintf("%s → %s (%s)", prefix, g.GetAttachments()[route.GetVpc()].GetId(), route.GetType())
	hop.Passes = route.GetVpc() == to.VPC.GetId()
	if !hop.Passes {
		hop.Detail += fmt.Sprintf(" leads to %s, not to %s", route.GetVpc(), to.VPC.GetId())
	}
	return hop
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
