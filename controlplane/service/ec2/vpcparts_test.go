package ec2

import (
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestOwnNetworkInterface(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")})
	vpc := servicetest.Must(t, made, err).GetVpc().VpcId
	subnet, err := l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: vpc, CidrBlock: new("10.1.1.0/24")})
	in := servicetest.Must(t, subnet, err).GetSubnet().SubnetId
	answer, err := l.CreateNetworkInterface(ctx, &ec2v1.CreateNetworkInterfaceRequest{
		SubnetId: in, PrivateIpAddresses: []*ec2v1.PrivateIpAddressSpecification{{Primary: new(true), PrivateIpAddress: new("10.1.1.9")}, {PrivateIpAddress: new("10.1.1.10")}},
	})
	eni := servicetest.Must(t, answer, err).GetNetworkInterface()
	if eni.GetPrivateIpAddress() != "10.1.1.9" || len(eni.GetPrivateIpAddresses()) != 2 || eni.GetStatus() != "available" || len(eni.GetGroups()) != 1 {
		t.Errorf("made %v", eni)
	}
	_, err = l.CreateNetworkInterface(ctx, &ec2v1.CreateNetworkInterfaceRequest{SubnetId: in, PrivateIpAddress: new("10.1.1.10")})
	servicetest.WantCode(t, err, "InvalidIPAddress.InUse")
	more, err := l.AssignPrivateIpAddresses(ctx, &ec2v1.AssignPrivateIpAddressesRequest{NetworkInterfaceId: eni.NetworkInterfaceId, SecondaryPrivateIpAddressCount: new(int32(2))})
	if got := servicetest.Must(t, more, err).GetAssignedPrivateIpAddresses(); len(got) != 2 || got[0].GetPrivateIpAddress() != "10.1.1.4" || got[1].GetPrivateIpAddress() != "10.1.1.5" {
		t.Errorf("assigned %v", got)
	}
	described, err := l.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{SubnetIds: []string{*in}})
	if n := servicetest.Must(t, described, err).GetSubnets()[0].GetAvailableIpAddressCount(); n != 251-4 {
		t.Errorf("%d addresses are free", n)
	}
	_, err = l.UnassignPrivateIpAddresses(ctx, &ec2v1.UnassignPrivateIpAddressesRequest{NetworkInterfaceId: eni.NetworkInterfaceId, PrivateIpAddresses: []string{"10.1.1.9"}})
	servicetest.WantCode(t, err, "InvalidParameterValue")
	_, err = l.ModifyNetworkInterfaceAttribute(ctx, &ec2v1.ModifyNetworkInterfaceAttributeRequest{NetworkInterfaceId: eni.NetworkInterfaceId, Description: &ec2v1.AttributeValue{Value: new("mine")}})
	servicetest.Must(t, 0, err)
	found, err := l.DescribeNetworkInterfaces(ctx, &ec2v1.DescribeNetworkInterfacesRequest{Filters: []*ec2v1.Filter{{Name: new("addresses.private-ip-address"), Values: []string{"10.1.1.5"}}}})
	if got := servicetest.Must(t, found, err).GetNetworkInterfaces(); len(got) != 1 || got[0].GetDescription() != "mine" {
		t.Errorf("found %v", got)
	}
	_, err = l.AttachNetworkInterface(ctx, &ec2v1.AttachNetworkInterfaceRequest{NetworkInterfaceId: eni.NetworkInterfaceId, InstanceId: new("i-0123456789abcdef0"), DeviceIndex: new(int32(1))})
	servicetest.WantCode(t, err, "InvalidInstanceID.NotFound")
	_, err = l.DeleteSubnet(ctx, &ec2v1.DeleteSubnetRequest{SubnetId: in})
	servicetest.WantCode(t, err, "DependencyViolation")
	for _, want := range []string{"", "InvalidNetworkInterfaceID.NotFound"} {
		_, err = l.DeleteNetworkInterface(ctx, &ec2v1.DeleteNetworkInterfaceRequest{NetworkInterfaceId: eni.NetworkInterfaceId})
		if want != "" {
			servicetest.WantCode(t, err, want)
		} else {
			servicetest.Must(t, 0, err)
		}
	}
}

func TestBlockPublicAccess(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	before, err := l.DescribeVpcBlockPublicAccessOptions(ctx, &ec2v1.DescribeVpcBlockPublicAccessOptionsRequest{})
	if got := servicetest.Must(t, before, err).GetVpcBlockPublicAccessOptions(); got.GetInternetGatewayBlockMode() != "off" || got.GetState() != "default-state" {
		t.Errorf("at first %v", got)
	}
	_, err = l.ModifyVpcBlockPublicAccessOptions(ctx, &ec2v1.ModifyVpcBlockPublicAccessOptionsRequest{InternetGatewayBlockMode: new("block-ingress")})
	servicetest.Must(t, 0, err)
	after, err := l.DescribeVpcBlockPublicAccessOptions(ctx, &ec2v1.DescribeVpcBlockPublicAccessOptionsRequest{})
	if got := servicetest.Must(t, after, err).GetVpcBlockPublicAccessOptions(); got.GetInternetGatewayBlockMode() != "block-ingress" || got.GetState() != "update-complete" {
		t.Errorf("then %v", got)
	}
	vpc, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")})
	id := servicetest.Must(t, vpc, err).GetVpc().GetVpcId()
	made, err := l.CreateVpcBlockPublicAccessExclusion(ctx, &ec2v1.CreateVpcBlockPublicAccessExclusionRequest{VpcId: &id, InternetGatewayExclusionMode: new("allow-egress")})
	exclusion := servicetest.Must(t, made, err).GetVpcBlockPublicAccessExclusion().ExclusionId
	found, err := l.DescribeVpcBlockPublicAccessExclusions(ctx, &ec2v1.DescribeVpcBlockPublicAccessExclusionsRequest{ExclusionIds: []string{*exclusion}})
	if got := servicetest.Must(t, found, err).GetVpcBlockPublicAccessExclusions(); len(got) != 1 || !strings.HasSuffix(got[0].GetResourceArn(), ":vpc/"+id) {
		t.Errorf("exclusions %v", got)
	}
	_, err = l.DeleteVpcBlockPublicAccessExclusion(ctx, &ec2v1.DeleteVpcBlockPublicAccessExclusionRequest{ExclusionId: exclusion})
	servicetest.Must(t, 0, err)
	if _, err := l.DescribeVpcBlockPublicAccessExclusions(ctx, &ec2v1.DescribeVpcBlockPublicAccessExclusionsRequest{ExclusionIds: []string{*exclusion}}); err == nil {
		t.Error("a deleted exclusion is found")
	}
}

func TestFlowLogs(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")})
	vpc := servicetest.Must(t, made, err).GetVpc().GetVpcId()
	req := &ec2v1.CreateFlowLogsRequest{
		ResourceIds: []string{vpc, "vpc-00000000"}, ResourceType: new("VPC"), TrafficType: new("ALL"),
		LogDestination: new("arn:aws:logs:us-west-2:123456789012:log-group:flows:*"), DeliverLogsPermissionArn: new("arn:aws:iam::123456789012:role/flows"),
	}
	logs, err := l.CreateFlowLogs(ctx, req)
	if got := servicetest.Must(t, logs, err); len(got.GetFlowLogIds()) != 1 || len(got.GetUnsuccessful()) != 1 || got.GetUnsuccessful()[0].GetError().GetCode() != "InvalidVpcID.NotFound" {
		t.Fatalf("made %v", got)
	}
	again, err := l.CreateFlowLogs(ctx, req)
	if got := servicetest.Must(t, again, err); len(got.GetFlowLogIds()) != 0 || got.GetUnsuccessful()[0].GetError().GetCode() != "FlowLogAlreadyExists" {
		t.Errorf("made again: %v", got)
	}
	found, err := l.DescribeFlowLogs(ctx, &ec2v1.DescribeFlowLogsRequest{Filters: []*ec2v1.Filter{{Name: new("resource-id"), Values: []string{vpc}}}})
	if got := servicetest.Must(t, found, err).GetFlowLogs(); len(got) != 1 || got[0].GetLogGroupName() != "flows" || got[0].GetMaxAggregationInterval() != 600 {
		t.Errorf("found %v", got)
	}
	gone, err := l.DeleteFlowLogs(ctx, &ec2v1.DeleteFlowLogsRequest{FlowLogIds: []string{logs.GetFlowLogIds()[0], "fl-00000000"}})
	if got := servicetest.Must(t, gone, err).GetUnsuccessful(); len(got) != 1 || got[0].GetResourceId() != "fl-00000000" {
		t.Errorf("deleted: %v", got)
	}
	_, err = l.CreateFlowLogs(ctx, &ec2v1.CreateFlowLogsRequest{ResourceIds: []string{vpc}, ResourceType: new("VPC"), TrafficType: new("ALL"), LogDestinationType: new("s3")})
	servicetest.WantCode(t, err, "MissingParameter")
}

// While a VPN gateway is attached, it can be the target of routes, and route tables propagate its routes.
func TestVPNGateway(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")})
	vpc := servicetest.Must(t, made, err).GetVpc().VpcId
	gateway, err := l.CreateVpnGateway(ctx, &ec2v1.CreateVpnGatewayRequest{
		Type: new("ipsec.1"), TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpn-gateway"), Tags: []*ec2v1.Tag{{Key: new("Name"), Value: new("g")}}}},
	})
	id := servicetest.Must(t, gateway, err).GetVpnGateway().VpnGatewayId
	table, err := l.CreateRouteTable(ctx, &ec2v1.CreateRouteTableRequest{VpcId: vpc})
	in := servicetest.Must(t, table, err).GetRouteTable().RouteTableId
	propagate := func() error {
		_, err := l.EnableVgwRoutePropagation(ctx, &ec2v1.EnableVgwRoutePropagationRequest{RouteTableId: in, GatewayId: id})
		return err
	}
	servicetest.WantCode(t, propagate(), "Gateway.NotAttached")
	_, err = l.AttachVpnGateway(ctx, &ec2v1.AttachVpnGatewayRequest{VpcId: vpc, VpnGatewayId: id})
	servicetest.Must(t, 0, err)
	servicetest.Must(t, 0, propagate())
	_, err = l.CreateRoute(ctx, &ec2v1.CreateRouteRequest{RouteTableId: in, DestinationCidrBlock: new("192.168.0.0/16"), GatewayId: id})
	servicetest.Must(t, 0, err)
	shown := func() *ec2v1.RouteTable {
		found, err := l.DescribeRouteTables(ctx, &ec2v1.DescribeRouteTablesRequest{RouteTableIds: []string{*in}})
		return servicetest.Must(t, found, err).GetRouteTables()[0]
	}
	if got := shown(); len(got.GetPropagatingVgws()) != 1 || got.GetRoutes()[1].GetState() != "active" {
		t.Errorf("attached: %v", got)
	}
	_, err = l.DeleteVpnGateway(ctx, &ec2v1.DeleteVpnGatewayRequest{VpnGatewayId: id})
	servicetest.WantCode(t, err, "IncorrectState")
	_, err = l.DetachVpnGateway(ctx, &ec2v1.DetachVpnGatewayRequest{VpcId: vpc, VpnGatewayId: id})
	servicetest.Must(t, 0, err)
	if got := shown(); len(got.GetPropagatingVgws()) != 0 || got.GetRoutes()[1].GetState() != "blackhole" {
		t.Errorf("detached: %v", got)
	}
	tags, err := l.DescribeTags(ctx, &ec2v1.DescribeTagsRequest{Filters: []*ec2v1.Filter{{Name: new("resource-id"), Values: []string{*id}}}})
	if got := servicetest.Must(t, tags, err).GetTags(); len(got) != 1 || got[0].GetResourceType() != "vpn-gateway" {
		t.Errorf("tags %v", got)
	}
	_, err = l.DeleteVpnGateway(ctx, &ec2v1.DeleteVpnGatewayRequest{VpnGatewayId: id})
	servicetest.Must(t, 0, err)
}

func TestRuleForPeeredGroup(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	make := func(cidr, name string) (vpc, group *string) {
		made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: &cidr})
		vpc = servicetest.Must(t, made, err).GetVpc().VpcId
		g, err := l.CreateSecurityGroup(ctx, &ec2v1.CreateSecurityGroupRequest{VpcId: vpc, GroupName: &name, GroupDescription: &name})
		return vpc, servicetest.Must(t, g, err).GroupId
	}
	a, endpoint := make("10.1.0.0/16", "endpoint")
	b, clients := make("10.2.0.0/16", "clients")
	perms := []*ec2v1.IpPermission{{IpProtocol: new("tcp"), FromPort: new(int32(443)), ToPort: new(int32(443)), UserIdGroupPairs: []*ec2v1.UserIdGroupPair{{GroupId: clients}}}}
	allow := func() error {
		_, err := l.AuthorizeSecurityGroupIngress(ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{GroupId: endpoint, IpPermissions: perms})
		return err
	}
	servicetest.WantCode(t, allow(), "InvalidGroup.NotFound")
	asked, err := l.CreateVpcPeeringConnection(ctx, &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: a, PeerVpcId: b})
	peering := servicetest.Must(t, asked, err).GetVpcPeeringConnection().VpcPeeringConnectionId
	servicetest.WantCode(t, allow(), "InvalidGroup.NotFound")
	_, err = l.AcceptVpcPeeringConnection(ctx, &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: peering})
	servicetest.Must(t, 0, err)
	servicetest.Must(t, 0, allow())
	servicetest.WantCode(t, allow(), "InvalidPermission.Duplicate")
	found, err := l.DescribeSecurityGroups(ctx, &ec2v1.DescribeSecurityGroupsRequest{Filters: []*ec2v1.Filter{{Name: new("ip-permission.group-name"), Values: []string{"client?"}}}})
	groups := servicetest.Must(t, found, err).GetSecurityGroups()
	if len(groups) != 1 || groups[0].GetGroupId() != *endpoint {
		t.Fatalf("groups %v", groups)
	}
	if pair := groups[0].GetIpPermissions()[0].GetUserIdGroupPairs()[0]; pair.GetVpcId() != *b || pair.GetVpcPeeringConnectionId() != *peering {
		t.Errorf("the rule refers to %v", pair)
	}
	_, err = l.RevokeSecurityGroupIngress(ctx, &ec2v1.RevokeSecurityGroupIngressRequest{GroupId: endpoint, IpPermissions: perms})
	servicetest.Must(t, 0, err)
}
