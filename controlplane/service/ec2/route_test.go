package ec2

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/model/reach"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// tables describes each route table of a VPC: "main" or the number of its subnets, followed by its routes.
func (l *lab) tables(vpc string) map[string]string {
	l.Helper()
	answer, err := l.DescribeRouteTables(l.Ctx(), &ec2v1.DescribeRouteTablesRequest{
		Filters: []*ec2v1.Filter{{Name: new("vpc-id"), Values: []string{vpc}}},
	})
	all := map[string]string{}
	for _, t := range servicetest.Must(l, answer, err).GetRouteTables() {
		var parts []string
		for _, a := range t.GetAssociations() {
			if a.GetMain() {
				parts = append(parts, "main")
			} else {
				parts = append(parts, a.GetSubnetId()+a.GetGatewayId())
			}
		}
		for _, r := range t.GetRoutes() {
			parts = append(parts, fmt.Sprintf("%s→%s:%s", r.GetDestinationCidrBlock()+r.GetDestinationIpv6CidrBlock(), reach.Target(r), r.GetState()))
		}
		all[t.GetRouteTableId()] = strings.Join(parts, " ")
	}
	return all
}

func (l *lab) wantTables(vpc string, want map[string]string) {
	l.Helper()
	if diff := cmp.Diff(want, l.tables(vpc)); diff != "" {
		l.Errorf("route tables (-want +got):\n%s", diff)
	}
}

// gateway creates an internet gateway and attaches it.
func (l *lab) gateway(vpc string) string {
	l.Helper()
	answer, err := l.CreateInternetGateway(l.Ctx(), &ec2v1.CreateInternetGatewayRequest{})
	id := servicetest.Must(l, answer, err).GetInternetGateway().GetInternetGatewayId()
	_, err = l.AttachInternetGateway(l.Ctx(), &ec2v1.AttachInternetGatewayRequest{InternetGatewayId: &id, VpcId: &vpc})
	servicetest.Must(l, 0, err)
	return id
}

func TestRouteTables(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	subnet := l.Subnet(vpc, "10.1.1.0/24", "us-west-2a").GetSubnetId()
	igw := l.gateway(vpc)
	must := func(_ any, err error) { t.Helper(); servicetest.Must(t, 0, err) }
	var main string
	for id := range l.tables(vpc) {
		main = id
	}
	made, err := l.CreateRouteTable(l.Ctx(), &ec2v1.CreateRouteTableRequest{VpcId: &vpc})
	other := servicetest.Must(t, made, err).GetRouteTable().GetRouteTableId()
	const local = "10.1.0.0/16→local:active"
	l.wantTables(vpc, map[string]string{main: "main " + local, other: local})

	must(l.CreateRoute(l.Ctx(), &ec2v1.CreateRouteRequest{RouteTableId: &other, DestinationCidrBlock: new("0.0.0.0/0"), GatewayId: &igw}))
	// Host bits are cleared.
	must(l.CreateRoute(l.Ctx(), &ec2v1.CreateRouteRequest{RouteTableId: &main, DestinationCidrBlock: new("192.168.1.5/16"), GatewayId: &igw}))
	associated, err := l.AssociateRouteTable(l.Ctx(), &ec2v1.AssociateRouteTableRequest{RouteTableId: &other, SubnetId: &subnet})
	association := servicetest.Must(t, associated, err).GetAssociationId()
	out := "→" + igw + ":active"
	l.wantTables(vpc, map[string]string{main: "main " + local + " 192.168.0.0/16" + out, other: subnet + " " + local + " 0.0.0.0/0" + out})

	replaced, err := l.ReplaceRouteTableAssociation(l.Ctx(), &ec2v1.ReplaceRouteTableAssociationRequest{AssociationId: &association, RouteTableId: &main})
	if servicetest.Must(t, replaced, err).GetNewAssociationId() == association {
		t.Error("the new association has the id of the old one")
	}
	must(l.ReplaceRouteTableAssociation(l.Ctx(), &ec2v1.ReplaceRouteTableAssociationRequest{AssociationId: new(reach.MainAssociation(main)), RouteTableId: &other}))
	l.wantTables(vpc, map[string]string{main: subnet + " " + local + " 192.168.0.0/16" + out, other: "main " + local + " 0.0.0.0/0" + out})

	// Deleting a subnet removes its association. Deleting a gateway leaves a blackhole route.
	must(l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: &subnet}))
	must(l.DetachInternetGateway(l.Ctx(), &ec2v1.DetachInternetGatewayRequest{InternetGatewayId: &igw, VpcId: &vpc}))
	must(l.DeleteRoute(l.Ctx(), &ec2v1.DeleteRouteRequest{RouteTableId: &main, DestinationCidrBlock: new("192.168.0.0/16")}))
	l.wantTables(vpc, map[string]string{main: local, other: "main " + local + " 0.0.0.0/0→" + igw + ":blackhole"})

	_, err = l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc})
	servicetest.WantCode(t, err, "DependencyViolation")
	must(l.DeleteRouteTable(l.Ctx(), &ec2v1.DeleteRouteTableRequest{RouteTableId: &main}))
	must(l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc}))
}

func TestRoutesRefused(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	igw, foreign := l.gateway(vpc), l.gateway(l.VPC("10.2.0.0/16").GetVpcId())
	var table string
	for id := range l.tables(vpc) {
		table = id
	}
	create := func(destination, gateway string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := l.CreateRoute(ctx, &ec2v1.CreateRouteRequest{RouteTableId: &table, DestinationCidrBlock: &destination, GatewayId: &gateway})
			return err
		}
	}
	for _, c := range []struct {
		name, want string
		call       func(context.Context) error
	}{
		{"the VPC's range", "RouteAlreadyExists", create("10.1.0.0/16", igw)},
		{"a part of it", "InvalidParameterValue", create("10.1.1.0/24", igw)},
		{"no range", "InvalidParameterValue", create("ten", igw)},
		{"an IPv6 range", "InvalidParameterValue", create("::/0", igw)},
		{"reserved", "InvalidParameterValue", create("169.254.169.0/24", igw)},
		{"no destination", "MissingParameter", create("", igw)},
		{"no target", "MissingParameter", create("0.0.0.0/0", "")},
		{"another VPC's gateway", "InvalidParameterValue", create("0.0.0.0/0", foreign)},
		{"no gateway", "InvalidGatewayID.NotFound", create("0.0.0.0/0", "igw-00000000")},
		{"the word local", "InvalidGatewayID.NotFound", create("0.0.0.0/0", "local")},
		{"no instance", "InvalidInstanceID.NotFound", func(ctx context.Context) error {
			_, err := l.CreateRoute(ctx, &ec2v1.CreateRouteRequest{RouteTableId: &table, DestinationCidrBlock: new("0.0.0.0/0"), InstanceId: new("i-00000000")})
			return err
		}},
		{"delete the local route", "InvalidParameterValue", func(ctx context.Context) error {
			_, err := l.DeleteRoute(ctx, &ec2v1.DeleteRouteRequest{RouteTableId: &table, DestinationCidrBlock: new("10.1.0.0/16")})
			return err
		}},
		{"delete no route", "InvalidRoute.NotFound", func(ctx context.Context) error {
			_, err := l.DeleteRoute(ctx, &ec2v1.DeleteRouteRequest{RouteTableId: &table, DestinationCidrBlock: new("10.9.0.0/16")})
			return err
		}},
		{"replace no route", "InvalidParameterValue", func(ctx context.Context) error {
			_, err := l.ReplaceRoute(ctx, &ec2v1.ReplaceRouteRequest{RouteTableId: &table, DestinationCidrBlock: new("10.9.0.0/16"), GatewayId: &igw})
			return err
		}},
		{"delete the main table", "DependencyViolation", func(ctx context.Context) error {
			_, err := l.DeleteRouteTable(ctx, &ec2v1.DeleteRouteTableRequest{RouteTableId: &table})
			return err
		}},
		{"propagation", "InvalidGatewayID.NotFound", func(ctx context.Context) error {
			_, err := l.EnableVgwRoutePropagation(ctx, &ec2v1.EnableVgwRoutePropagationRequest{RouteTableId: &table, GatewayId: new("vgw-00000000")})
			return err
		}},
	} {
		t.Run(c.name, func(t *testing.T) { servicetest.WantCode(t, c.call(l.Ctx()), c.want) })
	}
}

// A NAT gateway occupies a network interface and the elastic IP address until it is deleted.
func TestNATGateway(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	subnet := l.Subnet(vpc, "10.1.1.0/24", "us-west-2a").GetSubnetId()
	allocated, err := l.AllocateAddress(l.Ctx(), &ec2v1.AllocateAddressRequest{Domain: new("vpc")})
	allocation := servicetest.Must(t, allocated, err).GetAllocationId()
	create := func() *ec2v1.NatGateway {
		t.Helper()
		made, err := l.CreateNatGateway(l.Ctx(), &ec2v1.CreateNatGatewayRequest{SubnetId: &subnet, AllocationId: &allocation})
		if state := servicetest.Must(t, made, err).GetNatGateway().GetState(); state != "pending" && state != "failed" {
			t.Errorf("a new gateway is %s", state)
		}
		found, err := l.DescribeNatGateways(l.Ctx(), &ec2v1.DescribeNatGatewaysRequest{NatGatewayIds: []string{made.GetNatGateway().GetNatGatewayId()}})
		return servicetest.Must(t, found, err).GetNatGateways()[0]
	}
	if failed := create(); failed.GetState() != "failed" || failed.GetFailureCode() != "Gateway.NotAttached" {
		t.Errorf("without an internet gateway: %v", failed)
	}
	igw := l.gateway(vpc)
	nat := create()
	if a := nat.GetNatGatewayAddresses(); nat.GetState() != "available" || len(a) != 1 || a[0].GetPublicIp() != allocated.GetPublicIp() || a[0].GetPrivateIp() != "10.1.1.4" {
		t.Errorf("gateway %v", nat)
	}
	_, err = l.ReleaseAddress(l.Ctx(), &ec2v1.ReleaseAddressRequest{AllocationId: &allocation})
	servicetest.WantCode(t, err, "InvalidIPAddress.InUse")
	_, err = l.DetachInternetGateway(l.Ctx(), &ec2v1.DetachInternetGatewayRequest{InternetGatewayId: &igw, VpcId: &vpc})
	servicetest.WantCode(t, err, "DependencyViolation")
	_, err = l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: &subnet})
	servicetest.WantCode(t, err, "DependencyViolation")

	_, err = l.DeleteNatGateway(l.Ctx(), &ec2v1.DeleteNatGatewayRequest{NatGatewayId: nat.NatGatewayId})
	servicetest.Must(t, 0, err)
	_, err = l.DescribeNatGateways(l.Ctx(), &ec2v1.DescribeNatGatewaysRequest{NatGatewayIds: []string{nat.GetNatGatewayId()}})
	servicetest.WantCode(t, err, "NatGatewayNotFound")
	_, err = l.ReleaseAddress(l.Ctx(), &ec2v1.ReleaseAddressRequest{AllocationId: &allocation})
	servicetest.Must(t, 0, err)
}

// All routing resources support tags, both inside and outside VPCs. This includes the main route table.
func TestTagsOfRouting(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	ids := []string{l.gateway(vpc)}
	for id := range l.tables(vpc) {
		ids = append(ids, id)
	}
	allocated, err := l.AllocateAddress(l.Ctx(), &ec2v1.AllocateAddressRequest{})
	ids = append(ids, servicetest.Must(t, allocated, err).GetAllocationId())
	egress, err := l.CreateEgressOnlyInternetGateway(l.Ctx(), &ec2v1.CreateEgressOnlyInternetGatewayRequest{VpcId: &vpc})
	ids = append(ids, servicetest.Must(t, egress, err).GetEgressOnlyInternetGateway().GetEgressOnlyInternetGatewayId())
	_, err = l.CreateTags(l.Ctx(), &ec2v1.CreateTagsRequest{ResourceIds: ids, Tags: []*ec2v1.Tag{{Key: new("team"), Value: new("a")}}})
	servicetest.Must(t, 0, err)
	answer, err := l.DescribeTags(l.Ctx(), &ec2v1.DescribeTagsRequest{Filters: []*ec2v1.Filter{{Name: new("key"), Values: []string{"team"}}}})
	var got []string
	for _, d := range servicetest.Must(t, answer, err).GetTags() {
		got = append(got, d.GetResourceId())
	}
	slices.Sort(ids)
	slices.Sort(got)
	if !slices.Equal(got, ids) {
		t.Errorf("tagged %v, want %v", got, ids)
	}
}

// network creates one routing resource of each kind, each with a tag.
func (l *lab) network(vpc, subnet string) {
	l.Helper()
	ctx, must := l.Ctx(), func(_ any, err error) { l.Helper(); servicetest.Must(l, 0, err) }
	igw := l.gateway(vpc)
	allocated, err := l.AllocateAddress(ctx, &ec2v1.AllocateAddressRequest{})
	allocation := servicetest.Must(l, allocated, err).AllocationId
	nat, err := l.CreateNatGateway(ctx, &ec2v1.CreateNatGatewayRequest{SubnetId: &subnet, AllocationId: allocation})
	natID := servicetest.Must(l, nat, err).GetNatGateway().NatGatewayId
	egress, err := l.CreateEgressOnlyInternetGateway(ctx, &ec2v1.CreateEgressOnlyInternetGatewayRequest{VpcId: &vpc})
	egressID := servicetest.Must(l, egress, err).GetEgressOnlyInternetGateway().EgressOnlyInternetGatewayId
	asked, err := l.CreateVpcPeeringConnection(ctx, &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &vpc, PeerVpcId: l.VPC("10.9.0.0/16").VpcId})
	peering := servicetest.Must(l, asked, err).GetVpcPeeringConnection().VpcPeeringConnectionId
	made, err := l.CreateRouteTable(ctx, &ec2v1.CreateRouteTableRequest{VpcId: &vpc})
	table := servicetest.Must(l, made, err).GetRouteTable().RouteTableId
	for _, r := range []*ec2v1.CreateRouteRequest{
		{DestinationCidrBlock: new("0.0.0.0/0"), NatGatewayId: natID},
		{DestinationCidrBlock: new("10.9.0.0/16"), VpcPeeringConnectionId: peering},
		{DestinationIpv6CidrBlock: new("::/0"), EgressOnlyInternetGatewayId: egressID},
		{DestinationPrefixListId: new(reach.ServicePrefixList(servicetest.Region, "com.amazonaws.us-west-2.s3")), GatewayId: &igw},
	} {
		r.RouteTableId = table
		must(l.CreateRoute(ctx, r))
	}
	must(l.AssociateRouteTable(ctx, &ec2v1.AssociateRouteTableRequest{RouteTableId: table, SubnetId: &subnet}))
	must(l.AssociateRouteTable(ctx, &ec2v1.AssociateRouteTableRequest{RouteTableId: table, GatewayId: &igw}))
	must(l.CreateTags(ctx, &ec2v1.CreateTagsRequest{
		ResourceIds: []string{igw, *allocation, *natID, *egressID, *peering, *table}, Tags: []*ec2v1.Tag{{Key: new("k"), Value: new("v")}},
	}))
}
