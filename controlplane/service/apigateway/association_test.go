package apigateway

import (
	"testing"

	"github.com/posternhq/postern/controlplane/service/ec2"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// An association and a change of its endpoint that are based on the same View must not both commit.
// Otherwise, the alias would keep an address that the endpoint has lost.
func TestAssociationRacesWithEndpoint(t *testing.T) {
	type race struct {
		*servicetest.Lab
		api              apigatewayv1.ApiGatewayServer
		id, endpoint     string
		subnetA, subnetB string
	}
	set := func(t *testing.T) *race {
		l := servicetest.NewLab(t, ec2.New)
		r := &race{Lab: l, api: New(l.Config)}
		vpc := l.VPCWithDNS("10.1.0.0/16")
		r.subnetA = l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
		r.subnetB = l.Subnet(vpc, "10.1.1.0/24", "us-west-2b").GetSubnetId()
		r.endpoint = l.Endpoint(vpc, r.subnetA).GetVpcEndpointId()
		made, err := r.api.CreateRestApi(l.Ctx(), &apigatewayv1.CreateRestApiRequest{
			Name:                  new("race"),
			EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}},
		})
		r.id = servicetest.Must(t, made, err).GetId()
		return r
	}
	associate := func(r *race) {
		_, err := r.api.UpdateRestApi(r.Ctx(), &apigatewayv1.UpdateRestApiRequest{RestApiId: r.id, PatchOperations: []*awsv1.PatchOperation{
			{Op: new("add"), Path: new("/endpointConfiguration/vpcEndpointIds"), Value: &r.endpoint},
		}})
		servicetest.Must(r, 0, err)
	}
	move := func(r *race) {
		_, err := r.ModifyVpcEndpoint(r.Ctx(), &ec2v1.ModifyVpcEndpointRequest{
			VpcEndpointId: &r.endpoint, RemoveSubnetIds: []string{r.subnetA}, AddSubnetIds: []string{r.subnetB},
		})
		servicetest.Must(r, 0, err)
	}
	// between runs rival once, after the other writer has read its View and before it commits.
	between := func(r *race, rival func(*race)) {
		r.Cluster.Before = func() {
			r.Cluster.Before = nil
			rival(r)
		}
	}
	for _, c := range []struct {
		name          string
		writer, rival func(*race)
	}{
		{"the endpoint moves under an association", associate, move},
		{"an association comes while the endpoint moves", move, associate},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := set(t)
			between(r, c.rival)
			c.writer(r)
			r.WantResolve(r.id+"-"+r.endpoint+".execute-api.us-west-2.amazonaws.com.", "10.1.1.4")
		})
	}
}
