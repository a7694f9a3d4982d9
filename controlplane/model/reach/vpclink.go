package reach

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// FindLink returns the record of a VPC link of either version, or nil.
func FindLink(v *state.View, account, region, id string) *statev1.Record {
	if r := v.Get(state.Key{Type: statev1.Type_TYPE_VPC_LINK, Account: account, Region: region, ID: id}); r != nil {
		return r
	}
	return v.Get(state.Key{Type: statev1.Type_TYPE_VPC_LINK_V2, Account: account, Region: region, ID: id})
}

// Link returns a VPC link with its routes to the simulated load balancers, as edges receive it. It returns nil
// if r is nil.
func Link(v *state.View, r *statev1.Record) *edgev1.VpcLink {
	if r == nil {
		return nil
	}
	k := state.KeyOf(r.GetKey())
	m := &edgev1.VpcLink{Id: k.ID, Account: k.Account, Region: k.Region}
	m.TargetArns = r.GetVpcLink().GetTargetArns()
	m.V2 = r.GetVpcLinkV2() != nil
	m.VpcId = r.GetVpcLinkV2().GetVpcId()
	for _, record := range linkedBalancers(v, r) {
		arn := record.GetLoadBalancer().GetBalancer().GetLoadBalancerArn()
		b := BalancerOf(v, record)
		if b == nil {
			continue
		}
		other := &edgev1.Path{Failure: "the load balancer " + b.Name() + " has no listener on the port of the integration's URI", Refused: true}
		m.Routes = append(m.Routes, &edgev1.LinkRoute{BalancerArn: arn, Paths: []*edgev1.Path{other}})
		for _, l := range b.GetListeners() {
			route := &edgev1.LinkRoute{BalancerArn: arn, Port: uint32(l.GetListener().GetPort())}
			route.Certificates = balancing.Presented(v, record, l)
			for _, leg := range b.FromLink(r, l.GetListener().GetPort()) {
				route.Paths = append(route.Paths, leg.Path())
			}
			m.Routes = append(m.Routes, route)
		}
	}
	return m
}

// linkedBalancers returns the records of the load balancers that a link can lead to. A missing balancer has a nil record.
func linkedBalancers(v *state.View, link *statev1.Record) []*statev1.Record {
	if v2 := link.GetVpcLinkV2(); v2 != nil {
		return BalancersIn(v, v2.GetVpcId())
	}
	var all []*statev1.Record
	for _, arn := range link.GetVpcLink().GetTargetArns() {
		all = append(all, balancing.Beside(v, link, arn))
	}
	return all
}

// FromLink traces the connections that a VPC link can open to a port of the balancer. There is at least one.
func (b *Balancer) FromLink(link *statev1.Record, port int32) []Leg {
	first := Hop{Kind: KindLink, Subject: link.GetKey().GetId()}
	m, v2 := b.GetBalancer(), link.GetVpcLinkV2()
	switch {
	case v2 == nil && m.GetType() != balancing.Network:
		first.Detail = "a link of version 1 needs a network load balancer, and " + b.Name() + " is not one"
	case link.GetVpcLink().GetStatusMessage() == balancing.LinkTargetTaken:
		first.Detail = "the link has failed, because the load balancer " + b.Name() + " already had a link"
	case v2 != nil && v2.GetVpcId() != m.GetVpcId():
		first.Detail = fmt.Sprintf("the link is in %s, and the load balancer %s is in %s", v2.GetVpcId(), b.Name(), m.GetVpcId())
	case v2 != nil && m.GetScheme() != balancing.Internal:
		first.Detail = "a link of version 2 needs an internal load balancer, and " + b.Name() + " is internet-facing"
	default:
		first.Passes = true
		first.Detail = "leads to the load balancer " + b.Name()
		first.LeadsTo = b.Name()
	}
	if !first.Passes {
		return []Leg{{Hops: []Hop{first}, Refused: true}}
	}
	var legs []Leg
	for i, node := range b.Nodes {
		if b.GetInterfaces()[i].GetWithdrawn() {
			continue
		}
		if v2 == nil {
			legs = append(legs, b.FromPrivateLink(node, port))
		}
		for _, id := range v2.GetNetworkInterfaceIds() {
			if from, ok := interfaceByID(b.view, link.GetKey(), v2.GetVpcId(), id); ok {
				legs = append(legs, b.From(from, node, port))
			}
		}
	}
	// AWS manages both ends, and stops using the interfaces that are down.
	if up := slices.DeleteFunc(slices.Clone(legs), Leg.isStoppedByOutage); len(up) > 0 {
		legs = up
	}
	for i := range legs {
		legs[i].Hops = slices.Insert(legs[i].Hops, 0, first)
		if b.GetSlot() == 0 || HasRealAddresses(b.view) {
			// With real addresses, the link's address does not belong to the edge's machine.
			legs[i].From = netip.Addr{}
		}
	}
	return legs
}

// FromPrivateLink traces a connection from a VPC link of version 1 to one of the balancer's Nodes. Such a
// connection arrives through AWS PrivateLink, from an address that the account's owner cannot know. On this
// host it comes from the address of the VPC's router.
func (b *Balancer) FromPrivateLink(node Interface, port int32) Leg {
	leg := Leg{To: node, Source: node.address}
	if cidr, err := netip.ParsePrefix(node.vpc.GetVpc().GetVpc().GetCidrBlock()); err == nil {
		leg.From = node.bind(cidr.Addr().Next())
	}
	m := b.GetBalancer()
	admitted := Topology(b.view).Ingress(topology.End{}, node.End(b.view), port).Passes
	if m.GetEnforceSecurityGroupInboundRulesOnPrivateLinkTraffic() != "off" && !admitted {
		leg.Hops = []Hop{{Kind: KindIngress, Subject: b.Name(), Detail: fmt.Sprintf(
			"the link connects from addresses outside the VPC: allow TCP %d from 0.0.0.0/0, or set %s to off",
			port, "EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic")}}
	}
	if node.isDown(b.view) {
		leg.Hops = FromOutside(b.view, netip.Addr{}, node, port)
	}
	return b.listen(leg, node.address.String(), port)
}

func (l Leg) isStoppedByOutage() bool { return topology.Obstacle(l.Hops).Kind == topology.KindOutage }
