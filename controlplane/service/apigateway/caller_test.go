package apigateway

import (
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// gRPC clients write the caller's metadata themselves.
func TestImpossibleCallersAreRefused(t *testing.T) {
	api, ec2 := New(service.Config{Cluster: servicetest.NewCluster()}), ec2.New(service.Config{Cluster: servicetest.NewCluster()})
	for _, c := range []struct{ account, region string }{
		{"123456789012", "us west"}, {"123456789012", "a.b"}, {"123456789012", "US-WEST-2"}, {"123456789012", "a/b"},
		{"12345678901", "us-west-2"}, {"123456789012/us-west-2", "us-west-2"},
	} {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("x-postern-account", c.account, "x-postern-region", c.region))
		if _, err := api.CreateRestApi(ctx, &apigatewayv1.CreateRestApiRequest{Name: new("x")}); err == nil {
			t.Errorf("%q in %q makes an API", c.account, c.region)
		}
		if _, err := api.GetRestApis(ctx, &apigatewayv1.GetRestApisRequest{}); err == nil {
			t.Errorf("%q in %q lists APIs", c.account, c.region)
		}
		if _, err := ec2.DescribeVpcs(ctx, &ec2v1.DescribeVpcsRequest{}); err == nil {
			t.Errorf("%q in %q lists VPCs", c.account, c.region)
		}
	}
}
