package openapi

import (
	"fmt"
	"math/rand/v2"
	"slices"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

const apiID = "abcdefghij"

// maker generates random APIs in the form that reading a definition produces.
type maker struct{ *rand.Rand }

func (r maker) one(list ...string) string { return list[r.IntN(len(list))] }
func (r maker) maybe() bool               { return r.IntN(2) == 0 }

// word returns a string with characters that are special in JSON, YAML, URLs or JSON pointers.
func (r maker) word() string {
	return r.one("a", "B2", "yes", "1.0", "007", "null", "é ü", "x: y", "- z", "#", "a\nb\n", " lead", "trail ", "\ttab", "'q'", `"dq"`, "{b}", "~", "a/b", "\\", "*", "&x", "%", "2026-01-01", "0x1F", "a\r\nb", "\u2028", "$ref", "line\n  indented\n\nend")
}

func (r maker) optional() *string {
	if r.maybe() {
		return nil
	}
	return new(r.word())
}

func (r maker) texts(keys ...string) *awsv1.StringMap {
	m := map[string]string{}
	for _, k := range keys {
		if r.maybe() {
			m[k] = r.word()
		}
	}
	if len(m) == 0 {
		return nil
	}
	return &awsv1.StringMap{Entries: m}
}

var mediaTypes = []string{"application/json", "application/xml", "text/plain", "$default"}

func (r maker) templates() *awsv1.NullableStringMap {
	m := map[string]*awsv1.NullableString{}
	for _, k := range mediaTypes {
		switch r.IntN(4) {
		case 0:
			m[k] = &awsv1.NullableString{}
		case 1:
			m[k] = &awsv1.NullableString{Value: new(r.word())}
		}
	}
	if len(m) == 0 {
		return nil
	}
	return &awsv1.NullableStringMap{Entries: m}
}

func (r maker) models() *awsv1.StringMap {
	m := map[string]string{}
	for _, k := range mediaTypes {
		if r.IntN(3) == 0 {
			m[k] = r.one("Pet", "Pets", "Empty")
		}
	}
	if len(m) == 0 {
		return nil
	}
	return &awsv1.StringMap{Entries: m}
}

func (r maker) api() *content {
	c := &content{RestApi: &apigatewayv1.RestApi{Id: new(apiID), Name: new(r.word()), Description: r.optional(), Version: new(r.word())}}
	a := c.RestApi
	if r.maybe() {
		a.BinaryMediaTypes = []string{"image/png", "*/*"}
	}
	if r.maybe() {
		a.MinimumCompressionSize = new(int32(r.IntN(3)))
	}
	if r.maybe() {
		a.ApiKeySource = new("AUTHORIZER")
	}
	if r.maybe() {
		a.DisableExecuteApiEndpoint = new(true)
	}
	if r.maybe() {
		a.EndpointConfiguration = &apigatewayv1.EndpointConfiguration{VpcEndpointIds: []string{"vpce-0a", "vpce-0b"}}
	}
	if r.maybe() {
		a.Policy = new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}]}`)
	}
	const url = modelURL + apiID + "/models/"
	for name, schema := range map[string]string{
		"Empty": `{"title":"Empty Schema","type":"object"}`,
		"Pet":   `{"type":"object","properties":{"$ref":{"type":"string"},"example":{"enum":["a",1,2.5,null,true,{"$schema":"x"}]},"friends":{"$ref":"` + url + `Pets"}}}`,
		"Pets":  `{"type":"array","items":{"$ref":"` + url + `Pet"},"minItems":0}`,
	} {
		c.Models = append(c.Models, &apigatewayv1.Model{Name: new(name), Schema: new(schema), ContentType: new("application/json")})
	}
	for _, name := range []string{"all", "body only"} {
		c.RequestValidators = append(c.RequestValidators, &apigatewayv1.RequestValidator{
			Id: new(name), Name: new(name), ValidateRequestBody: new(r.maybe()), ValidateRequestParameters: new(r.maybe()),
		})
	}
	c.Authorizers = []*apigatewayv1.Authorizer{
		{Type: new("TOKEN"), Name: new("api_key"), AuthType: new("custom"), IdentitySource: new(headerSource + "Auth"), AuthorizerUri: new("arn:x"), AuthorizerResultTtlInSeconds: new(int32(0)), IdentityValidationExpression: new("^x$")},
		{Type: new("REQUEST"), Name: new("request"), AuthType: new("custom"), IdentitySource: new(headerSource + "A, method.request.querystring.b"), AuthorizerUri: new("arn:y"), AuthorizerCredentials: new("arn:z")},
		{Type: new(cognito), Name: new("sigv4"), AuthType: new("cognito_user_pools"), IdentitySource: new(headerSource + "Authorization"), ProviderArns: []string{"arn:1", "arn:2"}},
	}
	for _, m := range c.Authorizers {
		m.Id = m.Name
	}
	for _, kind := range []string{"DEFAULT_4XX", "THROTTLED"} {
		if r.maybe() {
			c.GatewayResponses = append(c.GatewayResponses, &apigatewayv1.GatewayResponse{
				ResponseType: new(kind), StatusCode: new("418"), DefaultResponse: new(false),
				ResponseParameters: r.texts("gatewayresponse.header.X"), ResponseTemplates: r.texts("application/json"),
			})
		}
	}
	parts := []string{"/", "/a", "/a/{id}", "/a/{id}/b~c", "/p", "/p/{proxy+}"}
	for _, path := range parts {
		resource := &apigatewayv1.Resource{Id: new(path), Path: new(path)}
		c.Resources = append(c.Resources, resource)
		switch path {
		case "/":
		case "/a", "/p":
			resource.ParentId, resource.PathPart = new("/"), new(path[1:])
		case "/a/{id}":
			resource.ParentId, resource.PathPart = new("/a"), new("{id}")
		case "/a/{id}/b~c":
			resource.ParentId, resource.PathPart = new("/a/{id}"), new("b~c")
		default:
			resource.ParentId, resource.PathPart = new("/p"), new("{proxy+}")
		}
		last := path == "/p/{proxy+}" || path == "/a/{id}/b~c"
		for _, verb := range []string{"GET", "POST", "ANY", "HEAD"} {
			if r.IntN(3) == 0 || last && verb == "GET" { // resources without methods are not written
				if resource.ResourceMethods == nil {
					resource.ResourceMethods = map[string]*apigatewayv1.Method{}
				}
				resource.ResourceMethods[verb] = r.method(path, verb)
			}
		}
	}
	slices.SortFunc(c.Models, func(a, b *apigatewayv1.Model) int { return cmpText(a.GetName(), b.GetName()) })
	return c
}

func cmpText(a, b string) int {
	if a < b {
		return -1
	}
	return 1
}

func (r maker) method(path, verb string) *apigatewayv1.Method {
	m := &apigatewayv1.Method{HttpMethod: new(verb), AuthorizationType: new("NONE"), ApiKeyRequired: new(r.maybe()), OperationName: r.optional(), RequestModels: r.models()}
	switch r.IntN(5) {
	case 0:
		m.AuthorizationType = new("AWS_IAM")
	case 1:
		m.AuthorizationType, m.AuthorizerId = new("CUSTOM"), new(r.one("api_key", "request"))
	case 2:
		m.AuthorizationType, m.AuthorizerId = new(cognito), new("sigv4")
		m.AuthorizationScopes = &awsv1.StringList{Values: []string{"a/b", "email"}}
	}
	if r.maybe() {
		m.RequestValidatorId = new(r.one("all", "body only"))
	}
	parameters := map[string]bool{}
	for _, name := range []string{"querystring.q", "header.X-A", "querystring.page[size]", "path.proxy"} {
		if r.maybe() {
			parameters["method.request."+name] = name == "path.proxy" || r.maybe()
		}
	}
	if path == "/a/{id}" || path == "/a/{id}/b~c" {
		parameters["method.request.path.id"] = true
	}
	if len(parameters) > 0 {
		m.RequestParameters = &awsv1.BoolMap{Entries: parameters}
	}
	m.MethodResponses = map[string]*apigatewayv1.MethodResponse{}
	for _, status := range []string{"200", "404"} {
		response := &apigatewayv1.MethodResponse{StatusCode: new(status), ResponseModels: r.models()}
		if r.maybe() {
			response.ResponseParameters = &awsv1.BoolMap{Entries: map[string]bool{"method.response.header.X": false}}
		}
		m.MethodResponses[status] = response
	}
	if r.IntN(5) > 0 {
		m.MethodIntegration = r.integration(path)
	}
	return m
}

func (r maker) integration(path string) *apigatewayv1.Integration {
	in := &apigatewayv1.Integration{
		Type:                new(r.one("HTTP", "HTTP_PROXY", "AWS", "AWS_PROXY", "MOCK")),
		Credentials:         r.optional(),
		RequestParameters:   r.texts("integration.request.header.A", "integration.request.path.b"),
		RequestTemplates:    r.templates(),
		PassthroughBehavior: new(r.one("WHEN_NO_MATCH", "WHEN_NO_TEMPLATES", "NEVER")),
		TimeoutInMillis:     new(int32(r.IntN(3) * 14500)),
		CacheNamespace:      new(r.one(path, "other")),
		CacheKeyParameters:  &awsv1.StringList{},
	}
	if r.maybe() {
		in.CacheKeyParameters.Values = []string{"method.request.querystring.q"}
	}
	if r.maybe() {
		in.ContentHandling = new(r.one("CONVERT_TO_TEXT", "CONVERT_TO_BINARY"))
	}
	if r.maybe() {
		in.TlsConfig = &apigatewayv1.TlsConfig{InsecureSkipVerification: new(r.maybe())}
	}
	if in.GetType() != "MOCK" {
		in.Uri, in.HttpMethod = new(r.word()), new(r.one("GET", "POST", "ANY"))
	}
	if in.GetType() == "HTTP" || in.GetType() == "HTTP_PROXY" {
		in.ConnectionType = new("INTERNET")
		if r.maybe() {
			in.ConnectionType, in.ConnectionId = new("VPC_LINK"), new("link")
		}
	}
	for n := range r.IntN(3) {
		response := &apigatewayv1.IntegrationResponse{
			StatusCode: new(fmt.Sprint(200 + n)), ResponseParameters: r.texts("method.response.header.X"), ResponseTemplates: r.templates(),
		}
		if n > 0 {
			response.SelectionPattern = new(r.one(`4\d{2}`, ".*error.*", "200"))
		}
		if in.IntegrationResponses == nil {
			in.IntegrationResponses = map[string]*apigatewayv1.IntegrationResponse{}
		}
		in.IntegrationResponses[response.GetStatusCode()] = response
	}
	return in
}

// documentation returns documentation parts for some elements of an API. Documenting a model changes its
// schema.
func (r maker) documentation(c *content) []*apigatewayv1.DocumentationPart {
	var out []*apigatewayv1.DocumentationPart
	for _, l := range entities(c) {
		if l.GetType() != "MODEL" && r.IntN(3) == 0 {
			properties := object(field("summary", text(r.word())), field("description", text(r.word())), field("x-note", texts([]string{r.word()})), field("other", number(1)))
			out = append(out, &apigatewayv1.DocumentationPart{Location: l, Properties: new(string(JSON(properties, "")))})
		}
	}
	return out
}
