package topology

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/internal/outage"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Network gives access to the facts of one version. Its functions return nil for an unknown ID.
type Network struct {
	VPC     func(id string) *edgev1.VpcNetwork
	Gateway func(id string) *edgev1.TransitGateway
	// Strict is set if the cluster is strict.
	Strict  bool
	Outages outage.List
}

// Connect returns the hops of a connection to a port of a network interface. If the source is outside all VPCs, the
// hops begin where its packets enter the destination's subnet.
func (n *Network) Connect(from, to End, port int32) []Hop {
	var hops []Hop
	if from.VPC != nil {
		hops = n.Route(from, to)
	}
	if !Stops(hops) {
		hops = append(hops, n.outageHops(from, to)...)
	}
	if Stops(hops) {
		return hops
	}
	return append(hops, n.firewallHops(from, to, port, from.sourcePorts())...)
}

// firewallHops returns the hops of network ACLs and security groups.
func (n *Network) firewallHops(from, to End, port int32, sourcePorts portRange) []Hop {
	var hops []Hop
	// ACLs do not apply inside a subnet.
	if from.VPC == nil || from.Subnet != to.Subnet {
		hops = append(hops, n.checkACLsBothWays(from, to, port, sourcePorts))
	}
	if !Stops(hops) && from.VPC != nil {
		hop := n.Egress(from, to, port)
		if !from.isBalancer() && !to.isBalancer() {
			hop = n.Lenient(hop)
		}
		hops = append(hops, hop)
	}
	if Stops(hops) {
		return hops
	}
	return append(hops, n.Ingress(from, to, port))
}

// ToRealHost returns the hops from a load balancer to a host on a real network that has no network interface. The real
// network does the routing, and the host has no security groups that could filter the connection.
func (n *Network) ToRealHost(from End, address netip.Addr, port int32) []Hop {
	hops := n.firewallHops(from, Host(from.VPC, address), port, from.sourcePorts())
	return slices.DeleteFunc(hops, func(hop Hop) bool { return hop.Kind == KindIngress })
}

// Outbound returns the hops at which a connection to a host outside all VPCs leaves its source: the subnet's network ACL
// and the egress rules. They apply only in strict mode, whereas an outage of the source or its NAT gateway always does.
func (n *Network) Outbound(from, to End, port int32) []Hop {
	if total := n.OutagesOnWayOut(from, to.Address).Total(); total != nil {
		return []Hop{stoppedBy(total)}
	}
	return n.outboundFirewallHops(from, to, port)
}

// ThroughGatewayEndpoint is like Outbound, for a connection that a gateway endpoint takes instead of the subnet's other
// routes. Such an endpoint is in no zone, so only the source carries the connection.
func (n *Network) ThroughGatewayEndpoint(from, to End, port int32) []Hop {
	if total := n.OutagesAt(from).Total(); total != nil {
		return []Hop{stoppedBy(total)}
	}
	return n.outboundFirewallHops(from, to, port)
}

func (n *Network) outboundFirewallHops(from, to End, port int32) []Hop {
	hops := []Hop{n.Lenient(n.ACLs(from, to, port))}
	if Stops(hops) {
		return hops
	}
	return append(hops, n.Lenient(n.Egress(from, to, port)))
}

// FromInternet returns the hops from a client on the internet to the public address of a network interface.
func (n *Network) FromInternet(client netip.Addr, to End, port int32) []Hop {
	hops := []Hop{internetRoute(to)}
	if Stops(hops) {
		return hops
	}
	// The client may be behind a NAT gateway, which uses all unprivileged ports.
	return append(hops, n.Connect(End{Address: client, Kind: Passive}, to, port)...)
}

// Preserved returns the hops from a node of a network load balancer to a target that sees the client's own address. The
// target's security groups must allow that address or a security group of the load balancer.
func (n *Network) Preserved(client netip.Addr, node, to End, port int32) []Hop {
	if client == to.Address {
		detail := "the target is its own client, so its answers bypass the load balancer: turn preserve_client_ip.enabled off"
		return []Hop{{Kind: KindBack, Detail: detail}}
	}
	hops := n.Route(node, to)
	if !Stops(hops) {
		hops = append(hops, n.outageHops(node, to)...)
	}
	if Stops(hops) {
		return hops
	}
	sourcePorts := n.Locate(node, client).sourcePorts()
	node.Address = client
	return append(hops, n.firewallHops(node, to, port, sourcePorts)...)
}

// Locate returns the host that has an address from the viewpoint of a network interface. Several VPCs can use the same
// address, so the interface's routes decide.
func (n *Network) Locate(viewpoint End, address netip.Addr) End {
	if id := n.nextVPC(viewpoint, address); id != "" {
		if end, found := Interface(n.VPC(id), address); found {
			return end
		}
	}
	return Host(viewpoint.VPC, address)
}

// LossAtDestination returns the share of a source's connections that their destination must drop. Edges open the
// connections of load balancers and VPC links, and drop a partial share before they connect.
func LossAtDestination(from End, hops []Hop) float64 {
	if !Stops(hops) && (from.isBalancer() || from.Kind == VPCLink) {
		return 0
	}
	return Obstacle(hops).Loss
}
