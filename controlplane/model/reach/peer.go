package reach

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// httpsPort is the port on which VPC endpoints accept connections.
const httpsPort = 443

// Client is a client in another VPC, with the addresses of the VPC endpoints that it can reach according to
// routes, peering connections, transit gateways and network ACLs.
type Client struct {
	Interface *ec2v1.NetworkInterface
	VPC       *statev1.Vpc
	Reaches   []netip.Addr
}

// peersOf returns the VPCs with which a VPC has an active peering connection.
func peersOf(v *state.View, vpc *statev1.Key) []*statev1.Record {
	var all []*statev1.Record
	for r := range v.List(statev1.Type_TYPE_VPC_PEERING_CONNECTION, vpc.GetAccount(), vpc.GetRegion(), "") {
		p := r.GetVpcPeeringConnection()
		if id := other(p, vpc); id != "" && p.GetStatus().GetCode() == active {
			all = append(all, v.Find(statev1.Type_TYPE_VPC, "", id))
		}
	}
	return all
}

// Connected returns the VPCs that are peered with a VPC or attached to one of its transit gateways. They may
// belong to other accounts. Route tables decide whether packets really get there.
func Connected(v *state.View, vpc *statev1.Key) []*statev1.Record {
	all := peersOf(v, vpc)
	for _, g := range gatewaysOf(v, vpc) {
		for _, a := range g.Attachments() {
			listed := slices.ContainsFunc(all, func(r *statev1.Record) bool { return r.GetKey().GetId() == a.GetVpcId() })
			if !listed && a.GetVpcId() != vpc.GetId() && a.GetState() == AttachmentAvailable {
				all = append(all, g.vpcOf(a))
			}
		}
	}
	return all
}

// RemoteInterfaces iterates over the interfaces in connected VPCs (see Connected) that can open connections.
func RemoteInterfaces(v *state.View, vpc *statev1.Key) iter.Seq2[*ec2v1.NetworkInterface, Interface] {
	return func(yield func(*ec2v1.NetworkInterface, Interface) bool) {
		for _, far := range Connected(v, vpc) {
			k := far.GetKey()
			for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), k.GetId()+"/") {
				eni := r.GetNetworkInterface()
				if slices.Contains(passiveTypes, eni.GetInterfaceType()) {
					continue
				}
				if at, ok := At(v, k, eni); ok && !yield(eni, at) {
					return
				}
			}
		}
	}
}

// passiveTypes lists the types of the network interfaces from which no connection starts.
var passiveTypes = []string{"vpc_endpoint", "nat_gateway", "transit_gateway"}

// Delivers reports whether routes and network ACLs let a TCP connection through. It ignores security groups.
func Delivers(v *state.View, from, to Interface, port int32) bool {
	if stops(Network(v, from, to)) {
		return false
	}
	acls, apply := networkACLs(v, from, to, port)
	return !apply || acls.Passes
}

// PeeredClients returns the clients in other VPCs that reach an endpoint in this one, through a peering
// connection or a transit gateway.
func PeeredClients(v *state.View, vpc *statev1.Record) []Client {
	if len(Connected(v, vpc.GetKey())) == 0 {
		return nil
	}
	endpoints := endpointInterfaces(v, vpc)
	if endpoints == nil {
		return nil
	}
	var clients []Client
	for eni, from := range RemoteInterfaces(v, vpc.GetKey()) {
		c := Client{Interface: eni, VPC: from.vpc.GetVpc()}
		for _, to := range endpoints {
			if Delivers(v, from, to, httpsPort) {
				c.Reaches = append(c.Reaches, to.address)
			}
		}
		if len(c.Reaches) > 0 {
			clients = append(clients, c)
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
