package auth

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/dataplane/policy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// definition returns the parsed OpenAPI definition in a request. It returns nil if the request has no
// definition, or if the definition cannot be parsed and the service will reject it.
func (w lookup) definition(req proto.Message) *openapi.API {
	var text []byte
	switch r := req.(type) {
	case *apigatewayv1.ImportRestApiRequest:
		text = r.GetBody()
	case *apigatewayv1.PutRestApiRequest:
		text = r.GetBody()
	default:
		return nil
	}
	d, err := openapi.Parse(text, w.Account, w.Region)
	if err != nil {
		return nil
	}
	// Return the API even if the definition has errors, because the service reads it with other options and
	// may still accept it.
	return d.API(openapi.Options{NoDocumentation: true})
}

// describeImport sets the apigateway:Request/… condition keys for an OpenAPI import, as if the API had been
// built with individual calls such as CreateRestApi and PutMethod. The keys for methods and authorizers
// hold the values of all methods and authorizers in the definition.
func (w lookup) describeImport(r *policy.Request, req proto.Message) {
	if w.imports == nil {
		return
	}
	said := w.imports.Content
	a := said.GetRestApi()
	put, again := req.(*apigatewayv1.PutRestApiRequest)
	// Set this condition key unless the import leaves the setting unchanged. That is the case if the import
	// merges into an existing API and the definition omits the field.
	if merges := again && put.GetMode() != "overwrite"; a.DisableExecuteApiEndpoint != nil || !merges {
		r.SetContext("apigateway:Request/DisableExecuteApiEndpoint", strconv.FormatBool(a.GetDisableExecuteApiEndpoint()))
	}
	if a.Name != nil {
		r.SetContext("apigateway:Request/ApiName", a.GetName())
	}
	if m, ok := req.(*apigatewayv1.ImportRestApiRequest); ok {
		r.SetContext("apigateway:Request/EndpointType", cmp.Or(m.GetEndpointConfigurationTypes(), "EDGE"))
	}
	values := map[string]map[string]bool{}
	add := func(key, value string) {
		if values[key] == nil {
			values[key] = map[string]bool{}
		}
		values[key][value] = true
	}
	for _, resource := range said.GetResources() {
		for _, m := range resource.GetResourceMethods() {
			add("RouteAuthorizationType", m.GetAuthorizationType())
			add("ApiKeyRequired", strconv.FormatBool(m.GetApiKeyRequired()))
		}
	}
	for _, m := range said.GetAuthorizers() {
		add("AuthorizerType", m.GetType())
		if m.AuthorizerUri != nil {
			add("AuthorizerUri", m.GetAuthorizerUri())
		}
	}
	for key, all := range values {
		r.SetContext("apigateway:Request/"+key, slices.Sorted(maps.Keys(all))...)
	}
}
