package apigateway

import (
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestCustomID(t *testing.T) {
	a := newTestAPI(t)
	create := func(s apigatewayv1.ApiGatewayServer, id string) (*apigatewayv1.RestApi, error) {
		return s.CreateRestApi(a.ctx, &apigatewayv1.CreateRestApiRequest{Name: new("chosen"), Tags: &awsv1.StringMap{Entries: map[string]string{customID: id}}})
	}
	made, err := create(a, "petstore01")
	if err != nil || made.GetId() != "petstore01" {
		t.Fatalf("CreateRestApi = %v, %v; want the ID petstore01", made, err)
	}
	_, err = create(a, "petstore01")
	servicetest.WantError(t, err, apierr.KindConflict, "An API with the ID petstore01 exists already")
	_, err = new(server).newAPIID(a.cluster.StaleView(), "eu-west-1", map[string]string{customID: "petstore01"})
	servicetest.WantError(t, err, apierr.KindConflict, "An API with the ID petstore01 exists already in us-west-2. "+
		"IDs are unique across regions, so give the tag _custom_id_ another value in each region")
	for _, id := range []string{"", "petstore", "Petstore01", "petstore-1", "petstore012"} {
		_, err = create(a, id)
		servicetest.WantError(t, err, apierr.KindInvalid, "Invalid tag _custom_id_ specified: the ID of an API has 10 lower-case letters and digits")
	}
	if _, err := a.DeleteRestApi(a.ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: "petstore01"}); err != nil {
		t.Fatal(err)
	}
	if made, err = create(a, "petstore01"); err != nil || made.GetId() != "petstore01" {
		t.Errorf("after its deletion: %v, %v", made, err)
	}
	guarded := New(service.Config{Cluster: a.cluster, Guarded: true})
	if made, err = create(guarded, "petstore02"); err != nil || made.GetId() == "petstore02" {
		t.Errorf("where callers are authenticated: %v, %v", made, err)
	}
}
