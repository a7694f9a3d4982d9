package ec2

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// A VPC can have additional ranges, with subnets in them and local routes to them.
func TestRangesOfVPC(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16"), AmazonProvidedIpv6CidrBlock: new(true)})
	vpc := servicetest.Must(t, made, err).GetVpc()
	six := vpc.GetIpv6CidrBlockAssociations()[0]
	cidr6, err := netip.ParsePrefix(six.GetIpv6CidrBlock())
	if err != nil || cidr6.Bits() != 56 || six.GetIpv6Pool() != "Amazon" {
		t.Fatalf("IPv6 range %v", six)
	}
	add := func(cidr string) (*ec2v1.VpcCidrBlockAssociation, error) {
		answer, err := l.AssociateVpcCidrBlock(ctx, &ec2v1.AssociateVpcCidrBlockRequest{VpcId: vpc.VpcId, CidrBlock: &cidr})
		return answer.GetCidrBlockAssociation(), err
	}
	second, err := add("100.64.0.0/20")
	servicetest.Must(t, second, err)
	for cidr, want := range map[string]string{"10.1.128.0/20": "CidrConflict", "10.0.0.0/8": "InvalidVpc.Range", "x": "InvalidParameterValue"} {
		_, err := add(cidr)
		servicetest.WantCode(t, err, want)
	}
	four, four6 := "100.64.1.0/24", netip.PrefixFrom(cidr6.Addr(), 64).String()
	subnet, err := l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: vpc.VpcId, CidrBlock: &four, Ipv6CidrBlock: &four6})
	in := servicetest.Must(t, subnet, err).GetSubnet()
	if got := in.GetIpv6CidrBlockAssociations(); len(got) != 1 || got[0].GetIpv6CidrBlock() != four6 {
		t.Errorf("the subnet has %v", got)
	}
	_, err = l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: vpc.VpcId, CidrBlock: new("100.64.2.0/24"), Ipv6CidrBlock: &four6})
	servicetest.WantCode(t, err, "InvalidSubnet.Conflict")
	_, err = l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: vpc.VpcId, CidrBlock: new("100.64.16.0/24")})
	servicetest.WantCode(t, err, "InvalidSubnet.Range")

	tables, err := l.DescribeRouteTables(ctx, &ec2v1.DescribeRouteTablesRequest{Filters: []*ec2v1.Filter{{Name: new("vpc-id"), Values: []string{vpc.GetVpcId()}}}})
	var local []string
	for _, r := range servicetest.Must(t, tables, err).GetRouteTables()[0].GetRoutes() {
		local = append(local, r.GetDestinationCidrBlock()+r.GetDestinationIpv6CidrBlock())
	}
	if want := []string{"10.1.0.0/16", "100.64.0.0/20", cidr6.String()}; !slices.Equal(local, want) {
		t.Errorf("local routes %v, want %v", local, want)
	}

	remove := func(id string) error {
		_, err := l.DisassociateVpcCidrBlock(ctx, &ec2v1.DisassociateVpcCidrBlockRequest{AssociationId: &id})
		return err
	}
	servicetest.WantCode(t, remove(vpc.GetCidrBlockAssociations()[0].GetAssociationId()), "OperationNotPermitted")
	servicetest.WantCode(t, remove(second.GetAssociationId()), "InvalidCidrBlock.InUse")
	servicetest.WantCode(t, remove(six.GetAssociationId()), "InvalidCidrBlock.InUse")
	_, err = l.DisassociateSubnetCidrBlock(ctx, &ec2v1.DisassociateSubnetCidrBlockRequest{AssociationId: in.GetIpv6CidrBlockAssociations()[0].AssociationId})
	servicetest.Must(t, 0, err)
	servicetest.Must(t, 0, remove(six.GetAssociationId()))
	servicetest.WantCode(t, remove(six.GetAssociationId()), "InvalidVpcCidrBlockAssociationID.NotFound")
	_, err = l.AssociateSubnetCidrBlock(ctx, &ec2v1.AssociateSubnetCidrBlockRequest{SubnetId: in.SubnetId, Ipv6CidrBlock: &four6})
	servicetest.WantCode(t, err, "InvalidSubnet.Range")
	_, err = l.DeleteSubnet(ctx, &ec2v1.DeleteSubnetRequest{SubnetId: in.SubnetId})
	servicetest.Must(t, 0, err)
	servicetest.Must(t, 0, remove(second.GetAssociationId()))
}

// An IPv6-only subnet can be created and deleted, but cannot contain a network interface.
func TestIPv6OnlySubnet(t *testing.T) {
	l := newLab(t)
	ctx := l.Ctx()
	made, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16"), AmazonProvidedIpv6CidrBlock: new(true)})
	vpc := servicetest.Must(t, made, err).GetVpc()
	of, err := netip.ParsePrefix(vpc.GetIpv6CidrBlockAssociations()[0].GetIpv6CidrBlock())
	six := netip.PrefixFrom(servicetest.Must(t, of, err).Addr(), 64).String()
	for code, req := range map[string]*ec2v1.CreateSubnetRequest{
		"MissingParameter":            {},
		"InvalidParameterCombination": {CidrBlock: new("10.1.0.0/24"), Ipv6CidrBlock: &six},
	} {
		req.VpcId, req.Ipv6Native = vpc.VpcId, new(true)
		_, err := l.CreateSubnet(ctx, req)
		servicetest.WantCode(t, err, code)
	}
	answer, err := l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: vpc.VpcId, Ipv6CidrBlock: &six, Ipv6Native: new(true)})
	subnet := servicetest.Must(t, answer, err).GetSubnet()
	if subnet.CidrBlock != nil || !subnet.GetIpv6Native() || !subnet.GetAssignIpv6AddressOnCreation() || subnet.GetAvailableIpAddressCount() != 0 {
		t.Errorf("made %v", subnet)
	}
	_, err = l.CreateNetworkInterface(ctx, &ec2v1.CreateNetworkInterfaceRequest{SubnetId: subnet.SubnetId})
	servicetest.WantError(t, err, apierr.KindUnsupported,
		"Network interfaces have an IPv4 address, and the subnet "+subnet.GetSubnetId()+" is IPv6-only. Choose another subnet.")
	_, err = l.DeleteSubnet(ctx, &ec2v1.DeleteSubnetRequest{SubnetId: subnet.SubnetId})
	if err != nil {
		t.Error(err)
	}
}
