package reach

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// httpsPort is the port on which VPC endpoints accept connections.
const httpsPort = 443

// Client is a client in a peered VPC, with the addresses of the VPC endpoints that it can reach according
// to routes, peering and network ACLs.
type Client struct {
	Interface *ec2v1.NetworkInterface
	VPC       *statev1.Vpc
	Reaches   []netip.Addr
}

// PeeredClients returns the clients in other VPCs that reach an endpoint in this one.
func PeeredClients(v *state.View, vpc *statev1.Record) []Client {
	var (
		clients   []Client
		endpoints []Interface
	)
	k := vpc.GetKey()
	for r := range v.List(statev1.Type_TYPE_VPC_PEERING_CONNECTION, k.GetAccount(), k.GetRegion(), "") {
		p := r.GetVpcPeeringConnection()
		id := other(p, vpc)
		if id == "" || p.GetStatus().GetCode() != active {
			continue
		}
		if endpoints == nil {
			if endpoints = endpointInterfaces(v, vpc); endpoints == nil {
				return nil
			}
		}
		for eni := range v.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", id+"/") {
			from, ok := At(v, eni.GetKey(), eni.GetNetworkInterface())
			if !ok || eni.GetNetworkInterface().GetRequesterManaged() {
				continue
			}
			c := Client{Interface: eni.GetNetworkInterface(), VPC: from.vpc.GetVpc()}
			for _, to := range endpoints {
				if stops(Network(v, from, to)) {
					continue
				}
				if acls, _ := networkACLs(v, from, to, httpsPort); acls.Passes {
					c.Reaches = append(c.Reaches, to.address)
				}
			}
			if len(c.Reaches) > 0 {
				clients = append(clients, c)
			}
		}
	}
	return clients
}

// endpointInterfaces returns the interfaces of the VPC's interface endpoints by address.
func endpointInterfaces(v *state.View, vpc *statev1.Record) []Interface {
	k := vpc.GetKey()
	var all []Interface
	for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, k.GetAccount(), k.GetRegion(), "") {
		e := r.GetVpcEndpoint().GetEndpoint()
		if e.GetVpcId() != k.GetId() {
			continue
		}
		for _, id := range e.GetNetworkInterfaceIds() {
			eni := v.Get(state.Key{
				Type:    statev1.Type_TYPE_NETWORK_INTERFACE,
				Account: k.GetAccount(),
				Region:  k.GetRegion(),
				ID:      k.GetId() + "/" + id,
			})
			if at, ok := At(v, k, eni.GetNetworkInterface()); ok {
				all = append(all, at)
			}
		}
	}
	slices.SortFunc(all, func(a, b Interface) int { return a.address.Compare(b.address) })
	return all
}
