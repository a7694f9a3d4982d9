package ec2

import (
	"slices"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// An endpoint for a service other than execute-api looks the same as on AWS, but has no DNS.
func TestEndpointsOfOtherServices(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
	changes := func() (n int) {
		for range l.View().All(statev1.Type_TYPE_DNS_CHANGE) {
			n++
		}
		return n
	}
	before := changes()
	var ids []string
	for service, domain := range map[string]string{"ecr.api": "api.ecr", "sqs": "sqs", "ssmmessages": "ssmmessages"} {
		req := servicetest.EndpointRequest(vpc, subnet)
		req.ServiceName = new("com.amazonaws.us-west-2." + service)
		made, err := l.CreateVpcEndpoint(l.Ctx(), req)
		e := servicetest.Must(t, made, err).GetVpcEndpoint()
		ids = append(ids, e.GetVpcEndpointId())
		var names []string
		for _, d := range e.GetDnsEntrys() {
			names = append(names, d.GetDnsName())
		}
		if len(e.GetNetworkInterfaceIds()) != 1 || len(names) != 4 || !strings.HasSuffix(names[0], "."+domain+".us-west-2.vpce.amazonaws.com") || names[2] != domain+".us-west-2.amazonaws.com" {
			t.Errorf("%s: names %v, interfaces %v", service, names, e.GetNetworkInterfaceIds())
		}
		_, err = l.CreateVpcEndpoint(l.Ctx(), req)
		servicetest.WantCode(t, err, "InvalidParameter", "private-dns-enabled cannot be set because there is already a conflicting DNS domain for "+names[2]+" in the VPC "+vpc)
	}
	ids = append(ids, l.Endpoint(vpc, subnet).GetVpcEndpointId()) // no conflict with the others
	if n := changes(); n != before+1 {
		t.Errorf("%d DNS changes, want only that of the endpoint for APIs", n-before)
	}
	for _, id := range ids {
		l.DeleteEndpoint(id)
	}
}

func TestGatewayEndpoint(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	tables, err := l.DescribeRouteTables(l.Ctx(), &ec2v1.DescribeRouteTablesRequest{Filters: []*ec2v1.Filter{{Name: new("vpc-id"), Values: []string{vpc}}}})
	table := servicetest.Must(t, tables, err).GetRouteTables()[0].GetRouteTableId()
	create := func(service string) (*ec2v1.CreateVpcEndpointResponse, error) {
		return l.CreateVpcEndpoint(l.Ctx(), &ec2v1.CreateVpcEndpointRequest{VpcId: &vpc, ServiceName: new("com.amazonaws.us-west-2." + service), RouteTableIds: []string{table}})
	}
	made, err := create("s3")
	e := servicetest.Must(t, made, err).GetVpcEndpoint()
	if e.GetVpcEndpointType() != "Gateway" || !slices.Equal(e.GetRouteTableIds(), []string{table}) || len(e.GetDnsEntrys())+len(e.GetGroups()) != 0 || e.GetPrivateDnsEnabled() {
		t.Errorf("endpoint %v", e)
	}
	_, err = create("s3")
	servicetest.WantCode(t, err, "RouteAlreadyExists")
	_, err = create("dynamodb")
	servicetest.Must(t, 0, err)
	modify := func(r *ec2v1.ModifyVpcEndpointRequest) error {
		r.VpcEndpointId = e.VpcEndpointId
		_, err := l.ModifyVpcEndpoint(l.Ctx(), r)
		return err
	}
	servicetest.Must(t, 0, modify(&ec2v1.ModifyVpcEndpointRequest{RemoveRouteTableIds: []string{table}}))
	servicetest.WantCode(t, modify(&ec2v1.ModifyVpcEndpointRequest{RemoveRouteTableIds: []string{table}}), "InvalidParameter")
	servicetest.Must(t, 0, modify(&ec2v1.ModifyVpcEndpointRequest{AddRouteTableIds: []string{table}, PrivateDnsEnabled: new(false)}))
	servicetest.WantCode(t, modify(&ec2v1.ModifyVpcEndpointRequest{PrivateDnsEnabled: new(true)}), "InvalidParameter")
	servicetest.WantCode(t, modify(&ec2v1.ModifyVpcEndpointRequest{AddRouteTableIds: []string{"rtb-00000000"}}), "InvalidRouteTableID.NotFound")
	if failed := l.DeleteEndpoint(e.GetVpcEndpointId()).GetUnsuccessfuls(); len(failed) != 0 {
		t.Errorf("not deleted: %v", failed)
	}
}

func TestDescribeVpcEndpointServices(t *testing.T) {
	l := newLab(t)
	describe := func(r *ec2v1.DescribeVpcEndpointServicesRequest) *ec2v1.DescribeVpcEndpointServicesResponse {
		t.Helper()
		answer, err := l.DescribeVpcEndpointServices(l.Ctx(), r)
		return servicetest.Must(t, answer, err)
	}
	f := func(name, value string) *ec2v1.Filter { return &ec2v1.Filter{Name: &name, Values: []string{value}} }
	// Each listed service is one that serviceNamed accepts.
	if n := len(describe(&ec2v1.DescribeVpcEndpointServicesRequest{}).GetServiceNames()); n != len(listedServices) {
		t.Errorf("%d services, want %d", n, len(listedServices))
	}
	s3 := f("service-name", "com.amazonaws.us-west-2.s3")
	if n := len(describe(&ec2v1.DescribeVpcEndpointServicesRequest{Filters: []*ec2v1.Filter{s3}}).GetServiceDetails()); n != 2 {
		t.Errorf("S3 has %d types of endpoints", n)
	}
	if d := describe(&ec2v1.DescribeVpcEndpointServicesRequest{Filters: []*ec2v1.Filter{s3, f("service-type", "Gateway")}}).GetServiceDetails(); len(d) != 1 || d[0].PrivateDnsName != nil {
		t.Errorf("gateway endpoints of S3: %v", d)
	}
	if n := len(describe(&ec2v1.DescribeVpcEndpointServicesRequest{Filters: []*ec2v1.Filter{f("service-name", "com.amazonaws.us-west-2.rekognition")}}).GetServiceNames()); n != 1 {
		t.Error("a service that is not listed is not found by its name")
	}
	_, err := l.DescribeVpcEndpointServices(l.Ctx(), &ec2v1.DescribeVpcEndpointServicesRequest{ServiceNames: []string{"com.amazonaws.us-west-2.s33"}})
	servicetest.WantCode(t, err, "InvalidServiceName", "The Vpc Endpoint Service 'com.amazonaws.us-west-2.s33' does not exist")
	var paged []string
	for r := (&ec2v1.DescribeVpcEndpointServicesRequest{MaxResults: new(int32(7))}); ; {
		answer := describe(r)
		for _, d := range answer.GetServiceDetails() {
			paged = append(paged, d.GetServiceName()+d.GetServiceTypes()[0].GetServiceType())
		}
		if r.NextToken = answer.NextToken; r.NextToken == nil {
			break
		}
	}
	if n := len(paged); n != len(listedServices)+len(gatewayServices) || len(slices.Compact(paged)) != n {
		t.Errorf("%d services on all pages", n)
	}
}
