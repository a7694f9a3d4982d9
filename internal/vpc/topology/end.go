package topology

import (
	"cmp"
	"net/netip"

	"github.com/posternhq/postern/internal/netx"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// These are the kinds of network interfaces that the rules treat specially.
const (
	Function            = edgev1.InterfaceKind_INTERFACE_KIND_FUNCTION
	ApplicationBalancer = edgev1.InterfaceKind_INTERFACE_KIND_APPLICATION_BALANCER
	NetworkBalancer     = edgev1.InterfaceKind_INTERFACE_KIND_NETWORK_BALANCER
	VPCLink             = edgev1.InterfaceKind_INTERFACE_KIND_VPC_LINK
	Passive             = edgev1.InterfaceKind_INTERFACE_KIND_PASSIVE
)

// InternetClient is the address from which clients on the simulated internet connect.
var InternetClient = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// End is the source or the destination of a connection.
type End struct {
	// VPC is nil for a host outside all VPCs.
	VPC *edgev1.VpcNetwork
	// Address is invalid for a host whose address cannot be known, such as a public API. Only the rules for
	// 0.0.0.0/0 apply to such a host.
	Address netip.Addr
	Subnet  string
	Kind    edgev1.InterfaceKind
	// Groups holds the IDs of the security groups, and Rules holds at least their rules.
	Groups []string
	Rules  map[string]*edgev1.GroupRules
}

// Interface returns the network interface with an address, or false if the VPC has none.
func Interface(vpc *edgev1.VpcNetwork, address netip.Addr) (End, bool) {
	eni := vpc.GetInterfaces()[address.String()]
	return End{
		VPC:     vpc,
		Address: address,
		Subnet:  eni.GetSubnet(),
		Kind:    eni.GetKind(),
		Groups:  eni.GetGroups(),
		Rules:   vpc.GetGroups(),
	}, eni != nil
}

// Host returns the host with an address as a VPC sees it: one of its network interfaces, a host without security
// groups in one of its subnets, or else a host outside.
func Host(vpc *edgev1.VpcNetwork, address netip.Addr) End {
	end, found := Interface(vpc, address)
	if found {
		return end
	}
	for id, subnet := range vpc.GetSubnets() {
		if end.isInCIDR(subnet.GetCidr()) {
			end.Subnet = id
			return end
		}
	}
	return End{Address: address}
}

// Bind returns the address on this host of an end in a VPC or on premises.
func (e End) Bind() netip.Addr {
	if e.VPC == nil {
		return netx.ToLoopback(netx.OnPremOctet, e.Address)
	}
	return netx.ToLoopback(e.VPC.GetLoopbackOctet(), e.Address)
}

func (e End) isInCIDR(cidr string) bool {
	if !e.Address.IsValid() {
		return cidr == everywhere
	}
	if cidr == "" {
		return false
	}
	p, err := netip.ParsePrefix(cidr)
	return err == nil && p.Contains(e.Address)
}

const everywhere = "0.0.0.0/0"

func (e End) addressText() string {
	if !e.Address.IsValid() {
		return everywhere
	}
	return e.Address.String()
}

func (e End) isBalancer() bool { return e.Kind == ApplicationBalancer || e.Kind == NetworkBalancer }

func (e End) availabilityZone() string { return e.VPC.GetSubnets()[e.Subnet].GetZone() }

func (e End) routeTable() *ec2v1.RouteTable {
	return e.VPC.GetRouteTables()[subnetOf(e.VPC, e.Subnet).GetRouteTable()]
}

// subnetOf returns a subnet, or the VPC's defaults if the subnet is unknown.
func subnetOf(vpc *edgev1.VpcNetwork, id string) *edgev1.Subnet {
	return cmp.Or(vpc.GetSubnets()[id], vpc.GetSubnets()[""])
}

// sourcePorts returns the ports from which a host connects. AWS's own interfaces use all unprivileged ports, and so do
// the NAT gateways in front of clients on the internet. Other clients are assumed to run Linux.
func (e End) sourcePorts() portRange {
	if e.Kind != edgev1.InterfaceKind_INTERFACE_KIND_UNSPECIFIED || e.Address == InternetClient {
		return portRange{1024, 65535}
	}
	return portRange{32768, 60999}
}

// Owner returns the account that owns a VPC, given the account in which the VPC is stored. They differ for a shared VPC,
// whose route tables name the owner.
func Owner(vpc *edgev1.VpcNetwork, account string) string {
	return cmp.Or(End{VPC: vpc}.routeTable().GetOwnerId(), account)
}

// Router returns the address of a VPC's router, from which integrations without a VPC link connect. It is in no zone.
func Router(vpc *edgev1.VpcNetwork) netip.Addr {
	primary, _ := netip.ParsePrefix(cmp.Or(vpc.GetCidrs()...))
	return primary.Addr().Next()
}

func (e End) isRouter() bool { return e.Address.IsValid() && e.Address == Router(e.VPC) }
