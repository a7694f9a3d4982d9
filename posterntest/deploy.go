package posterntest

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/aws/partition"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

const (
	deployRegion = "us-west-2"
	deployStage  = "test"
	// openPolicy allows every caller that reaches a private API.
	openPolicy = `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*"}]}`
)

// API is a deployed API.
type API struct {
	// ID names the API in a fault, even if other tests have deployed the same definition.
	ID string
	// URL is the URL of the API's stage, without a trailing slash.
	URL string
	// VPC is the argument of Cluster.Client for a client that reaches the API. It is "internet" for a public API.
	VPC string
	// Account is the ID of the API's account.
	Account string
}

// Deploy imports an OpenAPI definition in JSON or YAML as a public API, and deploys the API to the stage test. The API is
// in a fresh account, in the region us-west-2. Deploy returns when the API serves requests, and ends the test on an error.
func (c *Cluster) Deploy(t testing.TB, definition string) API {
	t.Helper()
	return c.mustDeploy(t, definition, false)
}

// DeployPrivate is like Deploy, but creates a private API, and a VPC endpoint with private DNS in the account's default VPC.
// If the definition has no x-amazon-apigateway-policy, the API gets a resource policy that allows all callers.
func (c *Cluster) DeployPrivate(t testing.TB, definition string) API {
	t.Helper()
	return c.mustDeploy(t, definition, true)
}

func (c *Cluster) mustDeploy(t testing.TB, definition string, isPrivate bool) API {
	t.Helper()
	api, err := c.deploy(t.Context(), definition, isPrivate)
	if err != nil {
		t.Fatalf("deploy the API: %s", status.Convert(err).Message())
	}
	return api
}

func (c *Cluster) deploy(ctx context.Context, definition string, isPrivate bool) (API, error) {
	api := API{VPC: "internet", Account: c.Account()}
	inAccount := metadata.AppendToOutgoingContext(ctx, envelope.Account, api.Account, envelope.Region, deployRegion)
	gateway := apigatewayv1.NewApiGatewayClient(c.conn)
	request := &apigatewayv1.ImportRestApiRequest{Body: []byte(definition)}
	if isPrivate {
		request.EndpointConfigurationTypes = new("PRIVATE")
	}
	imported, err := gateway.ImportRestApi(inAccount, request)
	if err != nil {
		return api, err
	}
	api.ID = imported.GetId()
	api.URL = fmt.Sprintf("https://%s.%s/%s", api.ID, partition.APIDomain(deployRegion), deployStage)
	if isPrivate {
		if api.VPC, err = c.createEndpoint(inAccount); err != nil {
			return api, err
		}
	}
	if isPrivate && imported.GetPolicy() == "" {
		patch := []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/policy"), Value: new(openPolicy)}}
		update := &apigatewayv1.UpdateRestApiRequest{RestApiId: api.ID, PatchOperations: patch}
		if _, err := gateway.UpdateRestApi(inAccount, update); err != nil {
			return api, err
		}
	}
	_, err = gateway.CreateDeployment(inAccount, &apigatewayv1.CreateDeploymentRequest{RestApiId: api.ID, StageName: new(deployStage)})
	if err != nil {
		return api, err
	}
	return api, c.Wait(ctx)
}

// createEndpoint creates an endpoint for private APIs in the default VPC, and returns that VPC's ID.
func (c *Cluster) createEndpoint(ctx context.Context) (vpc string, err error) {
	ec2 := ec2v1.NewEC2Client(c.conn)
	found, err := ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{})
	if err != nil {
		return "", err
	}
	request := &ec2v1.CreateVpcEndpointRequest{
		VpcEndpointType:   new("Interface"),
		ServiceName:       new(partition.EndpointService(deployRegion, "execute-api")),
		PrivateDnsEnabled: new(true),
	}
	for _, subnet := range found.GetSubnets() {
		request.VpcId = subnet.VpcId
		request.SubnetIds = append(request.SubnetIds, subnet.GetSubnetId())
	}
	_, err = ec2.CreateVpcEndpoint(ctx, request)
	return request.GetVpcId(), err
}
