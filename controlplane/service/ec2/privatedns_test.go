package ec2

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// api stores an API directly, without the API Gateway service.
func (l *lab) api(region, id, kind string, disabled bool) {
	l.Helper()
	l.Cluster.Put(l.T, &statev1.Record{
		Key: state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: region, ID: id}.Proto(),
		Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{
			Id: &id, Name: new("orders"), DisableExecuteApiEndpoint: &disabled,
			EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{kind}}},
		}},
	})
}

// Private DNS hides the region's public APIs from a VPC. The caller who enables it gets a warning that
// names those APIs.
func TestPrivateDNSWarns(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
	var id string
	create := func(private bool) []string {
		t.Helper()
		headers := &servicetest.Headers{}
		req := servicetest.EndpointRequest(vpc, subnet)
		req.PrivateDnsEnabled = &private
		answer, err := l.CreateVpcEndpoint(grpc.NewContextWithServerTransportStream(l.Ctx(), headers), req)
		id = servicetest.Must(t, answer, err).GetVpcEndpoint().GetVpcEndpointId()
		return headers.Get("x-postern-warning")
	}
	modify := func(private bool) []string {
		t.Helper()
		headers := &servicetest.Headers{}
		_, err := l.ModifyVpcEndpoint(grpc.NewContextWithServerTransportStream(l.Ctx(), headers), &ec2v1.ModifyVpcEndpointRequest{VpcEndpointId: &id, PrivateDnsEnabled: &private})
		if err != nil {
			t.Fatal(err)
		}
		return headers.Get("x-postern-warning")
	}
	quiet := func(when string, got []string) {
		t.Helper()
		if len(got) != 0 {
			t.Errorf("%s: warnings %q", when, got)
		}
	}
	l.api("us-west-2", "private000", "PRIVATE", false)
	l.api("us-west-2", "disabled00", "REGIONAL", true)
	l.api("us-east-1", "elsewhere0", "REGIONAL", false)
	quiet("no public API", create(true))
	l.DeleteEndpoint(id)

	l.api("us-west-2", "public0001", "REGIONAL", false)
	l.api("us-west-2", "public0002", "EDGE", false)
	want := func(when string, got []string, named string) {
		t.Helper()
		first := "private DNS: clients in " + vpc + " can't call public APIs by their names in execute-api.us-west-2.amazonaws.com any more: " + named
		if len(got) != 2 || got[0] != first || !strings.Contains(got[1], "custom domain names") || !strings.HasSuffix(got[1], "API-"+id+".execute-api.us-west-2.amazonaws.com") {
			t.Errorf("%s: warnings %q, want %q and the ways out", when, got, first)
		}
	}
	quiet("without private DNS", create(false))
	want("enabled later", modify(true), "public0001 (orders), public0002 (orders)")
	quiet("enabled before", modify(true))
	quiet("disabled", modify(false))
	for n := range 9 {
		l.api("us-west-2", fmt.Sprintf("public001%d", n), "REGIONAL", false)
	}
	want("at the creation", create(true), "public0001 (orders), public0002 (orders), public0010 (orders), and 8 more")

	captured := func() (ids []string) {
		r := l.View().Find(statev1.Type_TYPE_VPC_ENDPOINT, "", id)
		for _, api := range CapturedAPIs(l.View(), state.KeyOf(r.GetKey()), r.GetVpcEndpoint()) {
			ids = append(ids, api.GetId())
		}
		return ids
	}
	if got := captured(); len(got) != 11 || !slices.IsSorted(got) {
		t.Errorf("captured %q", got)
	}
	_, err := l.ModifyVpcAttribute(l.Ctx(), &ec2v1.ModifyVpcAttributeRequest{VpcId: &vpc, EnableDnsHostnames: &ec2v1.AttributeBooleanValue{Value: new(false)}})
	if got := captured(); err != nil || len(got) != 0 {
		t.Errorf("in a VPC without private zones: captured %q, %v", got, err)
	}
}

// An endpoint in an availability zone without an edge is created, but with a warning.
func TestZoneWithoutEdgeWarns(t *testing.T) {
	l := newLab(t)
	edge := &statev1.Place{Id: "edge1", Kind: "edge", Az: "a,us-west-2b"}
	record := state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: edge.GetId()}, edge)
	if _, err := l.Config.Cluster.Propose(t.Context(), &statev1.Txn{Puts: []*statev1.Record{record}}); err != nil {
		t.Fatal(err)
	}
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := func(n, zone string) string { return l.Subnet(vpc, "10.1."+n+".0/24", zone).GetSubnetId() }
	a := subnet("1", "us-west-2a")
	b := subnet("2", "us-west-2b")
	c := subnet("3", "us-west-2c")
	var id string
	create := func(subnet string) []string {
		t.Helper()
		headers := &servicetest.Headers{}
		req := servicetest.EndpointRequest(vpc, subnet)
		req.PrivateDnsEnabled = new(false)
		answer, err := l.CreateVpcEndpoint(grpc.NewContextWithServerTransportStream(l.Ctx(), headers), req)
		id = servicetest.Must(t, answer, err).GetVpcEndpoint().GetVpcEndpointId()
		return headers.Get("x-postern-warning")
	}
	add := func(subnet string) []string {
		t.Helper()
		headers := &servicetest.Headers{}
		req := &ec2v1.ModifyVpcEndpointRequest{VpcEndpointId: &id, AddSubnetIds: []string{subnet}}
		if _, err := l.ModifyVpcEndpoint(grpc.NewContextWithServerTransportStream(l.Ctx(), headers), req); err != nil {
			t.Fatal(err)
		}
		return headers.Get("x-postern-warning")
	}
	warned := func(got []string) bool {
		return len(got) == 1 && strings.HasPrefix(got[0], "no edge serves the availability zone us-west-2c")
	}
	if got := create(c); !warned(got) {
		t.Errorf("created in zone c: warnings %q", got)
	}
	if got := slices.Concat(create(a), add(b)); len(got) > 0 {
		t.Errorf("zones a and b: warnings %q", got)
	}
	if got := add(c); !warned(got) {
		t.Errorf("extended to zone c: warnings %q", got)
	}
}
