package reach

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// gatewayTo returns the transit gateway to which the route table of one interface sends the packets for
// another. It returns false if the route has another target.
func gatewayTo(v *state.View, from, to Interface) (Gateway, bool) {
	r, _ := choose(v, from, to.address)
	if r.GetTransitGatewayId() == "" {
		return Gateway{}, false
	}
	return FindGateway(v, from.vpc.GetKey().GetRegion(), r.GetTransitGatewayId()), true
}

// forwards checks whether the gateway takes packets from one interface to the VPC of another. The sender's
// VPC must have an available attachment.
func (g Gateway) forwards(kind string, from, to Interface) Hop {
	entry := g.AttachmentOf(from.vpc.GetKey().GetId())
	hop := Hop{Kind: kind, Subject: entry.GetTransitGatewayAttachmentId()}
	if g.subnetIn(entry, from.zone) == "" {
		hop.Detail = fmt.Sprintf("the attachment of %s has no subnet in %s, the availability zone of %s",
			entry.GetVpcId(), from.zone, from.address)
		return hop
	}
	table := g.TableOf(entry.GetTransitGatewayAttachmentId())
	if table == nil {
		hop.Detail = fmt.Sprintf("the attachment of %s is not associated with a route table of %s",
			entry.GetVpcId(), entry.GetTransitGatewayId())
		return hop
	}
	hop.Subject = table.GetTable().GetTransitGatewayRouteTableId()
	hop.GatewayOwner = g.Record.GetKey().GetAccount()
	target := to.vpc.GetKey().GetId()
	route := LongestMatch(g.Routes(table), netip.PrefixFrom(to.address, to.address.BitLen()))
	switch {
	case route == nil:
		hop.Detail = fmt.Sprintf("the table has no route to %s: %s", to.address, g.whyNoRoute(target))
		return hop
	case route.GetState() != active:
		hop.Detail = route.GetDestinationCidrBlock() + " is a blackhole"
		return hop
	}
	exit := route.GetTransitGatewayAttachments()[0]
	hop.Detail = fmt.Sprintf("%s → %s (%s)", route.GetDestinationCidrBlock(), exit.GetTransitGatewayAttachmentId(), route.GetType())
	if exit.GetResourceId() != target {
		hop.Detail += fmt.Sprintf(" leads to %s, not to %s", exit.GetResourceId(), target)
		return hop
	}
	hop.Passes = true
	return hop
}

// whyNoRoute explains why a route table of the gateway has no propagated route to a VPC.
func (g Gateway) whyNoRoute(vpc string) string {
	a := g.AttachmentOf(vpc)
	switch {
	case a == nil:
		return fmt.Sprintf("%s is not attached to %s", vpc, g.Record.GetKey().GetId())
	case a.GetState() != AttachmentAvailable:
		return fmt.Sprintf("the gateway's owner has not accepted the attachment %s", a.GetTransitGatewayAttachmentId())
	}
	return fmt.Sprintf("the attachment %s of %s does not propagate to it", a.GetTransitGatewayAttachmentId(), vpc)
}

// whyUnusable explains why a VPC's route to the gateway is a blackhole.
func (g Gateway) whyUnusable(vpc string) string {
	if g.Record == nil {
		return "the transit gateway does not exist"
	}
	return g.whyNoRoute(vpc)
}

// subnetIn returns the attachment's subnet in an availability zone, or "" if it has none there.
func (g Gateway) subnetIn(a *ec2v1.TransitGatewayVpcAttachment, zone string) string {
	for _, id := range a.GetSubnetIds() {
		subnet := g.View.Get(state.Key{
			Type:    statev1.Type_TYPE_SUBNET,
			Account: a.GetVpcOwnerId(),
			Region:  g.Record.GetKey().GetRegion(),
			ID:      a.GetVpcId() + "/" + id,
		})
		if subnet.GetSubnet().GetAvailabilityZone() == zone {
			return id
		}
	}
	return ""
}

// attachmentACLs returns the checks that the ACLs of a gateway's attachment subnets make on the packets from
// one interface to a range of ports of another. packet is "request" or "answer". There are no such checks
// unless the packets cross a transit gateway.
//
// A packet enters the attachment's subnet in the sender's VPC, and leaves the attachment's subnet in the
// receiver's VPC. The gateway keeps the packet in its availability zone if it can, and otherwise may use any
// subnet of the receiver's attachment.
func attachmentACLs(v *state.View, from, to Interface, first, last int32, packet string) []aclCheck {
	g, ok := gatewayTo(v, from, to)
	if !ok {
		return nil
	}
	entry := g.subnetIn(g.AttachmentOf(from.vpc.GetKey().GetId()), from.zone)
	checks := []aclCheck{{
		acl:   aclOf(NetworkACLs(v, from.vpc), entry),
		first: first,
		last:  last,
		other: from.address,
		what:  fmt.Sprintf("the %s enter the attachment's subnet %s", packet, entry),
	}}
	far := g.AttachmentOf(to.vpc.GetKey().GetId())
	exits := far.GetSubnetIds()
	if subnet := g.subnetIn(far, from.zone); subnet != "" {
		exits = []string{subnet}
	}
	for _, exit := range exits {
		if exit == to.subnet {
			continue
		}
		checks = append(checks, aclCheck{
			acl:    aclOf(NetworkACLs(v, to.vpc), exit),
			egress: true,
			first:  first,
			last:   last,
			other:  to.address,
			what:   fmt.Sprintf("the %s leave the attachment's subnet %s", packet, exit),
		})
	}
	return checks
}

// gatewaysOf returns the transit gateways to which a VPC has an available attachment.
func gatewaysOf(v *state.View, vpc *statev1.Key) []Gateway {
	var all []Gateway
	for r := range v.List(statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT, vpc.GetAccount(), vpc.GetRegion(), "") {
		if a := r.GetTransitGatewayAttachment(); a.GetVpcId() == vpc.GetId() && a.GetState() == AttachmentAvailable {
			all = append(all, FindGateway(v, vpc.GetRegion(), a.GetTransitGatewayId()))
		}
	}
	return all
}

// ReferableThroughGateways returns the other VPCs whose security groups the inbound rules of a VPC can refer
// to through a transit gateway. The gateway and both attachments must have SecurityGroupReferencingSupport.
func ReferableThroughGateways(v *state.View, vpc *statev1.Key) []*statev1.Record {
	supports := func(a *ec2v1.TransitGatewayVpcAttachment) bool {
		return a.GetState() == AttachmentAvailable && a.GetOptions().GetSecurityGroupReferencingSupport() == Enable
	}
	var all []*statev1.Record
	for _, g := range gatewaysOf(v, vpc) {
		options := g.Record.GetTransitGateway().GetOptions()
		if options.GetSecurityGroupReferencingSupport() != Enable || !supports(g.AttachmentOf(vpc.GetId())) {
			continue
		}
		for _, a := range g.Attachments() {
			if a.GetVpcId() != vpc.GetId() && supports(a) {
				all = append(all, g.vpcOf(a))
			}
		}
	}
	return all
}

// SeesGroupsOf reports whether the rules of a VPC's security groups recognize the members of another VPC's
// groups. That requires a peering connection within one region or, for inbound rules only, a transit gateway
// that supports references to groups.
func SeesGroupsOf(v *state.View, vpc *statev1.Key, far string, egress bool) bool {
	isFar := func(r *statev1.Record) bool {
		return r.GetKey().GetId() == far && r.GetKey().GetRegion() == vpc.GetRegion()
	}
	return far == vpc.GetId() ||
		slices.ContainsFunc(peersOf(v, vpc), isFar) ||
		!egress && slices.ContainsFunc(ReferableThroughGateways(v, vpc), isFar)
}
