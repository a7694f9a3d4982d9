package apigateway

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// shop is a definition that uses most of the features available for describing an API.
const shop = `openapi: 3.0.1
info: {title: Shop, version: "1.0", description: Sells things}
x-options: &options
  responses: {200: {headers: {Access-Control-Allow-Origin: {schema: {type: string}}}}}
  x-amazon-apigateway-integration:
    type: mock
    requestTemplates: {application/json: '{"statusCode": 200}'}
    responses: {default: {statusCode: 200, responseParameters: {method.response.header.Access-Control-Allow-Origin: "'*'"}}}
paths:
  /orders/{id}:
    OPTIONS: *options
    get:
      operationId: readOrder
      security: [{who: []}, {key: []}]
      parameters: [{$ref: '#/components/parameters/page'}]
      responses:
        200: {content: {application/json: {schema: {$ref: '#/components/schemas/Order'}}}}
        404: {content: {application/json: {schema: {type: object, properties: {message: {type: string}}}}}}
      x-amazon-apigateway-integration:
        type: http
        httpMethod: GET
        uri: http://127.0.0.1:1/orders/{id}
        requestParameters: {integration.request.path.id: method.request.path.id}
        responses: {default: {statusCode: 200}, '4\d{2}': {statusCode: 404}}
  /orders:
    post:
      security: [{signed: []}]
      x-amazon-apigateway-request-validator: body
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Order'}}}}
      responses: {200: {description: made}}
      x-amazon-apigateway-integration:
        type: aws_proxy
        httpMethod: POST
        uri: arn:aws:apigateway:${AWS::Region}:lambda:path/2015-03-31/functions/arn:aws:lambda:${AWS::Region}:${AWS::AccountId}:function:order/invocations
components:
  parameters: {page: {name: page, in: query, required: true}}
  schemas:
    Order: {type: object, description: An order, properties: {id: {type: string, example: x}, of: {$ref: '#/components/schemas/Order'}}}
  securitySchemes:
    key: {type: apiKey, name: X-Api-Key, in: header}
    signed: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: awsSigv4}
    who:
      type: apiKey
      name: Token
      in: header
      x-amazon-apigateway-authtype: custom
      x-amazon-apigateway-authorizer:
        type: token
        authorizerUri: arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:gate/invocations
x-amazon-apigateway-request-validators: {body: {validateRequestBody: true}}
x-amazon-apigateway-gateway-responses: {default_4xx: {responseParameters: {gatewayresponse.header.X: "'1'"}}}
x-amazon-apigateway-binary-media-types: [image/png]
x-amazon-apigateway-minimum-compression-size: 100
x-amazon-apigateway-policy:
  Version: '2012-10-17'
  Statement: [{Effect: Allow, Principal: '*', Action: execute-api:Invoke, Resource: execute-api:/*}]
`

func (a *testAPI) importAPI(definition string) *apigatewayv1.RestApi {
	a.Helper()
	return must(a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: []byte(definition)}))(a)
}

func (a *testAPI) put(id, mode, definition string) *apigatewayv1.RestApi {
	a.Helper()
	return must(a.PutRestApi(a.ctx, &apigatewayv1.PutRestApiRequest{RestApiId: id, Mode: &mode, Body: []byte(definition)}))(a)
}

// content returns the contents of an API, with names and paths in place of IDs.
func (a *testAPI) content(id string) *statev1.Deployment {
	a.Helper()
	found := must(findAPI(a.cluster.Store.View(), service.CallerOf(a.ctx), id, nil))(a)
	c := proto.CloneOf(found.content())
	names := map[string]string{}
	for _, m := range c.GetRequestValidators() {
		names[m.GetId()], m.Id = m.GetName(), nil
	}
	for _, m := range c.GetAuthorizers() {
		names[m.GetId()], m.Id = m.GetName(), nil
	}
	for _, m := range c.GetModels() {
		m.Id, m.Schema = nil, new(openapi.PlainSchema(strings.ReplaceAll(m.GetSchema(), id, "API")))
	}
	for _, r := range c.GetResources() {
		for _, m := range r.GetResourceMethods() {
			if m.RequestValidatorId != nil {
				m.RequestValidatorId = new(names[m.GetRequestValidatorId()])
			}
			if m.AuthorizerId != nil {
				m.AuthorizerId = new(names[m.GetAuthorizerId()])
			}
			if in := m.GetMethodIntegration(); in != nil {
				in.CacheNamespace = nil
			}
		}
		r.Id, r.ParentId = nil, nil
	}
	c.RestApi.Id, c.RestApi.RootResourceId, c.RestApi.CreatedDate = nil, nil, nil
	c.RestApi.Policy = new(strings.ReplaceAll(c.GetRestApi().GetPolicy(), id, "API"))
	return c
}

func TestExportsAreImportedAgain(t *testing.T) {
	a := newTestAPI(t)
	first := a.importAPI(shop)
	if len(first.GetWarnings()) != 0 {
		t.Errorf("warnings %q", first.GetWarnings())
	}
	want := a.content(first.GetId())
	if policy := want.GetRestApi().GetPolicy(); !strings.Contains(policy, "arn:aws:execute-api:us-west-2:123456789012:API/*") {
		t.Errorf("policy %s", policy)
	}
	if n := len(want.GetResources()); n != 3 {
		t.Errorf("%d resources", n)
	}
	must(a.CreateDeployment(a.ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: first.GetId(), StageName: new("prod")}))(t)
	// This does not affect the export, which contains the deployed API.
	a.put(first.GetId(), "overwrite", "swagger: '2.0'\n")
	for _, kind := range []string{"oas30", "swagger"} {
		for _, accepts := range []string{"application/json", "application/yaml"} {
			export := must(a.GetExport(a.ctx, &apigatewayv1.GetExportRequest{
				RestApiId: first.GetId(), StageName: "prod", ExportType: kind, Extensions: new("integrations,authorizers"), Accepts: &accepts,
			}))(t)
			if name := fmt.Sprintf(`attachment; filename="%s_1.0.%s"`, kind, accepts[len("application/"):]); export.GetContentDisposition() != name {
				t.Errorf("%s, want %s", export.GetContentDisposition(), name)
			}
			second := a.importAPI(string(export.GetBody()))
			if diff := cmp.Diff(want, a.content(second.GetId()), protocmp.Transform()); diff != "" || len(second.GetWarnings()) > 0 {
				t.Errorf("%s as %s (-exported +imported)\n%s\n%q", kind, accepts, diff, second.GetWarnings())
			}
		}
	}
}

func TestPutRestApi(t *testing.T) {
	const definition = `{"swagger": "2.0", "info": {"title": "Renamed"}, "paths": {"/orders": {"get": {"responses": {"200": {}},
		"x-amazon-apigateway-integration": {"type": "MOCK"}}}, "/new": {"get": {"responses": {"200": {}}, "x-amazon-apigateway-integration": {"type": "MOCK"}}}}}`
	methods := func(a *testAPI, id string) string {
		var all []string
		for _, r := range must(a.GetResources(a.ctx, &apigatewayv1.GetResourcesRequest{RestApiId: id}))(a).GetItem() {
			all = append(all, r.GetPath()+" "+strings.Join(slices.Sorted(maps.Keys(r.GetResourceMethods())), ","))
		}
		return strings.Join(all, "; ")
	}
	for mode, want := range map[string]struct {
		methods, description string
		models, validators   int
	}{
		"merge":     {"/ ; /new GET; /orders GET,POST; /orders/{id} GET,OPTIONS", "Sells things", 2, 1},
		"overwrite": {"/ ; /new GET; /orders GET", "", 0, 0},
	} {
		t.Run(mode, func(t *testing.T) {
			a := newTestAPI(t)
			before := a.importAPI(shop)
			id := before.GetId()
			must(a.CreateDeployment(a.ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: id, StageName: new("prod")}))(t)
			orders := func() string {
				for _, r := range must(a.GetResources(a.ctx, &apigatewayv1.GetResourcesRequest{RestApiId: id}))(t).GetItem() {
					if r.GetPath() == "/orders" {
						return r.GetId()
					}
				}
				return ""
			}
			was := orders()
			after := a.put(id, mode, definition)
			c := a.content(id)
			if got := methods(a, id); got != want.methods || len(c.GetModels()) != want.models || len(c.GetRequestValidators()) != want.validators {
				t.Errorf("%s, %d models, %d validators", got, len(c.GetModels()), len(c.GetRequestValidators()))
			}
			if after.GetName() != "Renamed" || after.GetDescription() != want.description || after.GetRootResourceId() != before.GetRootResourceId() || orders() != was {
				t.Errorf("API after PutRestApi = %v, want the name Renamed, the description %q and unchanged resource IDs",
					after, want.description)
			}
			if (after.GetPolicy() == "") != (mode == "overwrite") {
				t.Errorf("policy %q", after.GetPolicy())
			}
			if stages := must(a.GetStages(a.ctx, &apigatewayv1.GetStagesRequest{RestApiId: id}))(t).GetItem(); len(stages) != 1 {
				t.Errorf("stages %v", stages)
			}
			must(a.CreateDeployment(a.ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: id, StageName: new("prod")}))(t)
		})
	}
}

// A merge preserves the items that other methods use, even if an item's name occurs twice.
func TestMergeKeepsWhatIsUsed(t *testing.T) {
	a := newTestAPI(t)
	a.mock(a.root, "GET")
	var ids []string
	for range 2 {
		made := must(a.CreateRequestValidator(a.ctx, &apigatewayv1.CreateRequestValidatorRequest{RestApiId: a.id, Name: new("same")}))(t)
		ids = append(ids, made.GetId())
	}
	for _, id := range ids {
		must(a.UpdateMethod(a.ctx, &apigatewayv1.UpdateMethodRequest{RestApiId: a.id, ResourceId: a.root, HttpMethod: "GET", PatchOperations: ops("replace /requestValidatorId " + id)}))(t)
		a.put(a.id, "merge", `{"swagger": "2.0", "x-amazon-apigateway-request-validators": {"same": {"validateRequestBody": true}}}`)
		if v := must(a.GetRequestValidator(a.ctx, &apigatewayv1.GetRequestValidatorRequest{RestApiId: a.id, RequestValidatorId: id}))(t); v.GetName() != "same" {
			t.Errorf("validator after the merge = %v, want the name \"same\"", v)
		}
	}
	if all := must(a.GetRequestValidators(a.ctx, &apigatewayv1.GetRequestValidatorsRequest{RestApiId: a.id}))(t).GetItem(); len(all) != 2 {
		t.Errorf("validators after the merge = %v, want 2", all)
	}
}

func TestMergeChecksAuthorizers(t *testing.T) {
	a := newTestAPI(t)
	id := a.importAPI(shop).GetId()
	_, err := a.PutRestApi(a.ctx, &apigatewayv1.PutRestApiRequest{RestApiId: id, Body: []byte(`{"swagger": "2.0", "securityDefinitions": {"who": {"type": "apiKey",
		"x-amazon-apigateway-authtype": "cognito_user_pools",
		"x-amazon-apigateway-authorizer": {"type": "cognito_user_pools", "providerARNs": ["arn:aws:cognito-idp:us-west-2:123456789012:userpool/a"]}}}}`)})
	servicetest.WantError(t, err, apierr.KindInvalid, "Errors found during import:\n"+
		"\tUnable to change authorizer 'who': GET /orders/{id}, which the import keeps, needs an authorizer for CUSTOM (line 1, column 44)")
}

func TestImportErrors(t *testing.T) {
	a := newTestAPI(t)
	path := func(item string) string { return "openapi: 3.0.1\npaths:\n  /x:\n    get:\n" + item }
	for name, c := range map[string]struct{ definition, want string }{
		"nothing":    {"{}", "Invalid OpenAPI input."},
		"no version": {"info: {}", "Unable to determine OAS/Swagger version"},
		"cut 2.0":    {`{"swagger": "2.0", `, "Invalid OpenAPI input."},
		"Latin-1":    {"{\"openapi\": \"Caf\xe9\"}", "UTF-8"},
		"cut 3.0":    {`{"openapi": "3.0.1", `, "Invalid OAS input"},
		"3.1":        {"openapi: 3.1.0", "Invalid OpenAPI input. OpenAPI 3.1.0 is not supported, as on AWS: write openapi: 3.0.1 (line 1, column 10)"},
		"a comma":    {"{\n\"openapi\": \"3.0.1\"\n\"paths\": {}}", "Invalid OAS input"},
		"an integration": {path("      x-amazon-apigateway-integration: {type: aws, httpMethod: POST, uri: 'arn:aws:apigateway:us-west-2:lambda:x'}\n"),
			"Errors found during import:\n\tUnable to put integration on 'GET' for resource at path '/x': AWS ARN for integration must contain path or action (line 5, column 40)"},
		"an integration and a misspelt key": {path("      respnses: {}\n      x-amazon-apigateway-integration: {type: aws, httpMethod: POST, uri: 'arn:aws:apigateway:us-west-2:lambda:x'}\n"),
			"(line 6, column 40)\nAdditionally, these warnings were found:\n\tParse issue: attribute paths.'/x'(get).respnses is unexpected"},
		"a path":         {"openapi: 3.0.1\npaths:\n  /x/{a}: {}\n  /x/{b}: {}\n", "Unable to create resource at path '/x/{b}': A sibling ({a}) of this resource already has a variable path part -- only one is allowed (line 4, column 3)"},
		"a model's name": {"swagger: '2.0'\ndefinitions: {body_1: {type: object}}", "Unable to create model for 'body_1': Model name must be alphanumeric: body_1 (line 2, column 15)"},
		"a schema":       {"swagger: '2.0'\ndefinitions: {A: {type: thing}}", "Unable to create model for 'A': Invalid model specified: "},
		"a validator":    {path("      responses: {200: {}}\n      x-amazon-apigateway-request-validator: all\n"), "Unable to put method 'GET' on resource at path '/x': Invalid Request Validator identifier specified (line 4, column 5)"},
		"a reference":    {path("      parameters: [{$ref: 'https://example.com/x.json'}]\n"), "$ref https://example.com/x.json leads nowhere: only parts of the same definition can be referred to (line 5, column 20)"},
		"CloudFormation": {path("      operationId: {Ref: Name}\n"), "Ref is a function of CloudFormation: write its result here (line 5, column 20)"},
		"a policy":       {"swagger: '2.0'\nx-amazon-apigateway-policy: {Statement: 1}", "Invalid policy document."},
		"endpoints":      {"swagger: '2.0'\nx-amazon-apigateway-endpoint-configuration: {vpcEndpointIds: [vpce-0a]}", "VPCEndpoints can only be specified with PRIVATE apis."},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: []byte(c.definition)})
			if e, ok := err.(*apierr.Error); !ok || e.Kind != apierr.KindInvalid || !strings.Contains(e.Message, c.want) || name == "nothing" && e.Message != c.want {
				t.Errorf("got  %v\nwant %s", err, c.want)
			}
		})
	}
	if apis := must(a.GetRestApis(a.ctx, &apigatewayv1.GetRestApisRequest{}))(t).GetItem(); len(apis) != 1 {
		t.Errorf("%d APIs", len(apis))
	}
	_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: make([]byte, 6<<20+1)})
	servicetest.WantError(t, err, apierr.KindTooLarge, "The definition has 6291457 bytes, and at most 6291456 (6 MB) are allowed")
}

func TestImportWarnings(t *testing.T) {
	a := newTestAPI(t)
	const definition = `{"swagger": "2.0", "securityDefinitions": {"login": {"type": "basic"}}, "paths": {"/x": {"get": {"security": [{"login": []}],
		"responses": {"200": {"schema": {"$ref": "#/definitions/Lost"}}, "201": {"schema": {"type": "string"}}}}}}}`
	warnings := []string{
		"Unsupported security definition type 'basic' for 'login'. Ignoring.",
		"Reference to model 'Lost' not found. Ignoring.",
		"Unsupported model type 'StringSchema' in 201 response to method 'GET /x'. Ignoring.",
		"Method 'GET' on resource '/x' specified security, but no custom authorizers were created and the " +
			"extension x-amazon-apigateway-auth was not properly set. This method will be not be secured.",
	}
	if made := a.importAPI(definition); !slices.Equal(made.GetWarnings(), warnings) {
		t.Errorf("import warnings = %q, want %q", made.GetWarnings(), warnings)
	} else if kept := must(a.GetRestApi(a.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: made.GetId()}))(t); len(kept.GetWarnings()) != 0 {
		t.Errorf("stored: %q", kept.GetWarnings())
	}
	_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: []byte(definition), FailOnWarnings: new(true)})
	servicetest.WantError(t, err, apierr.KindInvalid, "Warnings found during import:\n\t"+strings.Join(warnings, "\n\t"))
}

// An import of four times as many operations takes about four times the work.
func TestImportedOperationsAreChecked(t *testing.T) {
	work := func(operations int) float64 {
		paths, schemas := map[string]any{}, map[string]any{}
		for n := range operations {
			name := fmt.Sprintf("M%d", n)
			schemas[name] = map[string]any{"type": "object", "properties": map[string]any{"next": map[string]any{"$ref": fmt.Sprintf("#/definitions/M%d", (n+1)%operations)}}}
			paths[fmt.Sprintf("/r%d/{id}", n)] = map[string]any{"get": map[string]any{
				"responses":                       map[string]any{"200": map[string]any{"schema": map[string]any{"$ref": "#/definitions/" + name}}},
				"x-amazon-apigateway-integration": map[string]any{"type": "mock", "requestTemplates": map[string]any{"application/json": `{"statusCode": 200}`}},
			}}
		}
		definition := must(json.Marshal(map[string]any{"swagger": "2.0", "paths": paths, "definitions": schemas}))(t)
		return testing.AllocsPerRun(1, func() {
			a := newTestAPI(t)
			made := a.importAPI(string(definition))
			if n := len(a.content(made.GetId()).GetResources()); n != 2*operations+1 {
				t.Errorf("%d resources", n)
			}
		})
	}
	few, many := work(125), work(500)
	if many > 6*few {
		t.Errorf("%.0f allocations for 125 operations, %.0f for 500", few, many)
	}
}

// A warning about something that an import leaves unchanged appears only once.
func TestImportRepeatsNoWarning(t *testing.T) {
	a := newTestAPI(t)
	made := must(a.CreateRestApi(a.ctx, &apigatewayv1.CreateRestApiRequest{Name: new("old"), SecurityPolicy: new("TLS_1_0")}))(t)
	got := a.warnings(func(ctx context.Context) error {
		_, err := a.PutRestApi(ctx, &apigatewayv1.PutRestApiRequest{
			RestApiId: made.GetId(), Mode: new("merge"), Body: []byte(`{"openapi": "3.0.1", "info": {"title": "new", "version": "1"}, "paths": {}}`),
		})
		return err
	})
	slices.Sort(got)
	if len(got) == 0 || len(slices.Compact(slices.Clone(got))) != len(got) {
		t.Errorf("warnings %q", got)
	}
}

func TestImportOfUndefinedModel(t *testing.T) {
	a := newTestAPI(t)
	const body = "{content: {application/json: {schema: {$ref: '#/components/schemas/Pet'}}}}"
	const notFound = "\tReference to model 'Pet' not found. Ignoring.\n"
	for operation, want := range map[string]string{
		"responses: {'200': " + body + "}": notFound + notFound + "\tInvalid format for model application/json for method PUT",
		"requestBody: " + body:             "Invalid model identifier specified: Pet",
	} {
		_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{
			Body:           []byte("openapi: 3.0.1\ninfo: {title: pets}\npaths: {/pets: {put: {" + operation + "}}}"),
			FailOnWarnings: new(true),
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", operation, err, want)
		}
	}
}

func TestImportWithUnknownBasePathOption(t *testing.T) {
	a := newTestAPI(t)
	const want = "Unrecognized base path option: keep"
	_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Basepath: new("keep")})
	servicetest.WantError(t, err, apierr.KindInvalid, want)
	_, err = a.PutRestApi(a.ctx, &apigatewayv1.PutRestApiRequest{RestApiId: a.id, Basepath: new("keep")})
	servicetest.WantError(t, err, apierr.KindInvalid, want)
}
