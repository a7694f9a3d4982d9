package ec2

import (
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestDefaultsAreCreatedAgain(t *testing.T) {
	l := newLab(t)
	_, err := l.CreateDefaultVpc(l.Ctx(), &ec2v1.CreateDefaultVpcRequest{})
	servicetest.WantCode(t, err, "DefaultVpcAlreadyExists")
	subnet := func(zone string) (*ec2v1.CreateDefaultSubnetResponse, error) {
		return l.CreateDefaultSubnet(l.Ctx(), &ec2v1.CreateDefaultSubnetRequest{AvailabilityZone: &zone})
	}
	_, err = subnet("us-west-2b")
	servicetest.WantCode(t, err, "DefaultSubnetAlreadyExistsInAvailabilityZone")
	remove := func(zone string) string {
		answer, err := l.DescribeSubnets(l.Ctx(), &ec2v1.DescribeSubnetsRequest{Filters: []*ec2v1.Filter{{Name: new("availability-zone"), Values: []string{zone}}}})
		s := servicetest.Must(t, answer, err).GetSubnets()[0]
		_, err = l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: s.SubnetId})
		return servicetest.Must(t, s.GetVpcId(), err)
	}
	vpc := remove("us-west-2b")
	made, err := subnet("us-west-2b")
	if s := servicetest.Must(t, made, err).GetSubnet(); s.GetCidrBlock() != "172.31.16.0/20" || !s.GetDefaultForAz() || !s.GetMapPublicIpOnLaunch() {
		t.Errorf("subnet %v", s)
	}
	for _, z := range []string{"a", "b", "c"} {
		remove("us-west-2" + z)
	}
	detachDefaultGateway(t, l, vpc)
	_, err = l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc})
	servicetest.Must(t, 0, err)
	_, err = subnet("us-west-2b")
	servicetest.WantCode(t, err, "DefaultVpcDoesNotExist")
	again, err := l.CreateDefaultVpc(l.Ctx(), &ec2v1.CreateDefaultVpcRequest{})
	if v := servicetest.Must(t, again, err).GetVpc(); !v.GetIsDefault() || v.GetVpcId() == vpc {
		t.Errorf("VPC %v", v)
	}
	_, err = subnet("us-west-2b")
	servicetest.WantCode(t, err, "DefaultSubnetAlreadyExistsInAvailabilityZone")
}

func TestModifySubnetAttribute(t *testing.T) {
	l := newLab(t)
	id := l.Subnet(l.VPC("10.1.0.0/16").GetVpcId(), "10.1.0.0/24", "us-west-2a").SubnetId
	on := &ec2v1.AttributeBooleanValue{Value: new(true)}
	modify := func(r *ec2v1.ModifySubnetAttributeRequest) error {
		r.SubnetId = id
		_, err := l.ModifySubnetAttribute(l.Ctx(), r)
		return err
	}
	servicetest.Must(t, 0, modify(&ec2v1.ModifySubnetAttributeRequest{MapPublicIpOnLaunch: on}))
	servicetest.Must(t, 0, modify(&ec2v1.ModifySubnetAttributeRequest{EnableResourceNameDnsARecordOnLaunch: on}))
	servicetest.Must(t, 0, modify(&ec2v1.ModifySubnetAttributeRequest{PrivateDnsHostnameTypeOnLaunch: new("resource-name")}))
	answer, err := l.DescribeSubnets(l.Ctx(), &ec2v1.DescribeSubnetsRequest{SubnetIds: []string{*id}})
	s := servicetest.Must(t, answer, err).GetSubnets()[0]
	if o := s.GetPrivateDnsNameOptionsOnLaunch(); !s.GetMapPublicIpOnLaunch() || o.GetHostnameType() != "resource-name" || !o.GetEnableResourceNameDnsARecord() {
		t.Errorf("subnet %v", s)
	}
	servicetest.WantCode(t, modify(&ec2v1.ModifySubnetAttributeRequest{}), "MissingParameter")
	servicetest.WantCode(t, modify(&ec2v1.ModifySubnetAttributeRequest{MapPublicIpOnLaunch: on, EnableDns64: on}), "InvalidParameterCombination")
	servicetest.WantCode(t, modify(&ec2v1.ModifySubnetAttributeRequest{AssignIpv6AddressOnCreation: on}), "InvalidParameterValue")
	servicetest.WantCode(t, modify(&ec2v1.ModifySubnetAttributeRequest{PrivateDnsHostnameTypeOnLaunch: new("x")}), "InvalidParameterValue")
}

// detachDefaultGateway checks that the default VPC has an active route to an internet gateway, and detaches the gateway.
func detachDefaultGateway(t *testing.T, l *lab, vpc string) {
	t.Helper()
	tables, err := l.DescribeRouteTables(l.Ctx(), &ec2v1.DescribeRouteTablesRequest{})
	routes := servicetest.Must(t, tables, err).GetRouteTables()[0].GetRoutes()
	last := routes[len(routes)-1]
	if last.GetDestinationCidrBlock() != "0.0.0.0/0" || last.GetState() != "active" {
		t.Fatalf("the default VPC has the routes %v, want an active route to 0.0.0.0/0", routes)
	}
	_, err = l.DetachInternetGateway(l.Ctx(), &ec2v1.DetachInternetGatewayRequest{InternetGatewayId: last.GatewayId, VpcId: &vpc})
	servicetest.Must(t, 0, err)
}
