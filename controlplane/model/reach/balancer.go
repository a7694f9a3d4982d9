package reach

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the kinds of hops at a load balancer.
const (
	KindLink     = "VPC link"
	KindListener = "listener"
	KindRule     = "listener rule"
	KindHealth   = "target health"
	KindTarget   = "target"
)

// Balancer is a load balancer in a View. Edges and `postern vpc why` get their results from the same
// methods, so they cannot disagree.
type Balancer struct {
	*statev1.LoadBalancer
	Record *statev1.Record
	// Nodes holds the balancer's network interfaces, in the order of GetInterfaces.
	Nodes []Interface

	view *state.View
}

// BalancerOf returns the load balancer in a record, or nil if the record holds none.
func BalancerOf(v *state.View, r *statev1.Record) *Balancer {
	if r.GetLoadBalancer() == nil {
		return nil
	}
	b := &Balancer{LoadBalancer: r.GetLoadBalancer(), Record: r, view: v}
	for _, i := range b.GetInterfaces() {
		node, ok := interfaceByID(v, r.GetKey(), b.GetBalancer().GetVpcId(), i.GetId())
		if !ok {
			return nil
		}
		b.Nodes = append(b.Nodes, node)
	}
	return b
}

// BalancerAt returns the load balancer that owns a network interface, or nil.
func BalancerAt(v *state.View, at Interface) *Balancer {
	k := at.VPC()
	for r := range v.List(statev1.Type_TYPE_LOAD_BALANCER, k.GetAccount(), k.GetRegion(), "") {
		b := r.GetLoadBalancer()
		owns := func(i *statev1.BalancerInterface) bool { return i.GetAddress() == at.address.String() }
		if b.GetBalancer().GetVpcId() == k.GetId() && slices.ContainsFunc(b.GetInterfaces(), owns) {
			return BalancerOf(v, r)
		}
	}
	return nil
}

func interfaceByID(v *state.View, like *statev1.Key, vpc, id string) (Interface, bool) {
	key := state.Key{Type: statev1.Type_TYPE_NETWORK_INTERFACE, Account: like.GetAccount(), Region: like.GetRegion(), ID: vpc + "/" + id}
	return At(v, like, v.Get(key).GetNetworkInterface())
}

// Name returns the name of the load balancer.
func (b *Balancer) Name() string { return b.GetBalancer().GetLoadBalancerName() }

// Bind returns the address that represents an interface on this host.
func (i Interface) Bind() netip.Addr { return i.bind(i.address) }

func (i Interface) bind(address netip.Addr) netip.Addr {
	return netx.ToLoopback(i.vpc.GetVpc().GetLoopbackOctet(), address)
}

// Leg is one TCP connection on the way through a load balancer: from a client or a VPC link to the
// balancer, or from the balancer to a target.
type Leg struct {
	Hops []Hop
	// Source is the address that the destination sees, if the destination is a load balancer.
	Source netip.Addr
	// From is the source address on this host. It is invalid if the system chooses the address.
	From netip.Addr
	// To is the destination's interface. It is the zero value for a host on a real network.
	To Interface
	// Socket is where this host accepts the connection, if the leg passes.
	Socket *edgev1.Socket
	// Refused is set if the destination refuses the connection, which is otherwise dropped.
	Refused bool
}

// Passes reports whether the connection comes about.
func (l Leg) Passes() bool { return !stops(l.Hops) }

// Path returns the leg as edges receive it.
func (l Leg) Path() *edgev1.Path {
	if !l.Passes() {
		last := l.Hops[len(l.Hops)-1]
		return &edgev1.Path{Failure: strings.TrimSpace(last.Kind+" "+last.Subject) + ": " + last.Detail, Refused: l.Refused}
	}
	p := &edgev1.Path{To: l.Socket}
	if l.From.IsValid() {
		p.From = l.From.String()
	}
	return p
}

// enforced is like Path, for a connection to or from a load balancer. Egress rules always apply to such a
// connection, and a network load balancer without security groups admits every client.
func enforced(v *state.View, from, to Interface, port int32) []Hop {
	hops := Path(v, from, to, port)
	for i := range hops {
		switch hop := &hops[i]; {
		case hop.Kind == KindEgress && len(from.groups) == 0, hop.Kind == KindIngress && len(to.groups) == 0:
			*hop = Hop{Kind: hop.Kind, Passes: true, Detail: "there are no security groups"}
		case hop.Kind == KindEgress && (hop.Ignored || !hop.Passes):
			*hop = Hop{Kind: hop.Kind, Subject: hop.Subject, Detail: fmt.Sprintf("no rule allows TCP %d to %s", port, to.address)}
			return hops[:i+1]
		}
	}
	return hops
}

// Socket returns where edges accept the connections to one of the balancer's addresses, or nil if the
// balancer has no listener on the port.
func (b *Balancer) Socket(address string, port int32) *edgev1.Socket {
	for _, s := range b.GetSockets() {
		if s.GetAddress() != address || s.GetPort() != uint32(port) {
			continue
		}
		if s.GetBindAddress() == "" {
			return &edgev1.Socket{Address: address, Port: s.GetPort()}
		}
		return &edgev1.Socket{Address: s.GetBindAddress()}
	}
	return nil
}

// listen ends a leg at the balancer's listener, unless an earlier hop has stopped it.
func (b *Balancer) listen(leg Leg, address string, port int32) Leg {
	if len(leg.Hops) > 0 && !leg.Passes() {
		return leg
	}
	hop := Hop{Kind: KindListener, Subject: b.Name()}
	if l := balancing.ListenerOn(b.LoadBalancer, port); l != nil {
		hop.Passes = true
		hop.Detail = fmt.Sprintf("%s on port %d", l.GetListener().GetProtocol(), port)
		leg.Socket = b.Socket(address, port)
	} else {
		hop.Detail = fmt.Sprintf("the load balancer has no listener on port %d", port)
		leg.Refused = true
	}
	leg.Hops = append(leg.Hops, hop)
	return leg
}

// From traces a connection from a network interface to a port of one of the balancer's Nodes.
func (b *Balancer) From(client, node Interface, port int32) Leg {
	leg := Leg{Hops: enforced(b.view, client, node, port), Source: client.address, From: client.Bind(), To: node}
	return b.listen(leg, node.address.String(), port)
}

// FromOutside traces a connection to one of the balancer's Nodes from an address outside every VPC. If public
// is set, the connection goes to the node's public address. Otherwise the client is on premises.
func (b *Balancer) FromOutside(client netip.Addr, node Interface, port int32, public bool) Leg {
	leg := Leg{To: node}
	address := node.address.String()
	if public {
		address = b.publicAddress(node)
		if leg.Hops = append(leg.Hops, internetRoute(node)); !leg.Passes() {
			return leg
		}
	}
	for _, hop := range FromOutside(b.view, client, node, port) {
		if hop.Kind != KindIngress || len(node.groups) > 0 {
			leg.Hops = append(leg.Hops, hop)
		}
	}
	return b.listen(leg, address, port)
}

func (b *Balancer) publicAddress(node Interface) string {
	for _, i := range b.GetInterfaces() {
		if i.GetAddress() == node.address.String() {
			return i.GetPublicAddress()
		}
	}
	return ""
}

// internetRoute checks that the responses of an internet-facing balancer can leave its subnet.
func internetRoute(node Interface) Hop {
	hop := Hop{Kind: KindBack, Subject: node.table.GetRouteTableId()}
	for _, r := range node.table.GetRoutes() {
		if r.GetDestinationCidrBlock() == everywhere && strings.HasPrefix(r.GetGatewayId(), "igw-") && r.GetState() == active {
			hop.Passes = true
			hop.Detail = everywhere + " → " + r.GetGatewayId()
			return hop
		}
	}
	hop.Detail = fmt.Sprintf("the table of %s has no route from %s to an internet gateway", node.subnet, everywhere)
	return hop
}

const everywhere = "0.0.0.0/0"

// IngressRanges returns the address ranges that the balancer's security groups admit to a port.
func (b *Balancer) IngressRanges(port int32) []string {
	m := b.GetBalancer()
	if len(m.GetSecurityGroups()) == 0 {
		return []string{everywhere}
	}
	k := state.KeyOf(b.Record.GetKey())
	get := func(t statev1.Type, id string) *statev1.Record {
		return b.view.Get(state.Key{Type: t, Account: k.Account, Region: k.Region, ID: id})
	}
	var ranges []string
	for _, id := range m.GetSecurityGroups() {
		for _, rule := range get(statev1.Type_TYPE_SECURITY_GROUP, m.GetVpcId()+"/"+id).GetSecurityGroup().GetRules() {
			if rule.GetIsEgress() || !Covers(rule, port) {
				continue
			}
			if cidr := rule.GetCidrIpv4(); cidr != "" {
				ranges = append(ranges, cidr)
			}
			for _, e := range get(statev1.Type_TYPE_PREFIX_LIST, rule.GetPrefixListId()).GetPrefixList().GetEntries() {
				ranges = append(ranges, e.GetCidr())
			}
		}
	}
	return ranges
}

// Target traces a connection from one of the balancer's Nodes to a target.
func (b *Balancer) Target(node Interface, address string, port int32) Leg {
	subject := address + ":" + strconv.Itoa(int(port))
	to, id, found := b.findTarget(node, address)
	asIs := b.view.Settings().GetAddresses() == "as-is"
	if !found {
		if asIs {
			hop := Hop{Kind: KindTarget, Subject: subject, Passes: true, Detail: "a host on the real network"}
			return Leg{Hops: []Hop{hop}, From: node.Bind(), Socket: &edgev1.Socket{Address: address, Port: uint32(port)}}
		}
		detail := "no network interface in the balancer's VPC or in a connected VPC has this address"
		return Leg{Hops: []Hop{{Kind: KindTarget, Subject: subject, Detail: detail}}}
	}
	if other := BalancerAt(b.view, to); other != nil {
		if other.Record == b.Record {
			return Leg{Hops: []Hop{{Kind: KindTarget, Subject: subject, Detail: "the address belongs to the load balancer itself"}}}
		}
		return other.From(node, to, port)
	}
	leg := Leg{Hops: enforced(b.view, node, to, port), From: node.Bind(), To: to}
	if !leg.Passes() {
		return leg
	}
	hop := Hop{Kind: KindTarget, Subject: subject}
	k := to.VPC()
	server := b.view.Get(state.Key{Type: statev1.Type_TYPE_SERVER, Account: k.GetAccount(), Region: k.GetRegion(), ID: k.GetId() + "/" + id})
	switch endpoint := apiEndpointOf(b.view, k, id); {
	case endpoint != "" && port == httpsPort:
		hop.Detail = "the endpoint " + endpoint
		leg.Socket = &edgev1.Socket{Address: to.Bind().String()}
	case endpoint != "":
		hop.Detail = fmt.Sprintf("the endpoint %s answers only on port %d", endpoint, httpsPort)
	case server != nil:
		hop.Detail = "the server " + server.GetServer().GetName()
		if leg.Socket = serverSocket(server.GetServer(), port); leg.Socket == nil {
			hop.Detail += " does not listen on this port"
			leg.Refused = true
		}
	default:
		hop.Detail = id + " belongs neither to an endpoint for execute-api nor to a running server"
		leg.Refused = true
	}
	hop.Passes = leg.Socket != nil
	leg.Hops = append(leg.Hops, hop)
	return leg
}

// Forward is like Target, and also checks that the target can read what the group g sends. Edges do not need this
// check, because they send the bytes and the target rejects them.
func (b *Balancer) Forward(node Interface, g *statev1.TargetGroup, address string, port int32) Leg {
	leg := b.Target(node, address, port)
	if !leg.Passes() || !leg.To.address.IsValid() || balancing.GroupAttributes(g)[loadbalancer.ProxyProtocol] != "true" {
		return leg
	}
	to, id, _ := b.findTarget(node, address)
	other := BalancerAt(b.view, to)
	if apiEndpointOf(b.view, to.VPC(), id) != "" || other != nil && other.GetBalancer().GetType() == balancing.Application {
		leg.Hops = append(leg.Hops, Hop{Kind: KindTarget, Subject: g.GetGroup().GetTargetGroupName(), Detail: fmt.Sprintf(
			"the group sends a PROXY protocol header, which %s does not accept: set %s to false", address, loadbalancer.ProxyProtocol)})
	}
	return leg
}

// findTarget returns the network interface with a target's address, and the interface's id. It prefers the
// balancer's own VPC, and then a connected VPC to which the routes lead.
func (b *Balancer) findTarget(node Interface, address string) (to Interface, id string, found bool) {
	for _, vpc := range append([]*statev1.Record{node.vpc}, Connected(b.view, node.VPC())...) {
		k := vpc.GetKey()
		for r := range b.view.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), k.GetId()+"/") {
			eni := r.GetNetworkInterface()
			if eni.GetPrivateIpAddress() != address {
				continue
			}
			to, found = At(b.view, k, eni)
			id = eni.GetNetworkInterfaceId()
			if found && !stops(Network(b.view, node, to)) {
				return to, id, true
			}
		}
	}
	return to, id, found
}

// apiEndpointOf returns the id of the endpoint for execute-api that owns a network interface, or "".
func apiEndpointOf(v *state.View, vpc *statev1.Key, eni string) string {
	for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, vpc.GetAccount(), vpc.GetRegion(), "") {
		e := r.GetVpcEndpoint().GetEndpoint()
		if slices.Contains(e.GetNetworkInterfaceIds(), eni) && strings.HasSuffix(e.GetServiceName(), ".execute-api") {
			return e.GetVpcEndpointId()
		}
	}
	return ""
}

func serverSocket(server *statev1.Server, port int32) *edgev1.Socket {
	for _, p := range server.GetPorts() {
		if bind, err := netip.ParseAddrPort(p.GetBind()); err == nil && p.GetPort() == uint32(port) {
			return &edgev1.Socket{Address: bind.Addr().String(), Port: uint32(bind.Port())}
		}
	}
	return nil
}
