package console

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// vpc is a VPC together with the resources in it that matter for private APIs.
type vpc struct {
	*ec2v1.Vpc
	Name    string
	Subnets []*ec2v1.Subnet
	// Endpoints holds the endpoints for private APIs, and OtherEndpoints those for other services.
	Endpoints, OtherEndpoints []*ec2v1.VpcEndpoint
	// Create is the form that creates an endpoint for private APIs.
	Create form
	// Subnet is the form that creates a subnet.
	Subnet form
}

// Label returns the VPC's label in a list of choices.
func (v vpc) Label() string {
	if name := vpcName(v.Vpc); name != "" {
		return name + " · " + v.GetVpcId()
	}
	return v.GetVpcId()
}

// free returns an unused address range that follows the ranges of all subnets.
func (v vpc) free() string {
	of, err := netip.ParsePrefix(v.GetCidrBlock())
	if err != nil || !of.Addr().Is4() {
		return ""
	}
	first := func(p netip.Prefix) uint32 { a := p.Addr().As4(); return binary.BigEndian.Uint32(a[:]) }
	next := first(of)
	for _, s := range v.Subnets {
		if p, err := netip.ParsePrefix(s.GetCidrBlock()); err == nil {
			next = max(next, first(p)+1<<(32-p.Bits()))
		}
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, next))), max(of.Bits(), 24)).String()
}

// vpcs returns the VPCs, starting with the default VPC. Their forms redirect to the page next.
func (v *visit) vpcs(next string) ([]vpc, error) {
	found, err := v.ec2.DescribeVpcs(v.ctx, &ec2v1.DescribeVpcsRequest{})
	if err != nil {
		return nil, err
	}
	subnets, err := v.ec2.DescribeSubnets(v.ctx, &ec2v1.DescribeSubnetsRequest{})
	if err != nil {
		return nil, err
	}
	endpoints, err := v.ec2.DescribeVpcEndpoints(v.ctx, &ec2v1.DescribeVpcEndpointsRequest{})
	if err != nil {
		return nil, err
	}
	var all []vpc
	for _, found := range found.GetVpcs() {
		one := vpc{Vpc: found, Name: vpcName(found)}
		for _, s := range subnets.GetSubnets() {
			if s.GetVpcId() == found.GetVpcId() {
				one.Subnets = append(one.Subnets, s)
			}
		}
		for _, e := range endpoints.GetVpcEndpoints() {
			switch {
			case e.GetVpcId() != found.GetVpcId():
			case e.GetServiceName() == v.service():
				one.Endpoints = append(one.Endpoints, e)
			default:
				one.OtherEndpoints = append(one.OtherEndpoints, e)
			}
		}
		one.Create = v.createEndpoint(one, next)
		one.Subnet = form{
			As: v.User, Operations: []string{"ec2 create-subnet"}, Submit: "Create subnet", Next: next,
			Fields: []field{
				hidden("vpc_id", found.GetVpcId()),
				{Name: "cidr_block", Label: "IPv4 CIDR", Value: one.free(), Required: true},
			},
		}
		all = append(all, one)
	}
	slices.SortStableFunc(all, func(a, b vpc) int {
		if a.GetIsDefault() != b.GetIsDefault() {
			return map[bool]int{true: -1, false: 1}[a.GetIsDefault()]
		}
		return strings.Compare(a.Label(), b.Label())
	})
	return all, nil
}

// service returns the name of the endpoint service for private APIs.
func (v *visit) service() string { return partition.EndpointService(v.User.Region, "execute-api") }

// endpoints returns the interface endpoints for private APIs.
func (v *visit) endpoints() ([]*ec2v1.VpcEndpoint, error) {
	answer, err := v.ec2.DescribeVpcEndpoints(v.ctx, &ec2v1.DescribeVpcEndpointsRequest{
		Filters: []*ec2v1.Filter{{Name: new("service-name"), Values: []string{v.service()}}},
	})
	return answer.GetVpcEndpoints(), err
}

func endpointOptions(endpoints []*ec2v1.VpcEndpoint) (list []option) {
	for _, e := range endpoints {
		label := e.GetVpcEndpointId() + " in " + e.GetVpcId()
		if name := nameTag(e.GetTags()); name != "" {
			label = name + " · " + label
		}
		list = append(list, option{Value: e.GetVpcEndpointId(), Label: label})
	}
	return list
}

func (v *visit) createEndpoint(in vpc, next string) form {
	subnets := field{Name: "subnet_ids", Label: "Subnets", Kind: "choices"}
	zones := map[string]bool{}
	for _, s := range in.Subnets {
		zone := s.GetAvailabilityZone()
		subnets.Options = append(subnets.Options, option{
			Value:  s.GetSubnetId(),
			Label:  s.GetSubnetId() + " · " + zone + " · " + s.GetCidrBlock(),
			Chosen: !zones[zone],
		})
		// An endpoint can have only one interface per zone.
		zones[zone] = true
	}
	// Only one endpoint of a VPC can have private DNS.
	private := !slices.ContainsFunc(in.Endpoints, func(e *ec2v1.VpcEndpoint) bool { return e.GetPrivateDnsEnabled() })
	operations, attribute := []string{"ec2 create-vpc-endpoint"}, field{Kind: "hidden", Name: "_"}
	// Private DNS needs DNS host names, which only the default VPC has enabled from the start.
	if private && !in.GetIsDefault() {
		operations, attribute = append([]string{"ec2 modify-vpc-attribute"}, operations...), hidden("enable_dns_hostnames.value", "true")
	}
	return form{
		As: v.User, Operations: operations, Submit: "Create endpoint", Next: next,
		Fields: []field{
			attribute, hidden("vpc_endpoint_type", "Interface"), hidden("vpc_id", in.GetVpcId()), hidden("service_name", v.service()),
			subnets,
			{Name: "private_dns_enabled", Label: "Enable private DNS name", Kind: "check", Value: strconv.FormatBool(private)},
		},
	}
}
