package topology

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// These are a target and a state of routes, as EC2 writes them.
const (
	local  = "local"
	active = "active"
)

// Route returns the hops between two hosts in VPCs that do not depend on a port: routes, peering connections and
// transit gateways, in both directions.
func (n *Network) Route(from, to End) []Hop {
	hops := n.routeHopsOneWay(KindRoute, KindGateway, from, to)
	if Stops(hops) || from.VPC.GetId() == to.VPC.GetId() {
		return hops
	}
	if r, _ := from.RouteTo(to.Address); r.GetVpcPeeringConnectionId() != "" && !hops[0].Unknown {
		detail := fmt.Sprintf("active between %s and %s", from.VPC.GetId(), to.VPC.GetId())
		hops = append(hops, Hop{Kind: KindPeering, Subject: r.GetVpcPeeringConnectionId(), Passes: true, Detail: detail})
	}
	return append(hops, n.routeHopsOneWay(KindBack, KindGatewayBack, to, from)...)
}

// routeHopsOneWay checks the routes for the packets in one direction: the route table of the sender's subnet and, if
// that table leads to a transit gateway, the route table of each gateway on the way.
func (n *Network) routeHopsOneWay(routeKind, gatewayKind string, from, to End) []Hop {
	if hop, isUnknown := from.unloadedRoute(routeKind, to.Address); isUnknown {
		return []Hop{hop}
	}
	hop := Hop{Kind: routeKind, Subject: from.routeTable().GetRouteTableId()}
	r, prefix := from.RouteTo(to.Address)
	if r == nil {
		hop.Detail = fmt.Sprintf("the table of %s has no route to %s", from.Subnet, to.Address)
		hop.markUnknownIf(from.hasRouteToPlaceholder())
		return []Hop{hop}
	}
	hop.Detail = prefix.String() + " → " + RouteTarget(r)
	hop.CIDR = prefix.String()
	hop.LeadsTo = RouteTarget(r)
	hop.markUnknownIf(r.GetGatewayId() != local && from.hasRouteToPlaceholder())
	switch {
	case r.GetState() != active:
		hop.Detail += " is a blackhole" + n.whyBlackhole(from.VPC, r)
	case r.GetTransitGatewayId() != "":
		hop.Passes = true
		return append([]Hop{hop}, n.gatewayHops(r.GetTransitGatewayId(), gatewayKind, from, to)...)
	case r.GetGatewayId() == local && from.VPC.GetId() == to.VPC.GetId():
		hop.Passes = true
	case r.GetGatewayId() == local:
		hop.Detail += " stays in " + from.VPC.GetId()
	case from.VPC.GetPeerings()[r.GetVpcPeeringConnectionId()].GetVpc() == to.VPC.GetId():
		hop.Passes = true
	default:
		hop.Detail += " does not lead to " + to.VPC.GetId()
	}
	return []Hop{hop}
}

func (n *Network) whyBlackhole(vpc *edgev1.VpcNetwork, r *ec2v1.Route) string {
	if id := r.GetTransitGatewayId(); id != "" {
		return ": " + whyNoRoute(n.Gateway(id), vpc.GetId())
	}
	id := r.GetVpcPeeringConnectionId()
	if id == "" {
		return ""
	}
	if p := vpc.GetPeerings()[id]; p != nil {
		return ": the peering connection is " + p.GetStatus()
	}
	return ": the peering connection does not exist"
}

// nextVPC returns the ID of the other VPC to which a host's routes lead for an address, or "".
func (n *Network) nextVPC(from End, to netip.Addr) string {
	r, _ := from.RouteTo(to)
	if id := r.GetTransitGatewayId(); id != "" {
		_, vpc := n.GatewayExit(id, from.VPC.GetId(), to)
		return vpc
	}
	return from.VPC.GetPeerings()[r.GetVpcPeeringConnectionId()].GetVpc()
}

// RouteTo returns the route that a host uses for an address, or nil if there is none. The longest prefix
// wins. Among equal prefixes, a route to a range wins over a route to a prefix list.
func (e End) RouteTo(to netip.Addr) (best *ec2v1.Route, prefix netip.Prefix) {
	consider := func(r *ec2v1.Route, cidr string) {
		p, err := netip.ParsePrefix(cidr)
		if err == nil && p.Contains(to) && (best == nil || p.Bits() > prefix.Bits()) {
			best = r
			prefix = p
		}
	}
	routes := e.routeTable().GetRoutes()
	for _, r := range routes {
		consider(r, r.GetDestinationCidrBlock()+r.GetDestinationIpv6CidrBlock())
	}
	for _, r := range routes {
		for _, cidr := range e.VPC.GetPrefixLists()[r.GetDestinationPrefixListId()].GetCidrs() {
			consider(r, cidr)
		}
	}
	return best, prefix
}

// RouteTarget returns the ID of a route's target.
func RouteTarget(r *ec2v1.Route) string {
	return cmp.Or(r.GetGatewayId(), r.GetEgressOnlyInternetGatewayId(), r.GetNatGatewayId(), r.GetNetworkInterfaceId(),
		r.GetVpcPeeringConnectionId(), r.GetTransitGatewayId(),
		r.GetInstanceId(), r.GetLocalGatewayId(), r.GetCarrierGatewayId(), r.GetCoreNetworkArn())
}

// internetRoute checks that the answers from a public address can leave their subnet.
func internetRoute(from End) Hop {
	hop := Hop{Kind: KindBack, Subject: from.routeTable().GetRouteTableId()}
	for _, r := range from.routeTable().GetRoutes() {
		if r.GetDestinationCidrBlock() == everywhere && strings.HasPrefix(r.GetGatewayId(), "igw-") && r.GetState() == active {
			hop.Passes = true
			hop.Detail = everywhere + " → " + r.GetGatewayId()
			hop.CIDR = everywhere
			hop.LeadsTo = r.GetGatewayId()
			return hop
		}
	}
	if unknown, isUnknown := from.unloadedRoute(KindBack, anyPublicAddress); isUnknown {
		return unknown
	}
	hop.Detail = fmt.Sprintf("the table of %s has no route from %s to an internet gateway", from.Subnet, everywhere)
	return hop
}
