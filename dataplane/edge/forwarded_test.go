package edge

import (
	"net/http/httptest"
	"testing"

	"google.golang.org/protobuf/proto"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// Templates see the client's address even without a backend, and so do the API's gateway responses to
// refused requests.
func TestForwardedIsVisibleWithoutABackend(t *testing.T) {
	w := newWorld()
	withMethod(w, "/address", &apigatewayv1.Integration{
		Type: proto.String("MOCK"), RequestTemplates: nullable(`{"statusCode": 200}`),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode: proto.String("200"), ResponseTemplates: nullable(`$input.params('X-Forwarded-For') $input.params('X-Amzn-Vpce-Id')`),
		}},
	})
	withMethod(w, "/all", &apigatewayv1.Integration{
		Type: proto.String("MOCK"), RequestTemplates: nullable(`{"statusCode": 200}`),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode: proto.String("200"), ResponseTemplates: nullable(`$input.params().header.get('x-amzn-vpce-id')`),
		}},
	})
	w.stages[0].GatewayResponses = []*apigatewayv1.GatewayResponse{gatewayResponse("DEFAULT_4XX", "", `$method.request.header.X-Forwarded-For`)}
	e := w.edge(t)
	for path, want := range map[string]string{"/address": "10.61.0.50 " + vpceA, "/all": vpceA, "/nowhere": "10.61.0.50"} {
		r := httptest.NewRequest("POST", "https://"+privateHost+"/prod"+path, nil)
		r.Header.Set("X-Forwarded-For", "1.2.3.4")
		r.Header.Set("X-Amzn-Vpce-Id", "vpce-forged")
		if res := serveFrom(e, viaA, r); res.Body.String() != want {
			t.Errorf("%s: got %q, want %q", path, res.Body, want)
		}
	}
}
