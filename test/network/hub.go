// Package network builds VPCs around a transit gateway through the API, for benchmarks and for the tests of how the
// facts about a network get from the state to an edge.
package network

import (
	"context"
	"fmt"
	"net/netip"

	"google.golang.org/grpc"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// Hub is a transit gateway with its VPCs. Its methods panic if a call fails.
type Hub struct {
	EC2     ec2v1.EC2Client
	ELB     elbv2v1.LoadBalancingClient
	Gateway *string
	Spokes  []*Spoke
}

// Spoke is a VPC with two subnets, an endpoint, a network load balancer and a route to all other spokes.
type Spoke struct {
	Range                                    netip.Prefix
	VPC, Table, ACL, Attachment, TargetGroup *string
	Subnets                                  []string
	// The endpoint and the load balancer are the members of UsedGroup.
	UsedGroup, UnusedGroup *string
}

// Must returns a response, and panics if there is an error instead.
func Must[T any](response T, err error) T {
	if err != nil {
		panic(err)
	}
	return response
}

// NewHub creates a transit gateway.
func NewHub(ctx context.Context, conn grpc.ClientConnInterface) *Hub {
	h := &Hub{EC2: ec2v1.NewEC2Client(conn), ELB: elbv2v1.NewLoadBalancingClient(conn)}
	h.Gateway = Must(h.EC2.CreateTransitGateway(ctx, &ec2v1.CreateTransitGatewayRequest{})).GetTransitGateway().TransitGatewayId
	return h
}

// Address returns the address of a host in the first or second subnet.
func (s *Spoke) Address(subnet, host int) string {
	a := s.Range.Addr().As4()
	return fmt.Sprintf("10.%d.%d.%d", a[1], int(a[2])+subnet, host)
}

// Grow adds spokes until there are n.
func (h *Hub) Grow(ctx context.Context, n int) {
	for i := len(h.Spokes); i < n; i++ {
		s := &Spoke{Range: netip.MustParsePrefix(fmt.Sprintf("10.%d.%d.0/18", 1+i%250, i/250*64))}
		h.addVPC(ctx, s)
		h.addDestinations(ctx, s, fmt.Sprint("spoke", i))
		h.Spokes = append(h.Spokes, s)
	}
}

func (h *Hub) addVPC(ctx context.Context, s *Spoke) {
	s.VPC = Must(h.EC2.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new(s.Range.String())})).GetVpc().VpcId
	for i, zone := range []string{"us-west-2a", "us-west-2b"} {
		request := &ec2v1.CreateSubnetRequest{VpcId: s.VPC, CidrBlock: new(s.Address(i, 0) + "/24"), AvailabilityZone: &zone}
		s.Subnets = append(s.Subnets, Must(h.EC2.CreateSubnet(ctx, request)).GetSubnet().GetSubnetId())
	}
	s.Attachment = Must(h.EC2.CreateTransitGatewayVpcAttachment(ctx, &ec2v1.CreateTransitGatewayVpcAttachmentRequest{
		TransitGatewayId: h.Gateway, VpcId: s.VPC, SubnetIds: s.Subnets,
	})).GetTransitGatewayVpcAttachment().TransitGatewayAttachmentId
	own := []*ec2v1.Filter{{Name: new("vpc-id"), Values: []string{*s.VPC}}}
	s.Table = Must(h.EC2.DescribeRouteTables(ctx, &ec2v1.DescribeRouteTablesRequest{Filters: own})).GetRouteTables()[0].RouteTableId
	s.ACL = Must(h.EC2.DescribeNetworkAcls(ctx, &ec2v1.DescribeNetworkAclsRequest{Filters: own})).GetNetworkAcls()[0].NetworkAclId
	Must(h.EC2.CreateRoute(ctx, &ec2v1.CreateRouteRequest{
		RouteTableId: s.Table, DestinationCidrBlock: new("10.0.0.0/8"), TransitGatewayId: h.Gateway,
	}))
}

func (h *Hub) addDestinations(ctx context.Context, s *Spoke, name string) {
	group := func(name string) *string {
		request := &ec2v1.CreateSecurityGroupRequest{VpcId: s.VPC, GroupName: &name, GroupDescription: &name}
		return Must(h.EC2.CreateSecurityGroup(ctx, request)).GroupId
	}
	s.UsedGroup = group("used")
	s.UnusedGroup = group("unused")
	Must(h.EC2.CreateVpcEndpoint(ctx, &ec2v1.CreateVpcEndpointRequest{
		VpcId:             s.VPC,
		VpcEndpointType:   new("Interface"),
		ServiceName:       new("com.amazonaws.us-west-2.execute-api"),
		PrivateDnsEnabled: new(false),
		SubnetIds:         s.Subnets,
		SecurityGroupIds:  []string{*s.UsedGroup},
	}))
	balancer := Must(h.ELB.CreateLoadBalancer(ctx, &elbv2v1.CreateLoadBalancerRequest{
		Name: &name, Type: new("network"), Scheme: new("internal"), Subnets: s.Subnets, SecurityGroups: []string{*s.UsedGroup},
	})).GetLoadBalancers()[0]
	s.TargetGroup = Must(h.ELB.CreateTargetGroup(ctx, &elbv2v1.CreateTargetGroupRequest{
		Name: &name, Protocol: new("TCP"), Port: new(int32(443)), TargetType: new("ip"), VpcId: s.VPC,
	})).GetTargetGroups()[0].TargetGroupArn
	Must(h.ELB.CreateListener(ctx, &elbv2v1.CreateListenerRequest{
		LoadBalancerArn: balancer.LoadBalancerArn,
		Protocol:        new("TCP"),
		Port:            new(int32(443)),
		DefaultActions:  []*elbv2v1.Action{{Type: new("forward"), TargetGroupArn: s.TargetGroup}},
	}))
}
