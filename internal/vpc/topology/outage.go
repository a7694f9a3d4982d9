package topology

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/internal/outage"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// OutagesAt returns the outages of a host, its zone and its region.
func (n *Network) OutagesAt(e End) outage.List {
	if len(n.Outages) == 0 || e.VPC == nil {
		return nil
	}
	return n.Outages.AtInterface(e.VPC.GetRegion(), e.zone(), e.VPC.GetInterfaces()[e.Address.String()].GetId())
}

// OutagesBetween returns the outages that affect a connection: those of both ends, and of the links between their VPCs.
func (n *Network) OutagesBetween(from, to End) outage.List {
	if len(n.Outages) == 0 {
		return nil
	}
	// A degraded host responds badly, but its own requests are not affected.
	all := slices.Concat(n.OutagesAt(from).Where(outage.IsTotal), n.OutagesAt(to))
	if from.VPC != nil && to.VPC != nil {
		all = slices.Concat(all, n.outagesInTransit(from, to.Address), n.outagesInTransit(to, from.Address))
	}
	return append(all, n.Outages.OnLinks(n.LinksBetween(from, to)...)...)
}

// LinksBetween returns the IDs of the peering connections and attachments that a connection crosses in either direction.
// The list can contain duplicates and empty strings.
func (n *Network) LinksBetween(from, to End) []string {
	if from.VPC == nil || to.VPC == nil || from.VPC.GetId() == to.VPC.GetId() {
		return nil
	}
	return slices.Concat(n.links(from, to), n.links(to, from))
}

// links returns the IDs of the peering connection or the attachments that packets cross in one direction.
func (n *Network) links(from, to End) []string {
	r, _ := from.RouteTo(to.Address)
	if id := r.GetTransitGatewayId(); id != "" {
		var ids []string
		for _, c := range n.crossings(id, from.VPC.GetId(), to.Address) {
			ids = append(ids, c.entry.GetId(), c.exit().GetId())
		}
		// The two ends of a peering attachment usually have the same ID.
		return slices.Compact(ids)
	}
	return []string{r.GetVpcPeeringConnectionId()}
}

// outagesInTransit returns the outages of the regions of the peered gateways that a host's packets cross.
func (n *Network) outagesInTransit(from End, to netip.Addr) outage.List {
	var all outage.List
	for _, region := range n.TransitRegions(from, to) {
		all = append(all, n.Outages.InRegion(region)...)
	}
	return all
}

// TransitRegions returns the regions of the peered gateways that a host's packets cross in one direction. An invalid
// address stands for a public API.
func (n *Network) TransitRegions(from End, to netip.Addr) []string {
	to = cmp.Or(to, anyPublicAddress)
	r, _ := from.RouteTo(to)
	if r.GetTransitGatewayId() == "" {
		return nil
	}
	var regions []string
	for _, c := range n.crossings(r.GetTransitGatewayId(), from.VPC.GetId(), to)[1:] {
		regions = append(regions, c.gateway.GetRegion())
	}
	return regions
}

// outageHops returns the hops for the outages that affect a connection.
func (n *Network) outageHops(from, to End) []Hop {
	outages := n.OutagesBetween(from, to)
	if total := outages.Total(); total != nil {
		return []Hop{stoppedBy(total)}
	}
	// Load balancers apply the degradations of their own connections. An edge applies and reports those of the requests
	// to an endpoint. Nothing applies them between two programs.
	if to.Kind == Passive || !from.isBalancer() && !to.isBalancer() {
		return nil
	}
	var hops []Hop
	for _, o := range outages {
		if o.GetLink() == "" && !from.isBalancer() {
			// A load balancer is degraded only as the target of another one.
			continue
		}
		failsRequests := o.GetDelayNanos() == 0
		hops = append(hops, Hop{Kind: KindOutage, Passes: true, Partial: failsRequests, Detail: describeOutage(o), Degradation: o})
	}
	return hops
}

// anyPublicAddress stands for a public host whose address is unknown. No prefix list of AWS contains it.
var anyPublicAddress = netip.AddrFrom4([4]byte{192, 88, 99, 1})

// OutagesOnWayOut returns the total outages that keep a host from a public address: those of the host, of the transit
// gateway attachments on its way, and of its NAT device. An invalid address stands for a public API.
func (n *Network) OutagesOnWayOut(from End, to netip.Addr) outage.List {
	if len(n.Outages) == 0 {
		return nil
	}
	links, translator := n.WayOut(from, to)
	all := slices.Concat(n.OutagesAt(from), n.Outages.OnLinks(links...), n.outagesInTransit(from, to), n.OutagesAt(translator))
	return all.Where(outage.IsTotal)
}

// WayOut returns the IDs of the attachments between a host and a public address, and the host's NAT device. The VPC of
// that device is nil if there is none.
func (n *Network) WayOut(from End, to netip.Addr) (links []string, translator End) {
	to = cmp.Or(to, anyPublicAddress)
	r, _ := from.RouteTo(to)
	if id := r.GetTransitGatewayId(); id != "" {
		g, vpc := n.GatewayExit(id, from.VPC.GetId(), to)
		exit := End{VPC: n.VPC(vpc)}
		attachment := g.GetAttachments()[vpc]
		links = n.links(from, End{Address: to})
		// The gateway keeps a connection in its availability zone if it can.
		exit.Subnet = cmp.Or(AttachmentSubnet(g, exit.VPC, from.zone()), cmp.Or(attachment.GetSubnets()...))
		from = exit
		r, _ = from.RouteTo(to)
	}
	return links, translatorOf(from.VPC, r)
}

// translatorOf returns the NAT gateway or the NAT instance to which a route leads. Its VPC is nil if there is none.
func translatorOf(vpc *edgev1.VpcNetwork, r *ec2v1.Route) End {
	if subnet := vpc.GetNatGateways()[r.GetNatGatewayId()]; subnet != "" {
		return End{VPC: vpc, Subnet: subnet}
	}
	if r.GetNetworkInterfaceId() == "" {
		return End{}
	}
	for text, eni := range vpc.GetInterfaces() {
		if address, err := netip.ParseAddr(text); err == nil && eni.GetId() == r.GetNetworkInterfaceId() {
			return Host(vpc, address)
		}
	}
	return End{}
}

func stoppedBy(o *outagev1.Outage) Hop { return Hop{Kind: KindOutage, Detail: describeOutage(o)} }

func describeOutage(o *outagev1.Outage) string {
	return "the fault \"" + o.GetFault() + "\" is in force"
}
