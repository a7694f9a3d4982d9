package reach

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/vpc/topology"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// DNSPort is the only port on which an inbound Resolver endpoint listens.
const DNSPort = 53

// ResolverDescription starts the description of a Resolver endpoint's interfaces. As on AWS, they have no type of their own.
const ResolverDescription = "Route 53 Resolver: "

func isResolverInterface(eni *ec2v1.NetworkInterface) bool {
	return eni.GetRequesterManaged() && strings.HasPrefix(eni.GetDescription(), ResolverDescription)
}

// Forwarding is the way of the queries that a Resolver rule sends to one of its targets.
type Forwarding struct {
	// Outbound is the ID of the rule's outbound endpoint, and From holds the interfaces of that endpoint that carry the
	// queries.
	Outbound string
	From     []Interface
	// To is the interface of the inbound endpoint or the server that receives the queries. Otherwise it has no VPC.
	To Interface
	// Inbound and VPC are the IDs of the inbound endpoint and its VPC, or "" if the rule's target is no such endpoint.
	Inbound string
	VPC     string
	// Server is the socket of the program that receives the queries, or nil if the target is no server in a VPC.
	Server *edgev1.Socket
	// Blocked is the hop that stops the queries on AWS, or nil if no hop is known to stop them.
	Blocked *Hop

	address netip.Addr
}

// Forwards finds the inbound Resolver endpoint or the server that has the address of one of a rule's targets. It prefers
// a receiver to which the routes of the rule's outbound endpoint lead. Failing that, it returns an endpoint in the rule's
// own account, together with the hop that blocks the queries. The result does not depend on outages.
func Forwards(v *state.View, rule *statev1.Record, target string, port int32) Forwarding {
	k := state.KeyOf(rule.GetKey())
	outside := Forwarding{Outbound: rule.GetResolverRule().GetRule().GetResolverEndpointId()}
	outside.From = resolverInterfaces(v, v.Get(beside(k, statev1.Type_TYPE_RESOLVER_ENDPOINT, outside.Outbound)), "")
	// An invalid address belongs to no interface.
	outside.address, _ = netip.ParseAddr(target)
	found := outside
	for r := range v.All(statev1.Type_TYPE_RESOLVER_ENDPOINT) {
		if !isInbound(r) || port != DNSPort {
			continue
		}
		for _, to := range resolverInterfaces(v, r, target) {
			way := outside.endingAt(to, func(from Interface) []Hop { return Network(v, from, to) })
			way.Inbound = r.GetKey().GetId()
			way.VPC = to.VPC().GetId()
			if way.Blocked == nil && len(way.From) > 0 {
				return way
			}
			own := r.GetKey().GetAccount() == k.Account && r.GetKey().GetRegion() == k.Region
			if own && (found.VPC == "" || way.VPC < found.VPC) {
				found = way
			}
		}
	}
	if found.VPC != "" {
		return found
	}
	if way, ok := outside.toServer(v, port); ok {
		return way
	}
	if isVacant(v, outside.From, target) {
		found.Blocked = &Hop{Kind: KindRoute, Subject: target, Detail: "lies in a VPC, but belongs to no network interface"}
	}
	return found
}

func isInbound(endpoint *statev1.Record) bool {
	return endpoint.GetResolverEndpoint().GetEndpoint().GetDirection() == "INBOUND"
}

// endingAt returns the way to an interface, from only those senders whose hops pass. If there are none, the way keeps all
// senders and is blocked.
func (f Forwarding) endingAt(to Interface, hopsFrom func(Interface) []Hop) Forwarding {
	f.To = to
	var passing []Interface
	for _, from := range f.From {
		if hops := hopsFrom(from); stops(hops) {
			f.Blocked = &hops[len(hops)-1]
		} else {
			passing = append(passing, from)
		}
	}
	if len(passing) > 0 {
		f.From = passing
		f.Blocked = nil
	}
	return f
}

// toServer returns the way to the program that listens at the target's address, if the queries get there. Like every
// connection to a server, they must pass network ACLs and security groups.
func (f Forwarding) toServer(v *state.View, port int32) (Forwarding, bool) {
	if HasRealAddresses(v) {
		return f, false
	}
	healthy := Topology(v)
	healthy.Outages = nil
	for _, sender := range f.From {
		vpc := healthy.Locate(sender.End(v), f.address).VPC
		eni := vpc.GetInterfaces()[f.address.String()]
		if eni == nil || eni.GetKind() != edgev1.InterfaceKind_INTERFACE_KIND_UNSPECIFIED {
			continue
		}
		to, found := interfaceByID(v, v.Find(statev1.Type_TYPE_VPC, "", vpc.GetId()).GetKey(), vpc.GetId(), eni.GetId())
		if !found {
			continue
		}
		way := f.endingAt(to, func(from Interface) []Hop { return healthy.Connect(from.End(v), to.End(v), port) })
		way.Server, _ = Listening(v, to, port)
		return way, way.Server != nil && way.Blocked == nil
	}
	return f, false
}

// Sender returns an interface from which queries reach the target under the current outages. If there is none, it returns
// an outage that stops them. Route 53 Resolver uses all interfaces of an outbound endpoint, so one of them is enough.
func (f Forwarding) Sender(v *state.View) (Interface, *outagev1.Outage) {
	var stop *outagev1.Outage
	for _, from := range f.From {
		total := f.outagesFrom(v, from).Total()
		if total == nil {
			return from, nil
		}
		stop = cmp.Or(stop, total)
	}
	return Interface{}, stop
}

func (f Forwarding) outagesFrom(v *state.View, from Interface) outage.List {
	switch n := Topology(v); {
	case f.To.VPC() != nil:
		return n.OutagesBetween(from.End(v), f.To.End(v))
	case f.LeavesVPC():
		return n.OutagesOnWayOut(from.End(v), f.address)
	default:
		return n.OutagesAt(from.End(v))
	}
}

// IsFilteredOnAWS reports whether security groups or network ACLs stop TCP queries on the way to an inbound endpoint.
func (f Forwarding) IsFilteredOnAWS(v *state.View) bool {
	healthy := *Topology(v)
	healthy.Outages = nil
	healthy.Strict = true
	return f.Inbound != "" && slices.ContainsFunc(f.From, func(from Interface) bool {
		return stops(healthy.Connect(from.End(v), f.To.End(v), DNSPort))
	})
}

// LeavesVPC reports whether the routes of the outbound endpoint lead the queries to a server outside all VPCs. A target
// on this host has no known route.
func (f Forwarding) LeavesVPC() bool { return f.To.VPC() == nil && !f.address.IsLoopback() }

// Address returns the address of the target.
func (f Forwarding) Address() netip.Addr { return f.address }

// InboundInterfaces returns the interfaces of the inbound Resolver endpoints in a VPC, or in all VPCs if vpc is "".
func InboundInterfaces(v *state.View, vpc string) []Interface {
	var all []Interface
	for _, r := range v.Where(statev1.Type_TYPE_RESOLVER_ENDPOINT, func(r *statev1.Record) bool {
		return isInbound(r) && (vpc == "" || r.GetResolverEndpoint().GetEndpoint().GetHostVpcId() == vpc)
	}) {
		all = append(all, resolverInterfaces(v, r, "")...)
	}
	return all
}

// InboundEndpointAt returns the ID of the inbound Resolver endpoint that has an interface, or "".
func InboundEndpointAt(v *state.View, at Interface) string {
	hasAddress := func(a *resolverv1.IpAddressResponse) bool { return a.GetIp() == at.address.String() }
	for r := range v.List(statev1.Type_TYPE_RESOLVER_ENDPOINT, at.VPC().GetAccount(), at.VPC().GetRegion(), "") {
		e := r.GetResolverEndpoint()
		if isInbound(r) && e.GetEndpoint().GetHostVpcId() == at.VPC().GetId() && slices.ContainsFunc(e.GetAddresses(), hasAddress) {
			return r.GetKey().GetId()
		}
	}
	return ""
}

// CutOffClients returns the clients whose path to an interface is out.
func CutOffClients(v *state.View, at Interface) []topology.End {
	n := Topology(v)
	if len(n.Outages) == 0 {
		return nil
	}
	to := at.End(v)
	return slices.DeleteFunc(append(topology.LocalClients(to.VPC), n.RemoteClients(to)...), func(from topology.End) bool {
		return n.OutagesBetween(from, to).Total() == nil
	})
}

// isVacant reports whether an address lies in the VPC of one of the senders, or in a connected VPC, and belongs to
// nothing there.
func isVacant(v *state.View, senders []Interface, target string) bool {
	address, err := netip.ParseAddr(target)
	if err != nil || len(senders) == 0 || v.Settings().GetAddresses() == "as-is" {
		return false
	}
	return InConnectedVPC(v, senders[0], address) && !IsAssigned(v, address)
}

// IsAssigned reports whether the cluster has assigned an address to a simulated resource.
func IsAssigned(v *state.View, address netip.Addr) bool {
	type key struct{}
	return slices.Contains(state.Memoize(v, key{}, state.AssignedAddresses), address.Unmap().WithZone("").String())
}

func beside(k state.Key, t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: k.Account, Region: k.Region, ID: id}
}

// resolverInterfaces returns the interface of a Resolver endpoint that has an address, or all its interfaces if the
// address is empty.
func resolverInterfaces(v *state.View, endpoint *statev1.Record, address string) []Interface {
	k := endpoint.GetKey()
	wanted := map[string]bool{}
	for _, a := range endpoint.GetResolverEndpoint().GetAddresses() {
		if address == "" || a.GetIp() == address {
			wanted[a.GetIp()] = true
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	var all []Interface
	vpc := endpoint.GetResolverEndpoint().GetEndpoint().GetHostVpcId()
	for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), vpc+"/") {
		if !wanted[r.GetNetworkInterface().GetPrivateIpAddress()] {
			continue
		}
		if at, ok := At(v, k, r.GetNetworkInterface()); ok {
			all = append(all, at)
		}
	}
	return all
}
