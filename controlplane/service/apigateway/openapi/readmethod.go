package openapi

import (
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

func (r *reader) method(resource *apigatewayv1.Resource, common, op *document.Value) *apigatewayv1.Method {
	m := &apigatewayv1.Method{HttpMethod: new(r.verb), AuthorizationType: new("NONE"), ApiKeyRequired: new(false)}
	if r.options.OnlyAccess {
		r.authorize(m, op)
		return m
	}
	r.expect(op, expectedOperation, r.place)
	r.noticed(op, "METHOD", "", "", "tags", "summary", "description", "externalDocs")
	if name := r.text(op.Get("operationId")); name != "" {
		m.OperationName = &name
	}
	if validator := r.text(op.Get(extValidator)); validator != "" {
		m.RequestValidatorId = &validator
	} else if r.validator != "" {
		m.RequestValidatorId = new(r.validator)
	}
	r.readParameters(m, common, op)
	if !r.d.old {
		body := r.part(op.Get("requestBody"))
		r.expect(body, expectedBody, r.place+".requestBody")
		r.noticed(body, "REQUEST_BODY", "", "", "description")
		for f := range r.fields(body.Get("content")) {
			r.expect(f.Value, expectedMedia, r.place+".requestBody.content."+f.Key)
			r.requestModel(m, f.Key, f.Value.Get("schema"))
		}
	}
	r.readMethodResponses(m, op)
	r.authorize(m, op)
	if v := r.part(op.Get(extIntegration)); v != nil {
		m.MethodIntegration = r.integration(resource, v)
	}
	return m
}

// requestPlaces maps OpenAPI's parameter locations to the locations in a method request.
var requestPlaces = map[string]string{"query": "querystring", "header": "header", "path": "path"}

// readParameters reads the parameters of a method. The operation's parameters override the parameters of
// its path.
func (r *reader) readParameters(m *apigatewayv1.Method, common, op *document.Value) {
	parameters := make(map[string]bool)
	var body *document.Value
	for _, list := range []*document.Value{common, op.Get("parameters")} {
		for p := range r.items(list) {
			name, required := r.text(p.Get("name")), false
			r.expect(p, expectedParameter, r.place+".parameters.["+name+"]")
			if v := p.Get("required"); !v.IsNull() {
				var ok bool
				if required, ok = r.boolean(v); !ok {
					r.wrong(v, "required is %q: it must be true or false", v.Text)
				}
			}
			in := r.text(p.Get("in"))
			switch {
			case in == "body":
				body = p.Get("schema")
				r.noticed(p, "REQUEST_BODY", "", "", "description")
			case name == "":
				r.wrong(p, "the parameter needs a name")
			case requestPlaces[in] != "":
				parameters["method.request."+requestPlaces[in]+"."+name] = required || in == "path"
				r.noticed(p, parameterPlaces[requestPlaces[in]], "", name, "description")
			case required:
				r.note("the required parameter %s is in %q, where API Gateway does not look: ignored (line %d)", name, in, p.Line)
			}
		}
	}
	for _, name := range variables(r.path) {
		parameters["method.request.path."+name] = true
	}
	if len(parameters) > 0 {
		m.RequestParameters = &awsv1.BoolMap{Entries: parameters}
	}
	if own := op.Get(extRequestModels); r.d.old && own != nil {
		for contentType, model := range r.entries(extRequestModels, own) {
			r.requestModel(m, contentType, reference(model))
		}
	} else if body != nil {
		for _, contentType := range r.mediaTypes(op, "consumes") {
			r.requestModel(m, contentType, body)
		}
	}
}

// variables returns the names of a path's variables, excluding a greedy variable.
func variables(path string) []string {
	var names []string
	for part := range strings.SplitSeq(path, "/") {
		if strings.HasPrefix(part, "{") && strings.HasSuffix(part, "}") && !strings.HasSuffix(part, "+}") {
			names = append(names, part[1:len(part)-1])
		}
	}
	return names
}

// reference returns a schema that refers to a model.
func reference(model string) *document.Value {
	return object(field("$ref", text("#/definitions/"+model)))
}

func (r *reader) requestModel(m *apigatewayv1.Method, contentType string, schema *document.Value) {
	if name, undefined := r.undefinedModel(schema); undefined && !r.d.old {
		r.wrong(schema, "Invalid model identifier specified: %s", name)
		return
	}
	name := r.model(schema, "in request schema for")
	if name == "" {
		return
	}
	if m.RequestModels == nil {
		m.RequestModels = &awsv1.StringMap{Entries: make(map[string]string)}
	}
	m.RequestModels.Entries[contentType] = name
}

// mediaTypes returns the content types of a Swagger 2.0 operation.
func (r *reader) mediaTypes(op *document.Value, key string) []string {
	list := op.Get(key)
	if list == nil {
		list = r.d.get(r.d.root, key)
	}
	var types []string
	for t := range r.items(list) {
		if s := r.text(t); s != "" {
			types = append(types, s)
		}
	}
	if len(types) == 0 {
		return []string{"application/json"}
	}
	return types
}

func (r *reader) readMethodResponses(m *apigatewayv1.Method, op *document.Value) {
	for f := range r.fields(op.Get("responses")) {
		switch {
		case f.Key == anyResponse || strings.HasPrefix(f.Key, "x-"):
			continue
		case !isStatus(f.Key):
			r.wrong(f.At, "the response %q must be a status code from 100 to 599", f.Key)
			continue
		}
		v := r.part(f.Value)
		r.expect(v, expectedResponse, r.place+".responses."+f.Key)
		out := &apigatewayv1.MethodResponse{StatusCode: new(f.Key)}
		r.noticed(v, "RESPONSE", f.Key, "", "description")
		for header := range r.fields(v.Get("headers")) {
			r.noticed(r.d.resolve(header.Value), "RESPONSE_HEADER", f.Key, header.Key, "description")
			if out.ResponseParameters == nil {
				out.ResponseParameters = &awsv1.BoolMap{Entries: make(map[string]bool)}
			}
			out.ResponseParameters.Entries["method.response.header."+header.Key] = false
		}
		r.readResponseModels(out, op, v)
		if m.MethodResponses == nil {
			m.MethodResponses = make(map[string]*apigatewayv1.MethodResponse)
		}
		m.MethodResponses[f.Key] = out
	}
}

func (r *reader) readResponseModels(out *apigatewayv1.MethodResponse, op, v *document.Value) {
	put := func(contentType string, schema *document.Value) {
		warned := len(r.out.Warnings)
		name := r.model(schema, "in "+out.GetStatusCode()+" response to method")
		if !r.d.old && len(r.out.Warnings) > warned && schema.Get("$ref") != nil {
			// AWS reports a broken reference in an OpenAPI 3 response twice, and then names the method.
			r.warn("%s", r.out.Warnings[warned])
			r.warn("Invalid format for model %s for method %s", contentType, r.verb)
		}
		if name == "" {
			return
		}
		if out.ResponseModels == nil {
			out.ResponseModels = &awsv1.StringMap{Entries: make(map[string]string)}
		}
		out.ResponseModels.Entries[contentType] = name
	}
	own, schema := v.Get(extResponseModels), v.Get("schema")
	switch {
	case !r.d.old:
		for f := range r.fields(v.Get("content")) {
			r.expect(f.Value, expectedMedia, r.place+".responses."+out.GetStatusCode()+".content."+f.Key)
			put(f.Key, f.Value.Get("schema"))
		}
	case own != nil:
		for contentType, model := range r.entries(extResponseModels, own) {
			put(contentType, reference(model))
		}
	case schema != nil:
		for _, contentType := range r.mediaTypes(op, "produces") {
			put(contentType, schema)
		}
	}
}

func (r *reader) integration(resource *apigatewayv1.Resource, v *document.Value) *apigatewayv1.Integration {
	in := &apigatewayv1.Integration{}
	integrationMembers.read(r, v, in)
	integrationMembers.own(r, v, "the integration of "+r.verb+" "+r.path)
	r.out.at[in] = v
	if in.Type == nil && v.Get("type").IsNull() {
		r.wrong(v, "the integration of %s %s needs a type: http, http_proxy, aws, aws_proxy or mock", r.verb, r.path)
	}
	if in.GetType() == "MOCK" {
		in.Uri = nil
	}
	if strings.HasPrefix(in.GetType(), "HTTP") {
		in.ConnectionType = or(in.ConnectionType, "INTERNET")
	}
	in.PassthroughBehavior = or(in.PassthroughBehavior, defaultPassthrough)
	in.CacheNamespace = or(in.CacheNamespace, resource.GetId())
	if in.TimeoutInMillis == nil {
		in.TimeoutInMillis = new(int32(defaultTimeout))
	}
	if in.CacheKeyParameters == nil {
		in.CacheKeyParameters = &awsv1.StringList{}
	}
	return in
}
