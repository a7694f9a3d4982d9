package reach

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Target traces a connection from one of the balancer's Nodes to a target.
func (b *Balancer) Target(node Interface, address string, port int32) Leg {
	return b.toTarget(node, address, port, func(to Interface) []Hop { return Path(b.view, node, to, port) })
}

// Unfiltered is like Target, but leaves out the hops that depend on a client's preserved address. The leg has no
// socket if the target cannot see that address.
func (b *Balancer) Unfiltered(node Interface, address string, port int32) Leg {
	if b.isRealHost(node, address) {
		return Leg{}
	}
	return b.toTarget(node, address, port, func(to Interface) []Hop { return Network(b.view, node, to) })
}

// isRealHost reports whether a target is a host on a real network without a network interface. Such a host always sees
// the address of the balancer's node.
func (b *Balancer) isRealHost(node Interface, address string) bool {
	_, found := findTarget(b.view, node, address)
	return !found && HasRealAddresses(b.view)
}

// Forward traces a client's connection from one of the balancer's Nodes to a target of the group g. It also checks
// that the target can read what the group sends. Edges do not need that check, because the target rejects the bytes.
func (b *Balancer) Forward(client netip.Addr, node Interface, g *statev1.TargetGroup, address string, port int32) Leg {
	leg := b.Target(node, address, port)
	// A connection through PrivateLink already has the address of a node.
	isNode := slices.ContainsFunc(b.Nodes, func(n Interface) bool { return n.address == client })
	if balancing.PreservesClients(g) && !isNode && !b.isRealHost(node, address) {
		leg = b.toTarget(node, address, port, func(to Interface) []Hop {
			return Topology(b.view).Preserved(client, node.End(b.view), to.End(b.view), port)
		})
		leg.Source = client
	}
	if !leg.Passes() || !leg.To.address.IsValid() || balancing.GroupAttributes(g)[loadbalancer.ProxyProtocol] != "true" {
		return leg
	}
	if apiEndpointOf(b.view, leg.To.id) != "" || leg.To.kind == topology.ApplicationBalancer {
		leg.Refused = true
		leg.Hops = append(leg.Hops, Hop{Kind: KindTarget, Subject: g.GetGroup().GetTargetGroupName(), Detail: fmt.Sprintf(
			"the group sends a PROXY protocol header, which %s does not accept: set %s to false", address, loadbalancer.ProxyProtocol)})
	}
	return leg
}

// toTarget returns the leg to a target. network returns the hops up to the target's network interface.
func (b *Balancer) toTarget(node Interface, address string, port int32, network func(to Interface) []Hop) Leg {
	leg := Leg{Source: node.address, From: node.Bind()}
	hop := Hop{Kind: KindTarget, Subject: address + ":" + strconv.Itoa(int(port))}
	to, found := findTarget(b.view, node, address)
	switch other := BalancerAt(b.view, to); {
	case !found && HasRealAddresses(b.view):
		host, _ := netip.ParseAddr(address)
		leg.Hops = Topology(b.view).ToRealHost(node.End(b.view), host, port)
		if stops(leg.Hops) {
			return leg
		}
		hop.Detail = realHost
		leg.Socket = &edgev1.Socket{Address: address, Port: uint32(port)}
	case !found:
		hop.Detail = "no network interface in the balancer's VPC or in a connected VPC has this address"
	case other != nil && other.GetBalancer().GetLoadBalancerArn() == b.GetBalancer().GetLoadBalancerArn():
		hop.Detail = "the address belongs to the load balancer itself"
	default:
		leg.To = to
		leg.Hops = network(to)
		return arrive(b.view, leg, port)
	}
	hop.Passes = leg.Socket != nil
	leg.Hops = append(leg.Hops, hop)
	return leg
}

// arrive ends a leg at whatever listens on a port of its destination, unless an earlier hop has stopped the leg.
func arrive(v *state.View, leg Leg, port int32) Leg {
	if !leg.Passes() {
		return leg
	}
	address := leg.To.address.String()
	if b := BalancerAt(v, leg.To); b != nil {
		return b.listen(leg, address, port)
	}
	socket, hop := Listening(v, leg.To, port)
	hop.Kind = KindTarget
	hop.Subject = address + ":" + strconv.Itoa(int(port))
	leg.Socket = socket
	// Only a running host refuses the connections to its other ports.
	leg.Refused = leg.Socket == nil && apiEndpointOf(v, leg.To.id) == "" && !IsStopped(v, leg.To.instance)
	leg.Hops = append(leg.Hops, hop)
	return leg
}

// findTarget returns the network interface to which the node's routes lead for an address. Failing that, it returns an
// interface with the address in a connected VPC, so that the trace can name the missing route.
func findTarget(v *state.View, node Interface, address string) (Interface, bool) {
	parsed, err := netip.ParseAddr(address)
	if err != nil {
		return Interface{}, false
	}
	n, from := Topology(v), node.End(v)
	if vpc := n.Locate(from, parsed).VPC; vpc != nil {
		owner := v.Find(statev1.Type_TYPE_VPC, "", vpc.GetId()).GetKey()
		return interfaceByID(v, owner, vpc.GetId(), vpc.GetInterfaces()[address].GetId())
	}
	for _, r := range interfacesWith(v, address) {
		if slices.Contains(n.Neighbours(from.VPC), r.GetNetworkInterface().GetVpcId()) {
			return At(v, r.GetKey(), r.GetNetworkInterface())
		}
	}
	return Interface{}, false
}

// interfacesWith returns the network interfaces of all VPCs that have an address.
func interfacesWith(v *state.View, address string) []*statev1.Record {
	type key string
	return state.Memoize(v, key(address), func(v *state.View) []*statev1.Record {
		return v.Where(statev1.Type_TYPE_NETWORK_INTERFACE, func(r *statev1.Record) bool {
			return r.GetNetworkInterface().GetPrivateIpAddress() == address
		})
	})
}

const realHost = "a host on the real network"

// Listening returns the socket on this host that accepts the connections to a port of a network interface, and a hop
// without a kind that describes its owner. If nothing listens there, the socket is nil and the hop says why.
func Listening(v *state.View, at Interface, port int32) (*edgev1.Socket, Hop) {
	switch endpoint := apiEndpointOf(v, at.id); {
	case endpoint != "" && port == httpsPort:
		return &edgev1.Socket{Address: at.Bind().String()}, Hop{Passes: true, LeadsTo: endpoint, Detail: "the endpoint " + endpoint}
	case endpoint != "":
		return nil, Hop{LeadsTo: endpoint, Detail: fmt.Sprintf("the endpoint %s answers only on port %d", endpoint, httpsPort)}
	case IsStopped(v, at.instance):
		return nil, Hop{Detail: "the instance " + at.instance + " is not running"}
	case HasRealAddresses(v):
		return &edgev1.Socket{Address: at.address.String(), Port: uint32(port)}, Hop{Passes: true, Detail: realHost}
	}
	hop := Hop{Detail: at.id + " belongs neither to an endpoint for execute-api nor to a running server"}
	if at.instance != "" {
		hop.Reason = hopv1.Reason_REASON_NO_PROGRAM
		hop.Detail = "no program listens at the instance: start one with `postern vpc exec " + at.instance + " -- PROGRAM`"
	}
	k := at.VPC()
	for r := range v.List(statev1.Type_TYPE_SERVER, k.GetAccount(), k.GetRegion(), k.GetId()+"/"+at.id) {
		server := "the server " + cmp.Or(r.GetServer().GetName(), r.GetServer().GetInstanceId())
		for _, p := range r.GetServer().GetPorts() {
			if bind, err := netip.ParseAddrPort(p.GetBind()); err == nil && p.GetPort() == uint32(port) {
				return &edgev1.Socket{Address: bind.Addr().String(), Port: uint32(bind.Port())}, Hop{Passes: true, Detail: server}
			}
		}
		hop = Hop{Detail: server + " does not listen on this port"}
	}
	return nil, hop
}

// ServerName returns the private name of the server at an interface, or "".
func ServerName(v *state.View, at Interface) string {
	k := at.VPC()
	for r := range v.List(statev1.Type_TYPE_SERVER, k.GetAccount(), k.GetRegion(), k.GetId()+"/"+at.id) {
		return r.GetServer().GetName()
	}
	return ""
}

// IsStopped reports whether an instance is not running. It returns false for an empty ID.
func IsStopped(v *state.View, instance string) bool {
	if instance == "" {
		return false
	}
	return v.Find(statev1.Type_TYPE_INSTANCE, "", instance).GetInstance().GetInstance().GetState().GetName() != "running"
}

// ServesAPIs reports whether a network interface belongs to an endpoint for execute-api.
func ServesAPIs(v *state.View, eni *edgev1.NetworkInterface) bool {
	return eni.GetKind() == topology.Passive && apiEndpointOf(v, eni.GetId()) != ""
}

// apiEndpointOf returns the id of the endpoint for execute-api that owns a network interface, or "".
func apiEndpointOf(v *state.View, eni string) string {
	type key string
	return state.Memoize(v, key(eni), func(v *state.View) string {
		owners := v.Where(statev1.Type_TYPE_VPC_ENDPOINT, func(r *statev1.Record) bool {
			e := r.GetVpcEndpoint().GetEndpoint()
			return slices.Contains(e.GetNetworkInterfaceIds(), eni) && servicehost.ServesAPIs(e.GetServiceName())
		})
		if len(owners) == 0 {
			return ""
		}
		return owners[0].GetKey().GetId()
	})
}

// RewrittenSignature names the doubt about a signed request that a listener rule changes.
const RewrittenSignature = "rewritten-signature"
