package openapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the names of API Gateway's OpenAPI extensions.
const (
	ext            = "x-amazon-apigateway-"
	extAnyMethod   = ext + "any-method"
	extAuth        = ext + "auth"
	extAuthorizer  = ext + "authorizer"
	extAuthType    = ext + "authtype"
	extEndpoint    = ext + "endpoint-configuration"
	extIntegration = ext + "integration"
	extKeySource   = ext + "api-key-source"
	extPolicy      = ext + "policy"
	extValidator   = ext + "request-validator"
)

// These are Postern's own OpenAPI extensions, which record a method's model for each content type. Swagger
// 2.0 needs them, because it allows only one model for all content types. AWS ignores them.
const (
	extRequestModels  = "x-postern-request-models"
	extResponseModels = "x-postern-response-models"
)

const (
	defaultTimeout     = 29000
	defaultPassthrough = "WHEN_NO_MATCH"
)

var integrationMembers = table[*apigatewayv1.Integration]{
	wordRow("type", func(in *apigatewayv1.Integration) **string {
		return &in.Type
	}, true, "", "HTTP", "HTTP_PROXY", "AWS", "AWS_PROXY", "MOCK"),
	textRow("credentials", func(in *apigatewayv1.Integration) **string { return &in.Credentials }),
	wordRow("httpMethod", func(in *apigatewayv1.Integration) **string {
		return &in.HttpMethod
	}, false, "", "GET", "PUT", "POST", "DELETE", "PATCH", "OPTIONS", "HEAD", "ANY"),
	textRow("uri", func(in *apigatewayv1.Integration) **string { return &in.Uri }),
	{name: "responses", read: readResponses, write: writeResponses},
	mapRow("requestParameters", func(in *apigatewayv1.Integration) **awsv1.StringMap { return &in.RequestParameters }),
	templateRow("requestTemplates", func(in *apigatewayv1.Integration) **awsv1.NullableStringMap { return &in.RequestTemplates }),
	wordRow("passthroughBehavior", func(in *apigatewayv1.Integration) **string {
		return &in.PassthroughBehavior
	}, true, "", defaultPassthrough, "WHEN_NO_TEMPLATES", "NEVER"),
	contentHandling(func(in *apigatewayv1.Integration) **string { return &in.ContentHandling }),
	numberRow("timeoutInMillis", func(in *apigatewayv1.Integration) **int32 { return &in.TimeoutInMillis }, defaultTimeout),
	wordRow("connectionType", func(in *apigatewayv1.Integration) **string { return &in.ConnectionType }, false, "INTERNET", "VPC_LINK"),
	textRow("connectionId", func(in *apigatewayv1.Integration) **string { return &in.ConnectionId }),
	cacheNamespace,
	listRow("cacheKeyParameters",
		func(in *apigatewayv1.Integration) []string { return in.GetCacheKeyParameters().GetValues() },
		func(in *apigatewayv1.Integration, list []string) {
			in.CacheKeyParameters = &awsv1.StringList{Values: list}
		}),
	wordRow("responseTransferMode", func(in *apigatewayv1.Integration) **string {
		return &in.ResponseTransferMode
	}, false, "", "BUFFERED", "STREAM"),
	textRow("integrationTarget", func(in *apigatewayv1.Integration) **string { return &in.IntegrationTarget }),
	{
		name: "tlsConfig",
		read: func(r *reader, v *document.Value, in *apigatewayv1.Integration) {
			in.TlsConfig = &apigatewayv1.TlsConfig{}
			tlsMembers.read(r, v, in.TlsConfig)
		},
		write: func(w *writer, in *apigatewayv1.Integration) *document.Value {
			if in.TlsConfig == nil {
				return nil
			}
			return tlsMembers.write(w, in.TlsConfig)
		},
	},
}

var tlsMembers = table[*apigatewayv1.TlsConfig]{
	boolRow("insecureSkipVerification", func(c *apigatewayv1.TlsConfig) **bool { return &c.InsecureSkipVerification }, false),
}

func contentHandling[M any](of func(M) **string) row[M] {
	return wordRow("contentHandling", of, false, "", "CONVERT_TO_TEXT", "CONVERT_TO_BINARY")
}

// cacheNamespace imports and exports an integration's cacheNamespace field, which defaults to the ID of the
// resource.
var cacheNamespace = func() row[*apigatewayv1.Integration] {
	row := textRow("cacheNamespace", func(in *apigatewayv1.Integration) **string { return &in.CacheNamespace })
	write := row.write
	row.write = func(w *writer, in *apigatewayv1.Integration) *document.Value {
		if in.GetCacheNamespace() == w.resource.GetId() {
			return nil
		}
		return write(w, in)
	}
	return row
}()

var responseMembers = table[*apigatewayv1.IntegrationResponse]{
	textRow("statusCode", func(m *apigatewayv1.IntegrationResponse) **string { return &m.StatusCode }),
	mapRow("responseParameters", func(m *apigatewayv1.IntegrationResponse) **awsv1.StringMap { return &m.ResponseParameters }),
	templateRow("responseTemplates", func(m *apigatewayv1.IntegrationResponse) **awsv1.NullableStringMap { return &m.ResponseTemplates }),
	contentHandling(func(m *apigatewayv1.IntegrationResponse) **string { return &m.ContentHandling }),
}

// anyResponse is the key of the default integration response, which is used if no selection pattern
// matches.
const anyResponse = "default"

// readResponses reads integration responses. A definition keys them by selection pattern, whereas the API
// keys them by status code.
func readResponses(r *reader, v *document.Value, in *apigatewayv1.Integration) {
	for f := range r.fields(v) {
		m := &apigatewayv1.IntegrationResponse{}
		responseMembers.read(r, r.d.resolve(f.Value), m)
		responseMembers.own(r, r.d.resolve(f.Value), "the integration response "+f.Key+" of "+r.verb+" "+r.path)
		if f.Key != anyResponse {
			m.SelectionPattern = new(f.Key)
		}
		if !isStatus(m.GetStatusCode()) {
			r.wrong(f.At, "the response %q of the integration needs a statusCode from 100 to 599", f.Key)
			continue
		}
		if before := in.IntegrationResponses[m.GetStatusCode()]; before != nil {
			r.warn("The responses '%s' and '%s' of the integration of '%s %s' have the status code %s. Ignoring the first.",
				*or(before.SelectionPattern, anyResponse), f.Key, r.verb, r.path, m.GetStatusCode())
		}
		if in.IntegrationResponses == nil {
			in.IntegrationResponses = make(map[string]*apigatewayv1.IntegrationResponse)
		}
		in.IntegrationResponses[m.GetStatusCode()] = m
	}
}

func writeResponses(w *writer, in *apigatewayv1.Integration) *document.Value {
	v := object()
	for _, m := range sorted(in.GetIntegrationResponses()) {
		pattern := *or(m.SelectionPattern, anyResponse)
		// Skip a later response with the same pattern, because it would never be selected.
		if v.Get(pattern) == nil {
			add(v, field(pattern, responseMembers.write(w, m)))
		}
	}
	if len(v.Fields) == 0 {
		return nil
	}
	return v
}

func isStatus(code string) bool {
	return len(code) == 3 && code[0] >= '1' && code[0] <= '5' && strings.Trim(code, "0123456789") == ""
}

var validatorMembers = table[*apigatewayv1.RequestValidator]{
	boolRow("validateRequestParameters", func(m *apigatewayv1.RequestValidator) **bool { return &m.ValidateRequestParameters }, false),
	boolRow("validateRequestBody", func(m *apigatewayv1.RequestValidator) **bool { return &m.ValidateRequestBody }, false),
}

var gatewayResponseMembers = table[*apigatewayv1.GatewayResponse]{
	textRow("statusCode", func(m *apigatewayv1.GatewayResponse) **string { return &m.StatusCode }),
	mapRow("responseParameters", func(m *apigatewayv1.GatewayResponse) **awsv1.StringMap { return &m.ResponseParameters }),
	mapRow("responseTemplates", func(m *apigatewayv1.GatewayResponse) **awsv1.StringMap { return &m.ResponseTemplates }),
}

var authorizerMembers = table[*apigatewayv1.Authorizer]{
	wordRow("type", func(m *apigatewayv1.Authorizer) **string { return &m.Type }, true, "", "TOKEN", "REQUEST", cognito, jwt),
	textRow("authorizerUri", func(m *apigatewayv1.Authorizer) **string { return &m.AuthorizerUri }),
	textRow("authorizerCredentials", func(m *apigatewayv1.Authorizer) **string { return &m.AuthorizerCredentials }),
	numberRow("authorizerResultTtlInSeconds", func(m *apigatewayv1.Authorizer) **int32 { return &m.AuthorizerResultTtlInSeconds }, -1),
	textRow("identityValidationExpression", func(m *apigatewayv1.Authorizer) **string { return &m.IdentityValidationExpression }),
	identitySource,
	listRow("providerARNs",
		func(m *apigatewayv1.Authorizer) []string { return m.GetProviderArns() },
		func(m *apigatewayv1.Authorizer, list []string) { m.ProviderArns = list }),
	{name: "jwtConfiguration", read: readJWTConfiguration, write: writeJWTConfiguration},
}

const cognito = "COGNITO_USER_POOLS"

// identitySource imports and exports an authorizer's identitySource field. Only REQUEST authorizers have
// that field. Other authorizers use the header that their security scheme names.
var identitySource = func() row[*apigatewayv1.Authorizer] {
	row := textRow("identitySource", func(m *apigatewayv1.Authorizer) **string { return &m.IdentitySource })
	write := row.write
	row.write = func(w *writer, m *apigatewayv1.Authorizer) *document.Value {
		if m.GetType() != "REQUEST" {
			return nil
		}
		return write(w, m)
	}
	return row
}()

// content holds the objects of an API, such as its resources, models and authorizers, that a definition is
// read into or written from.
type content = statev1.Deployment

var rootMembers = table[*content]{
	{
		name: ext + "request-validators",
		read: func(r *reader, v *document.Value, c *content) {
			for f := range r.fields(v) {
				m := &apigatewayv1.RequestValidator{
					Id: new(f.Key), Name: new(f.Key), ValidateRequestBody: new(false), ValidateRequestParameters: new(false),
				}
				validatorMembers.read(r, f.Value, m)
				validatorMembers.own(r, f.Value, "the request validator "+f.Key)
				r.out.at[m] = f.At
				c.RequestValidators = append(c.RequestValidators, m)
			}
		},
		write: func(w *writer, c *content) *document.Value {
			if len(c.GetRequestValidators()) == 0 {
				return nil
			}
			v := object()
			for _, m := range c.GetRequestValidators() {
				add(v, field(w.names[m.GetId()], validatorMembers.write(w, m)))
			}
			return v
		},
	},
	{
		name: ext + "gateway-responses",
		read: func(r *reader, v *document.Value, c *content) {
			for f := range r.fields(v) {
				m := &apigatewayv1.GatewayResponse{ResponseType: new(strings.ToUpper(f.Key)), DefaultResponse: new(false)}
				gatewayResponseMembers.read(r, f.Value, m)
				gatewayResponseMembers.own(r, f.Value, "the gateway response "+f.Key)
				r.out.at[m] = f.At
				c.GatewayResponses = append(c.GatewayResponses, m)
			}
		},
		write: func(w *writer, c *content) *document.Value {
			if len(c.GetGatewayResponses()) == 0 {
				return nil
			}
			v := object()
			for _, m := range c.GetGatewayResponses() {
				add(v, field(m.GetResponseType(), gatewayResponseMembers.write(w, m)))
			}
			return v
		},
	},
	{
		name: extPolicy,
		read: func(r *reader, v *document.Value, c *content) {
			policy := v.Text
			if v.Kind != document.Text {
				policy = string(JSON(r.literal(v, 0), ""))
			}
			c.RestApi.Policy = &policy
			r.out.at[c.RestApi] = v
		},
		write: func(w *writer, c *content) *document.Value { return w.policy(c.GetRestApi().GetPolicy()) },
	},
	textRow(ext+"security-policy", func(c *content) **string { return &c.RestApi.SecurityPolicy }),
	wordRow(ext+"endpoint-access-mode", func(c *content) **string { return &c.RestApi.EndpointAccessMode }, false, "", "BASIC", "STRICT"),
	wordRow(extKeySource, func(c *content) **string { return &c.RestApi.ApiKeySource }, false, "HEADER", "AUTHORIZER"),
	numberRow(ext+"minimum-compression-size", func(c *content) **int32 { return &c.RestApi.MinimumCompressionSize }, -1),
	listRow(ext+"binary-media-types",
		func(c *content) []string { return c.GetRestApi().GetBinaryMediaTypes() },
		func(c *content, list []string) { c.RestApi.BinaryMediaTypes = list }),
	{
		name: extEndpoint,
		read: readEndpoint,
		write: func(w *writer, c *content) *document.Value {
			if !w.old {
				// OpenAPI 3.0 puts the endpoint configuration under "servers".
				return nil
			}
			return writeEndpoint(w, c)
		},
	},
}

var endpointMembers = table[*apigatewayv1.RestApi]{
	boolRow("disableExecuteApiEndpoint", func(a *apigatewayv1.RestApi) **bool { return &a.DisableExecuteApiEndpoint }, true),
	listRow("vpcEndpointIds",
		func(a *apigatewayv1.RestApi) []string { return a.GetEndpointConfiguration().GetVpcEndpointIds() },
		func(a *apigatewayv1.RestApi, list []string) {
			a.EndpointConfiguration = &apigatewayv1.EndpointConfiguration{VpcEndpointIds: list}
		}),
}

func readEndpoint(r *reader, v *document.Value, c *content) {
	endpointMembers.read(r, v, c.RestApi)
	endpointMembers.own(r, v, extEndpoint)
}

func writeEndpoint(w *writer, c *content) *document.Value {
	if v := endpointMembers.write(w, c.GetRestApi()); len(v.Fields) > 0 {
		return v
	}
	return nil
}

// sorted returns the values of a map in the order of their keys.
func sorted[V any](m map[string]V) []V {
	out := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[key])
	}
	return out
}
