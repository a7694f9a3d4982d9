package compile

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/usage"
	"github.com/posternhq/postern/internal/delivery"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// throttled returns a method setting with limits. A negative limit is left unset.
func throttled(rate float64, burst int32) *apigatewayv1.MethodSetting {
	s := &apigatewayv1.MethodSetting{}
	if rate > -2 {
		s.ThrottlingRateLimit = &rate
	}
	if burst > -2 {
		s.ThrottlingBurstLimit = &burst
	}
	return s
}

func TestMethodPlan(t *testing.T) {
	const unset = -2
	type settings = map[string]*apigatewayv1.MethodSetting
	validators := func(parameters, body bool) []*apigatewayv1.RequestValidator {
		return []*apigatewayv1.RequestValidator{{Id: new("other")}, {Id: new("val001"), ValidateRequestParameters: &parameters, ValidateRequestBody: &body}}
	}
	declared := &awsv1.BoolMap{Entries: map[string]bool{
		"method.request.querystring.b": true, "method.request.header.x-a": true, "method.request.path.id": true,
		"method.request.querystring.optional": false,
	}}
	model := &awsv1.StringMap{Entries: map[string]string{"application/json": "Pet"}}
	plan := Method{Key: "a/prod/r2/GET", ResourceID: "r2", ResourcePath: "/pets/{id}", HTTPMethod: "GET"}
	for _, c := range []struct {
		name   string
		method *apigatewayv1.Method
		stage  *edgev1.Stage
		want   func(m *Method)
	}{
		{name: "nothing"},
		{name: "signed", method: &apigatewayv1.Method{AuthorizationType: new("AWS_IAM")}, want: func(m *Method) { m.Auth = policy.AuthIAM }},
		{name: "unknown authorization", method: &apigatewayv1.Method{AuthorizationType: new("NEW")}, want: func(m *Method) { m.Auth = policy.AuthCustom }},
		{name: "API key", method: &apigatewayv1.Method{ApiKeyRequired: new(true)}, want: func(m *Method) { m.NeedsKey = true }},

		{name: "limit of the stage", stage: &edgev1.Stage{MethodSettings: settings{"*/*": throttled(5, 7)}},
			want: func(m *Method) { m.Limit = &usage.Limit{Rate: 5, Burst: 7} }},
		{name: "rate of the method, burst of the stage", stage: &edgev1.Stage{MethodSettings: settings{"*/*": throttled(5, 7), "~1pets~1{id}/GET": throttled(1, unset)}},
			want: func(m *Method) { m.Limit = &usage.Limit{Rate: 1, Burst: 7} }},
		{name: "method without a limit", stage: &edgev1.Stage{MethodSettings: settings{"*/*": throttled(5, 7), "pets/{id}/GET": throttled(-1, -1)}}},
		{name: "limit of another method", stage: &edgev1.Stage{MethodSettings: settings{"pets/{id}/PUT": throttled(5, 7)}}},

		{name: "required parameters", stage: &edgev1.Stage{RequestValidators: validators(true, false)},
			method: &apigatewayv1.Method{RequestValidatorId: new("val001"), RequestParameters: declared, RequestModels: model},
			want: func(m *Method) {
				m.Required = []Parameter{{"header", "x-a"}, {"path", "id"}, {"querystring", "b"}}
			}},
		{name: "body", stage: &edgev1.Stage{RequestValidators: validators(false, true)},
			method: &apigatewayv1.Method{RequestValidatorId: new("val001"), RequestParameters: declared, RequestModels: model},
			want:   func(m *Method) { m.Bodies = Bodies{"application/json": nil} }},
		{name: "body without a model", stage: &edgev1.Stage{RequestValidators: validators(false, true)},
			method: &apigatewayv1.Method{RequestValidatorId: new("val001")}},
		{name: "no validator", stage: &edgev1.Stage{RequestValidators: validators(true, true)},
			method: &apigatewayv1.Method{RequestParameters: declared, RequestModels: model}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := stageMessage("a", "prod", "d1", "")
			m.MethodSettings, m.RequestValidators = c.stage.GetMethodSettings(), c.stage.GetRequestValidators()
			m.Routes[1].Method = c.method
			table := next1(t, nil, 1, []delivery.Resource{apiOf(t, "a", "PRIVATE"), res(t, "api/a/stage/prod", m)})
			got, ok := table.API("a").Stage("prod").Router.Match("/pets/7", "GET", &route.Params{})
			if !ok {
				t.Fatal("no method")
			}
			want := plan
			if c.want != nil {
				c.want(&want)
			}
			if diff := cmp.Diff(&want, got, cmpopts.IgnoreFields(Method{}, "Integration", "Bodies")); diff != "" {
				t.Errorf("the result differs from the expected value:\n%s", diff)
			}
			if len(got.Bodies) != len(want.Bodies) {
				t.Errorf("checks bodies of %v", got.Bodies)
			}
			if got.Integration.Broken() == nil {
				t.Error("a method without an integration can't be called")
			}
		})
	}
}

func TestRegions(t *testing.T) {
	in := func(id, region string) delivery.Resource {
		return res(t, "api/"+id, &edgev1.Api{Id: id, Account: "123456789012", Region: region, EndpointType: "EDGE"})
	}
	before := next1(t, nil, 1, []delivery.Resource{in("a", "us-west-2"), in("b", "us-west-2")})
	after := next1(t, before, 2, []delivery.Resource{in("c", "eu-west-1"), res(t, "vpce/vpce-1", &edgev1.VpcEndpoint{Id: "vpce-1", Region: "ap-south-1"})})
	if diff := cmp.Diff([]string{"us-west-2"}, before.Regions()); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
	if diff := cmp.Diff([]string{"us-west-2", "eu-west-1", "ap-south-1"}, after.Regions()); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
}
