package load

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// oneEndpoint is an EC2 API that lists one endpoint, and names a new endpoint vpce-new.
type oneEndpoint struct {
	ec2v1.EC2Client
	listed *ec2v1.VpcEndpoint
}

func (o oneEndpoint) DescribeVpcEndpoints(
	context.Context, *ec2v1.DescribeVpcEndpointsRequest, ...grpc.CallOption,
) (*ec2v1.DescribeVpcEndpointsResponse, error) {
	return &ec2v1.DescribeVpcEndpointsResponse{VpcEndpoints: []*ec2v1.VpcEndpoint{o.listed}}, nil
}

func (oneEndpoint) CreateVpcEndpoint(
	context.Context, *ec2v1.CreateVpcEndpointRequest, ...grpc.CallOption,
) (*ec2v1.CreateVpcEndpointResponse, error) {
	return &ec2v1.CreateVpcEndpointResponse{VpcEndpoint: &ec2v1.VpcEndpoint{VpcEndpointId: new("vpce-new")}}, nil
}

func TestLoadReusesAnEndpointUnlessItIsBeingDeleted(t *testing.T) {
	for state, want := range map[string]string{"pending": "vpce-old", "available": "vpce-old", "deleting": "vpce-new"} {
		ec2 := oneEndpoint{listed: &ec2v1.VpcEndpoint{
			VpcEndpointId: new("vpce-old"), VpcId: new("vpc-1"), State: &state,
			ServiceName: new("com.amazonaws." + region + ".execute-api"), PrivateDnsEnabled: new(true),
		}}
		got, err := ensureEndpoint(t.Context(), ec2, []*ec2v1.Subnet{{VpcId: new("vpc-1"), SubnetId: new("subnet-1")}})
		if err != nil || got.GetVpcEndpointId() != want {
			t.Errorf("beside an endpoint that is %s: got %q and %v, want %q", state, got.GetVpcEndpointId(), err, want)
		}
	}
}
