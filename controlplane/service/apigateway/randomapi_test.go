package apigateway

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// builder creates a random API through individual calls, as Terraform does.
type builder struct {
	*testAPI
	*rand.Rand
	authorizers, validators []string // ids
	// paths maps resource IDs to paths.
	paths map[string]string
}

func (b *builder) chance(percent int) bool { return b.IntN(100) < percent }
func (b *builder) one(list ...string) string {
	return list[b.IntN(len(list))]
}

// word returns strings that JSON, YAML and templates treat specially.
func (b *builder) word() string {
	return b.one("a", "yes", "007", "null", "é ü", "x: y", "- z", "a\nb\n", " lead", "{b}", "~1", "\\", "*", "$input.json('$')", "1e3")
}

func functionURI(name string) string {
	return "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:" + name + "/invocations"
}

func (b *builder) build() {
	b.Helper()
	// Definitions preserve neither the descriptions nor the whitespace of models.
	for _, name := range []string{"Empty", "Error"} {
		must(b.DeleteModel(b.ctx, &apigatewayv1.DeleteModelRequest{RestApiId: b.id, ModelName: name}))(b)
	}
	for n := range b.IntN(3) {
		must(b.CreateModel(b.ctx, &apigatewayv1.CreateModelRequest{
			RestApiId: b.id, Name: new(fmt.Sprintf("M%d", n)), ContentType: new("application/json"), Schema: new(`{"type":"` + b.one("object", "array", "string") + `"}`),
		}))(b)
		made := must(b.CreateRequestValidator(b.ctx, &apigatewayv1.CreateRequestValidatorRequest{
			RestApiId: b.id, Name: new(fmt.Sprintf("v %d", n)), ValidateRequestBody: new(b.chance(50)), ValidateRequestParameters: new(b.chance(50)),
		}))(b)
		b.validators = append(b.validators, made.GetId())
		authorizer := &apigatewayv1.CreateAuthorizerRequest{RestApiId: b.id, Name: new(fmt.Sprintf("who%d", n)), Type: new(b.one("TOKEN", "REQUEST"))}
		authorizer.AuthorizerUri, authorizer.IdentitySource = new(functionURI("gate")), new("method.request.header."+b.one("Authorization", "X-Token"))
		if b.chance(50) {
			authorizer.AuthorizerResultTtlInSeconds = new(int32(b.IntN(3600)))
		}
		b.authorizers = append(b.authorizers, must(b.CreateAuthorizer(b.ctx, authorizer))(b).GetId())
	}
	if b.chance(50) {
		must(b.PutGatewayResponse(b.ctx, &apigatewayv1.PutGatewayResponseRequest{
			RestApiId: b.id, ResponseType: b.one("DEFAULT_4XX", "THROTTLED"), ResponseTemplates: &awsv1.NullableStringMap{Entries: map[string]*awsv1.NullableString{"application/json": {Value: new(b.word())}}},
		}))(b)
	}
	resources := []string{b.root}
	for n := range 2 + b.IntN(5) {
		part := b.one("a", "b~c", "x.y") + fmt.Sprint(n)
		if b.chance(30) {
			part = "{" + b.one("id", "name") + fmt.Sprint(n) + "}"
		}
		made, err := b.CreateResource(b.ctx, &apigatewayv1.CreateResourceRequest{RestApiId: b.id, ParentId: resources[b.IntN(len(resources))], PathPart: &part})
		if err != nil {
			continue // a sibling is a variable, too
		}
		resources = append(resources, made.GetId())
		b.paths[made.GetId()] = made.GetPath()
	}
	for _, r := range resources { // exports leave out resources without methods
		for n, verb := range []string{"GET", "POST", "ANY"} {
			if n == 0 || b.chance(30) {
				b.method(r, verb)
			}
		}
	}
}

func (b *builder) method(resource, verb string) {
	b.Helper()
	m := &apigatewayv1.PutMethodRequest{
		RestApiId: b.id, ResourceId: resource, HttpMethod: verb, AuthorizationType: new(b.one("NONE", "AWS_IAM")), ApiKeyRequired: new(b.chance(50)),
		RequestParameters: &awsv1.BoolMap{Entries: map[string]bool{"method.request.querystring.q": b.chance(50)}},
	}
	for part := range strings.SplitSeq(b.paths[resource], "/") { // definitions declare them all
		if isVariable(part) {
			m.RequestParameters.Entries["method.request.path."+strings.Trim(part, "{}")] = true
		}
	}
	if len(b.authorizers) > 0 && b.chance(50) {
		m.AuthorizationType, m.AuthorizerId = new("CUSTOM"), new(b.one(b.authorizers...))
	}
	if len(b.validators) > 0 && b.chance(50) {
		m.RequestValidatorId = new(b.one(b.validators...))
	}
	must(b.PutMethod(b.ctx, m))(b)
	const header = "method.response.header.X-Answer"
	must(b.PutMethodResponse(b.ctx, &apigatewayv1.PutMethodResponseRequest{
		RestApiId: b.id, ResourceId: resource, HttpMethod: verb, StatusCode: "200", ResponseParameters: &awsv1.BoolMap{Entries: map[string]bool{header: false}},
	}))(b)
	in := &apigatewayv1.PutIntegrationRequest{RestApiId: b.id, ResourceId: resource, ResourceMethod: verb, Type: new(b.one("MOCK", "HTTP", "HTTP_PROXY", "AWS", "AWS_PROXY"))}
	switch kind := in.GetType(); {
	case isHTTP(kind):
		in.HttpMethod, in.Uri = new(b.one("GET", "ANY")), new("https://backend.example/"+b.one("", "x?y=1"))
		in.RequestParameters = &awsv1.StringMap{Entries: map[string]string{"integration.request.header.X": b.one("method.request.querystring.q", "'fixed'")}}
		if b.chance(30) {
			in.ConnectionType, in.ConnectionId = new("VPC_LINK"), new("${stageVariables.link}")
		}
	case kind != "MOCK":
		in.HttpMethod, in.Uri = new("POST"), new(functionURI(b.one("one", "two")))
	}
	if b.chance(50) {
		in.RequestTemplates = &awsv1.NullableStringMap{Entries: map[string]*awsv1.NullableString{"application/json": {Value: new(b.word())}}}
	}
	if b.chance(30) {
		in.TimeoutInMillis = new(int32(50 + b.IntN(1000)))
	}
	must(b.PutIntegration(b.ctx, in))(b)
	response := &apigatewayv1.PutIntegrationResponseRequest{RestApiId: b.id, ResourceId: resource, HttpMethod: verb, StatusCode: "200"}
	if b.chance(50) {
		response.ResponseParameters = &awsv1.StringMap{Entries: map[string]string{header: "'" + b.one("a", "b") + "'"}}
		response.SelectionPattern = new(b.one(`2\d{2}`, ".*ok.*"))
	}
	must(b.PutIntegrationResponse(b.ctx, response))(b)
}

// An API built through individual calls is unchanged by an export and an import, in every format.
func TestRandomAPIsAreExportedAndImported(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			b := &builder{testAPI: newTestAPI(t), Rand: rand.New(rand.NewPCG(seed, 0)), paths: map[string]string{}}
			made := must(b.CreateRestApi(b.ctx, &apigatewayv1.CreateRestApiRequest{Name: new(b.word()), Version: new(b.one("1.0", "2")), ApiKeySource: new(b.one("HEADER", "AUTHORIZER"))}))(t)
			b.id, b.root = made.GetId(), made.GetRootResourceId()
			b.build()
			must(b.CreateDeployment(b.ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: b.id, StageName: new("prod")}))(t)
			want := b.content(b.id)
			for _, kind := range []string{"oas30", "swagger"} {
				accepts := b.one("application/json", "application/yaml")
				export := must(b.GetExport(b.ctx, &apigatewayv1.GetExportRequest{RestApiId: b.id, StageName: "prod", ExportType: kind, Extensions: new("apigateway"), Accepts: &accepts}))(t)
				imported := b.importAPI(string(export.GetBody()))
				if diff := cmp.Diff(want, b.content(imported.GetId()), protocmp.Transform()); diff != "" || len(imported.GetWarnings()) > 0 {
					t.Fatalf("%s as %s (-exported +imported)\n%s\n%s\n%s", kind, accepts, diff, strings.Join(imported.GetWarnings(), "\n"), export.GetBody())
				}
			}
		})
	}
}
