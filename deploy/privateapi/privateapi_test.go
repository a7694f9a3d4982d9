package privateapi

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// oneEndpoint is an EC2 API that lists one endpoint, and names a new endpoint vpce-new.
type oneEndpoint struct {
	grpc.ClientConnInterface
	listed *ec2v1.VpcEndpoint
}

func (o oneEndpoint) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) error {
	switch r := response.(type) {
	case *ec2v1.DescribeVpcEndpointsResponse:
		r.VpcEndpoints = []*ec2v1.VpcEndpoint{o.listed}
	case *ec2v1.CreateVpcEndpointResponse:
		r.VpcEndpoint = &ec2v1.VpcEndpoint{VpcEndpointId: new("vpce-new")}
	}
	return nil
}

func TestEndpointIsReusedUnlessItIsBeingDeleted(t *testing.T) {
	for state, want := range map[string]string{"pending": "vpce-old", "available": "vpce-old", "deleting": "vpce-new"} {
		ec2 := oneEndpoint{listed: &ec2v1.VpcEndpoint{
			VpcEndpointId: new("vpce-old"), VpcId: new("vpc-1"), State: &state,
			ServiceName: new("com.amazonaws.us-west-2.execute-api"), PrivateDnsEnabled: new(true),
		}}
		subnets := []*ec2v1.Subnet{{VpcId: new("vpc-1"), SubnetId: new("subnet-1")}}
		got, err := EnsureEndpoint(t.Context(), ec2, Endpoint{Region: "us-west-2", Subnets: subnets})
		if err != nil || got.GetVpcEndpointId() != want {
			t.Errorf("beside an endpoint that is %s: got %q and %v, want %q", state, got.GetVpcEndpointId(), err, want)
		}
	}
}

func TestOtherEndpointsAreNotReused(t *testing.T) {
	const service = "com.amazonaws.us-west-2.execute-api"
	for _, listed := range []*ec2v1.VpcEndpoint{
		{VpcId: new("vpc-2"), ServiceName: new(service), PrivateDnsEnabled: new(true)},
		{VpcId: new("vpc-1"), ServiceName: new("com.amazonaws.us-west-2.s3"), PrivateDnsEnabled: new(true)},
		{VpcId: new("vpc-1"), ServiceName: new(service)},
	} {
		wanted := Endpoint{Region: "us-west-2", Subnets: []*ec2v1.Subnet{{VpcId: new("vpc-1")}}}
		if got, err := EnsureEndpoint(t.Context(), oneEndpoint{listed: listed}, wanted); got.GetVpcEndpointId() != "vpce-new" {
			t.Errorf("beside %v: got %v and %v", listed, got, err)
		}
	}
	if _, err := EnsureEndpoint(t.Context(), oneEndpoint{}, Endpoint{}); err == nil {
		t.Error("an account without a default VPC gets an endpoint")
	}
}

// recorder is an API that lists the requests that it gets.
type recorder struct {
	grpc.ClientConnInterface
	requests string
}

func (r *recorder) Invoke(_ context.Context, method string, request, _ any, _ ...grpc.CallOption) error {
	r.requests += fmt.Sprintln(method, request)
	return nil
}

func TestOnlyAPrivateAPIGetsATypeAndAPolicy(t *testing.T) {
	for _, isPublic := range []bool{false, true} {
		var conn recorder
		_, err := Deploy(t.Context(), &conn, API{IsPublic: isPublic})
		if err != nil || strings.Contains(conn.requests, "PRIVATE") == isPublic || strings.Contains(conn.requests, "/policy") == isPublic {
			t.Errorf("public: %t; got %v after\n%s", isPublic, err, conn.requests)
		}
	}
}
