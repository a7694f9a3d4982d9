package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/petstore"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

const (
	exampleStage = "test"
	// examplePatience limits each of the two phases of createExample: creating, and undoing.
	examplePatience = 30 * time.Second
)

// createExample creates and deploys the example API, and an endpoint through which the default VPC can call
// it. It tries the steps in a dry run first. If a step fails even so, it deletes the API again.
func (v *visit) createExample() error {
	v.actOnce()
	// Finish even if the browser disconnects, so that no half of the example remains.
	detached := context.WithoutCancel(v.ctx)
	ctx, cancel := context.WithTimeout(detached, examplePatience)
	defer cancel()

	apis, err := v.allAPIs()
	if err != nil {
		return err
	}
	for _, api := range apis {
		// The form was sent twice, or from a page that is out of date.
		if api.GetName() == petstore.Name {
			v.redirect(apiRef(api.GetId(), "").URL)
			return nil
		}
	}
	endpoint, err := v.exampleEndpoint()
	if err != nil {
		return err
	}
	if v.cfg.DryRun != nil {
		if _, err := deployExample(ctx, v.cfg.DryRun(), endpoint); err != nil {
			e := *apierr.FromGRPC(err)
			e.Message = "The example was not created: " + e.Message
			return &e
		}
	}
	api, err := deployExample(ctx, v, endpoint)
	if err != nil && api != nil {
		return v.undoExample(detached, api.GetId(), err)
	}
	if err != nil {
		return err
	}
	v.remember(v.warnings)
	v.redirect(apiRef(api.GetId(), "").URL)
	return nil
}

// deployExample makes the calls that create the example. endpoint may be nil. If a call fails after the API
// has been created, deployExample returns both the API and the error.
func deployExample(
	ctx context.Context, conn grpc.ClientConnInterface, endpoint *ec2v1.CreateVpcEndpointRequest,
) (*apigatewayv1.RestApi, error) {
	gateway := apigatewayv1.NewApiGatewayClient(conn)
	api, err := gateway.ImportRestApi(ctx, &apigatewayv1.ImportRestApiRequest{
		Body:                       []byte(petstore.Definition),
		EndpointConfigurationTypes: new("PRIVATE"),
	})
	if err != nil {
		return nil, err
	}
	_, err = gateway.CreateDeployment(ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: api.GetId(), StageName: new(exampleStage)})
	// The endpoint comes last, so that deleting the API undoes everything.
	if err == nil && endpoint != nil {
		_, err = ec2v1.NewEC2Client(conn).CreateVpcEndpoint(ctx, endpoint)
	}
	return api, err
}

// undoExample deletes the example API, and returns cause with a description of what remains.
func (v *visit) undoExample(ctx context.Context, api string, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, examplePatience)
	defer cancel()
	e := *apierr.FromGRPC(cause)
	if _, err := v.gateway.DeleteRestApi(ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: api}); err != nil {
		e.Message = fmt.Sprintf("The example is incomplete: %s. Its API %s remains, because deleting it failed: %s",
			e.Message, api, apierr.FromGRPC(err).Message)
	} else {
		e.Message = "The example was not created: " + e.Message
	}
	return &e
}

// exampleEndpoint returns the request that creates the example's endpoint in the default VPC. It returns nil
// if that VPC already has an endpoint with private DNS.
func (v *visit) exampleEndpoint() (*ec2v1.CreateVpcEndpointRequest, error) {
	subnets, err := v.ec2.DescribeSubnets(v.ctx, &ec2v1.DescribeSubnetsRequest{
		Filters: []*ec2v1.Filter{{Name: new("default-for-az"), Values: []string{"true"}}},
	})
	if err != nil {
		return nil, err
	}
	if len(subnets.GetSubnets()) == 0 {
		return nil, apierr.BadRequest("The example needs a default VPC with a default subnet, and %s has none. "+
			"Choose another region, or create an endpoint and import the output of `postern api example`.", v.User.Region)
	}
	request := &ec2v1.CreateVpcEndpointRequest{
		VpcEndpointType:   new("Interface"),
		VpcId:             subnets.GetSubnets()[0].VpcId,
		ServiceName:       new(v.service()),
		PrivateDnsEnabled: new(true),
	}
	for _, s := range subnets.GetSubnets() {
		request.SubnetIds = append(request.SubnetIds, s.GetSubnetId())
	}
	endpoints, err := v.endpoints()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(endpoints, func(e *ec2v1.VpcEndpoint) bool {
		return e.GetVpcId() == request.GetVpcId() && e.GetPrivateDnsEnabled()
	}) {
		return nil, nil
	}
	return request, nil
}
