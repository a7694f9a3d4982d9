package network

import (
	"context"
	"net/netip"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// Write is a kind of change to one spoke.
type Write struct {
	Name string
	// Do makes the change, and returns the function that reverts it. other is the spoke that the change refers to.
	Do func(ctx context.Context, h *Hub, s, other *Spoke) (undo func())
}

// Writes lists the changes whose cost must not depend on the number of spokes.
var Writes = []Write{
	{"used-group", func(ctx context.Context, h *Hub, s, other *Spoke) func() { return h.allow(ctx, s.UsedGroup, other) }},
	{"unused-group", func(ctx context.Context, h *Hub, s, other *Spoke) func() { return h.allow(ctx, s.UnusedGroup, other) }},
	{"acl", denySomeAnswers},
	{"route", addRoute},
	{"interface", addInterface},
	{"target", addTarget},
}

func (h *Hub) allow(ctx context.Context, group *string, from *Spoke) func() {
	cidr := from.Range.String()
	Must(h.EC2.AuthorizeSecurityGroupIngress(ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{
		GroupId: group, IpProtocol: new("-1"), CidrIp: &cidr,
	}))
	return func() {
		Must(h.EC2.RevokeSecurityGroupIngress(ctx, &ec2v1.RevokeSecurityGroupIngressRequest{
			GroupId: group, IpProtocol: new("-1"), CidrIp: &cidr,
		}))
	}
}

func denySomeAnswers(ctx context.Context, h *Hub, s, other *Spoke) func() {
	number := int32(other.Range.Addr().As4()[1])
	Must(h.EC2.CreateNetworkAclEntry(ctx, &ec2v1.CreateNetworkAclEntryRequest{
		NetworkAclId: s.ACL,
		RuleNumber:   &number,
		Protocol:     new("6"),
		RuleAction:   new("deny"),
		Egress:       new(true),
		CidrBlock:    new(other.Range.String()),
		PortRange:    &ec2v1.PortRange{From: new(int32(1024)), To: new(int32(45000))},
	}))
	return func() {
		Must(h.EC2.DeleteNetworkAclEntry(ctx, &ec2v1.DeleteNetworkAclEntryRequest{NetworkAclId: s.ACL, RuleNumber: &number, Egress: new(true)}))
	}
}

func addRoute(ctx context.Context, h *Hub, s, other *Spoke) func() {
	cidr := netip.PrefixFrom(other.Range.Addr(), 16).Masked().String()
	Must(h.EC2.CreateRoute(ctx, &ec2v1.CreateRouteRequest{RouteTableId: s.Table, DestinationCidrBlock: &cidr, TransitGatewayId: h.Gateway}))
	return func() {
		Must(h.EC2.DeleteRoute(ctx, &ec2v1.DeleteRouteRequest{RouteTableId: s.Table, DestinationCidrBlock: &cidr}))
	}
}

func addInterface(ctx context.Context, h *Hub, s, _ *Spoke) func() {
	eni := Must(h.EC2.CreateNetworkInterface(ctx, &ec2v1.CreateNetworkInterfaceRequest{SubnetId: &s.Subnets[0]})).GetNetworkInterface()
	return func() {
		Must(h.EC2.DeleteNetworkInterface(ctx, &ec2v1.DeleteNetworkInterfaceRequest{NetworkInterfaceId: eni.NetworkInterfaceId}))
	}
}

// addTarget registers the address of the other spoke's endpoint, and the address that its next interface gets.
func addTarget(ctx context.Context, h *Hub, s, other *Spoke) func() {
	targets := []*elbv2v1.TargetDescription{{Id: new(other.Address(0, 5))}, {Id: new(other.Address(0, 7))}}
	if s != other {
		for _, t := range targets {
			t.AvailabilityZone = new("all")
		}
	}
	Must(h.ELB.RegisterTargets(ctx, &elbv2v1.RegisterTargetsRequest{TargetGroupArn: s.TargetGroup, Targets: targets}))
	return func() {
		Must(h.ELB.DeregisterTargets(ctx, &elbv2v1.DeregisterTargetsRequest{TargetGroupArn: s.TargetGroup, Targets: targets}))
	}
}
