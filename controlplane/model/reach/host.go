package reach

import (
	"cmp"
	"net/netip"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// RealHost returns the host with an address on the real network that a VPC describes. Like an edge, it uses the network
// interface with that address, or else a host without security groups.
func RealHost(v *state.View, vpc *statev1.Record, address netip.Addr) Interface {
	facts := VPCFacts(v, vpc.GetKey().GetId())
	if eni := facts.GetInterfaces()[address.String()]; eni != nil {
		if at, found := interfaceByID(v, vpc.GetKey(), facts.GetId(), eni.GetId()); found {
			return at
		}
	}
	id := topology.Host(facts, address).Subnet
	subnet := facts.GetSubnets()[id]
	return Interface{
		vpc:            vpc,
		subnet:         id,
		zone:           cmp.Or(subnet.GetZone(), firstZone(facts)),
		table:          facts.GetRouteTables()[subnet.GetRouteTable()],
		address:        address,
		outsideSubnets: id == "",
	}
}

// BoundTo returns the network interface that an address of this host's loopback represents.
func BoundTo(v *state.View, bind netip.Addr) (Interface, bool) {
	if !netx.IsSimulatedLoopback(bind) || HasRealAddresses(v) {
		return Interface{}, false
	}
	octet := uint32(bind.As4()[1])
	for vpc := range v.All(statev1.Type_TYPE_VPC) {
		if vpc.GetVpc().GetLoopbackOctet() != octet {
			continue
		}
		if address, ok := netx.FromLoopback(octet, Ranges(vpc.GetVpc().GetVpc()), bind); ok {
			id := vpc.GetKey().GetId()
			return interfaceByID(v, vpc.GetKey(), id, VPCFacts(v, id).GetInterfaces()[address.String()].GetId())
		}
	}
	return Interface{}, false
}

// firstZone returns the availability zone whose resolver answers the hosts outside a VPC's subnets.
func firstZone(vpc *edgev1.VpcNetwork) (first string) {
	for _, subnet := range vpc.GetSubnets() {
		if zone := subnet.GetZone(); zone != "" && (first == "" || zone < first) {
			first = zone
		}
	}
	return first
}
