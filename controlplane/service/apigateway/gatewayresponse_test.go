package apigateway

import (
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestGatewayResponsePatches(t *testing.T) {
	a := newTestAPI(t)
	patch := func(kind string, list ...string) (*apigatewayv1.GatewayResponse, error) {
		return a.UpdateGatewayResponse(a.ctx, &apigatewayv1.UpdateGatewayResponseRequest{RestApiId: a.id, ResponseType: kind, PatchOperations: ops(list...)})
	}
	for _, c := range []struct {
		op   string
		kind apierr.Kind
		err  string
	}{
		{"add /statusCode 400", apierr.KindInvalid, "Invalid patch operation specified. Must be one of: [replace]"},
		{"replace /statusCode 4000", apierr.KindInvalid, "Invalid status code specified: 4000"},
		{"replace /responseType UNAUTHORIZED", apierr.KindInvalid, "Invalid patch path /responseType"},
		{"add /responseTemplates/application~1json ", apierr.KindInvalid, "Invalid null or empty value in responseTemplates"},
		{"remove /responseParameters/gatewayresponse.header.A", apierr.KindNotFound, "Invalid parameter name specified"},
		{"add /responseParameters/header.A 'x'", apierr.KindInvalid,
			"Invalid mapping expression specified: Validation Result: warnings : [], errors : [Invalid mapping expression specified: header.A]"},
	} {
		_, err := patch("DEFAULT_4XX", c.op)
		servicetest.WantError(t, err, c.kind, c.err)
	}
	// A customized default response applies to the other types of its family.
	if _, err := patch("DEFAULT_4XX", "add /responseParameters/gatewayresponse.header.Access-Control-Allow-Origin '*'"); err != nil {
		t.Fatal(err)
	}
	get := func(kind string) *apigatewayv1.GatewayResponse {
		return must(a.GetGatewayResponse(a.ctx, &apigatewayv1.GetGatewayResponseRequest{RestApiId: a.id, ResponseType: kind}))(a)
	}
	if r := get("UNAUTHORIZED"); len(r.GetResponseParameters().GetEntries()) != 1 || r.GetStatusCode() != "401" || !r.GetDefaultResponse() {
		t.Errorf("UNAUTHORIZED is %v", r)
	}
	if r := get("INTEGRATION_TIMEOUT"); len(r.GetResponseParameters().GetEntries()) != 0 {
		t.Errorf("INTEGRATION_TIMEOUT is %v", r)
	}
	// A # has no special meaning in these templates.
	if _, err := patch("UNAUTHORIZED", "add /responseTemplates/text~1html <p_style='color:#ifa'>"); err != nil {
		t.Error(err)
	}
	_, err := a.PutGatewayResponse(a.ctx, &apigatewayv1.PutGatewayResponseRequest{RestApiId: a.id, ResponseType: "THROTTLED",
		ResponseTemplates: &awsv1.NullableStringMap{Entries: map[string]*awsv1.NullableString{"application/json": {}}}})
	servicetest.WantError(t, err, apierr.KindInvalid, "Invalid null or empty value in responseTemplates")
}
