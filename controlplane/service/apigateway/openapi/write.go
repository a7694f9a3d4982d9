package openapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Export holds the options of an export and the information that it needs besides the API's content.
type Export struct {
	// If Swagger is true, the export is in Swagger 2.0 format instead of OpenAPI 3.0.
	Swagger bool
	Account string
	Region  string
	Stage   string
	// Integrations adds all API Gateway extensions except the extensions for authorizers.
	Integrations bool
	Authorizers  bool
	// Documentation is the documentation to include, or nil.
	Documentation *statev1.DocumentationVersion
	// ListDocumentation adds the documentation parts as an extension.
	ListDocumentation bool
}

// writer turns the content of an API into a definition.
type writer struct {
	Export
	old bool
	c   *content
	// schemas is the prefix of references to models.
	schemas string
	// names maps the IDs of authorizers and request validators to their names in the definition.
	names map[string]string
	// apiKey is the name of the security scheme for API keys.
	apiKey string
	// iam is the name of the security scheme for IAM signatures.
	iam string
	// used is the set of security schemes that methods refer to.
	used     map[string]bool
	resource *apigatewayv1.Resource
	verb     string

	documentation documentation
	// described is the number of bytes of documentation written so far.
	described int
}

// ErrLongDocumentation is returned if repeating shared documentation in each method would make the
// definition too large.
var ErrLongDocumentation = fmt.Errorf(
	"the documentation would take more than %d bytes, because a part that applies to many methods is repeated in each method",
	maxDescribed)

// Write returns the definition of an API. Its only error is ErrLongDocumentation.
func Write(c *content, e Export) (*document.Value, error) {
	w := &writer{
		Export:        e,
		old:           e.Swagger,
		c:             c,
		schemas:       components,
		names:         map[string]string{},
		used:          map[string]bool{},
		documentation: newDocumentation(e.Documentation.GetParts()),
	}
	if w.old {
		w.schemas = definitions
	}
	w.nameAll()
	a := c.GetRestApi()
	info := object()
	description := field("description", optional(a.GetDescription()))
	if w.old {
		add(info, description, field("version", text(Version(a))), field("title", text(a.GetName())))
	} else {
		add(info, field("title", text(a.GetName())), description, field("version", text(Version(a))))
	}
	host := a.GetId() + "." + partition.APIDomain(e.Region)
	root := object()
	if w.old {
		add(root,
			field("swagger", text("2.0")), field("info", info), field("host", text(host)), field("basePath", text("/"+e.Stage)),
			field("schemes", texts([]string{"https"})))
	} else {
		server := object(
			field("url", text("https://"+host+"/{basePath}")),
			field("variables", object(field("basePath", object(field("default", text(e.Stage)))))))
		if e.Integrations {
			add(server, field(extEndpoint, writeEndpoint(w, c)))
		}
		add(root, field("openapi", text("3.0.1")), field("info", info), field("servers", &document.Value{
			Kind:  document.List,
			Items: []*document.Value{server},
		}))
	}
	add(root, field("paths", w.paths()))
	w.describeAPI(root, info)
	schemes, models := w.securitySchemes(), w.models()
	if w.old {
		add(root, field("securityDefinitions", schemes), field("definitions", models))
	} else {
		add(root, field("components", object(field("schemas", models), field("securitySchemes", schemes))))
	}
	if e.Integrations {
		root.Fields = append(root.Fields, rootMembers.write(w, c).Fields...)
	}
	add(root, field(extDocumentation, w.documentationParts()))
	if w.described > maxDescribed {
		return nil, ErrLongDocumentation
	}
	return root, nil
}

// Version returns the version of an API. Like AWS, it uses the creation time if the API has no version.
func Version(a *apigatewayv1.RestApi) string {
	if a.GetVersion() != "" {
		return a.GetVersion()
	}
	return time.Unix(int64(a.GetCreatedDate()), 0).UTC().Format(time.RFC3339)
}

func optional(s string) *document.Value {
	if s == "" {
		return nil
	}
	return text(s)
}

// nameAll assigns unique names to the objects that a definition refers to by name. The API itself allows
// two request validators to share a name.
func (w *writer) nameAll() {
	taken := map[string]bool{}
	for _, m := range w.c.GetRequestValidators() {
		w.names[m.GetId()] = unused(taken, m.GetName())
	}
	taken = map[string]bool{}
	for _, m := range w.c.GetAuthorizers() {
		w.names[m.GetId()] = unused(taken, m.GetName())
	}
	w.apiKey, w.iam = unused(taken, "api_key"), unused(taken, "sigv4")
}

func unused(taken map[string]bool, name string) string {
	found := name
	for n := 2; taken[found]; n++ {
		found = name + "_" + strconv.Itoa(n)
	}
	taken[found] = true
	return found
}

func (w *writer) paths() *document.Value {
	paths := object()
	for _, r := range w.c.GetResources() {
		if len(r.GetResourceMethods()) == 0 {
			continue
		}
		w.resource = r
		item := object()
		for _, verb := range []string{"get", "put", "post", "delete", "options", "head", "patch", extAnyMethod} {
			if m := r.GetResourceMethods()[verbs[verb]]; m != nil {
				w.verb = verbs[verb]
				add(item, field(verb, w.operation(m)))
			}
		}
		w.describe(item, &location{Type: new("RESOURCE"), Path: r.Path})
		add(paths, field(r.GetPath(), item))
	}
	return paths
}

func (w *writer) operation(m *apigatewayv1.Method) *document.Value {
	op := object(field("operationId", optional(m.GetOperationName())))
	parameters := w.parameters(m)
	if w.old {
		consumes, produces := contentTypes(m)
		add(op, field("consumes", consumes), field("produces", produces))
		if models := m.GetRequestModels().GetEntries(); len(models) > 0 {
			name := commonModel(models)
			body := object(
				field("in", text("body")), field("name", text(name)), field("required", boolean(true)),
				field("schema", w.modelReference(name)))
			w.describe(body, w.inMethod("REQUEST_BODY", "", ""), "description")
			parameters.Items = append(parameters.Items, body)
		}
	}
	if len(parameters.Items) > 0 {
		add(op, field("parameters", parameters))
	}
	if models := m.GetRequestModels().GetEntries(); !w.old && len(models) > 0 {
		body := object(field("content", w.bodies(models)), field("required", boolean(true)))
		w.describe(body, w.inMethod("REQUEST_BODY", "", ""), "description")
		add(op, field("requestBody", body))
	}
	add(op, field("responses", w.responses(m, op.Get("produces"))), field("security", w.security(m)))
	w.describe(op, w.inMethod("METHOD", "", ""), "tags", "summary", "description", "externalDocs")
	if !w.Integrations {
		return op
	}
	if w.old && !expressible(m.GetRequestModels().GetEntries(), op.Get("consumes")) {
		add(op, field(extRequestModels, textMap(m.GetRequestModels().GetEntries())))
	}
	if m.RequestValidatorId != nil {
		add(op, field(extValidator, optional(w.names[m.GetRequestValidatorId()])))
	}
	if m.MethodIntegration != nil {
		add(op, field(extIntegration, integrationMembers.write(w, m.MethodIntegration)))
	}
	return op
}

// parameters returns the OpenAPI parameter list of a method. The list includes every variable in the
// method's path.
func (w *writer) parameters(m *apigatewayv1.Method) *document.Value {
	declared := maps.Clone(m.GetRequestParameters().GetEntries())
	for _, name := range variables(w.resource.GetPath()) {
		if declared == nil {
			declared = map[string]bool{}
		}
		declared["method.request.path."+name] = true
	}
	list := &document.Value{Kind: document.List}
	for _, key := range hashed(declared) {
		place, name, _ := strings.Cut(strings.TrimPrefix(key, "method.request."), ".")
		in := map[string]string{"querystring": "query", "header": "header", "path": "path"}[place]
		required := declared[key] || place == "path"
		p := object(field("name", text(name)), field("in", text(in)))
		switch {
		case w.old:
			add(p, field("required", boolean(required)), field("type", text("string")))
		case required:
			add(p, field("required", boolean(true)), field("schema", object(field("type", text("string")))))
		default:
			add(p, field("schema", object(field("type", text("string")))))
		}
		w.describe(p, w.inMethod(parameterPlaces[place], "", name), "description")
		list.Items = append(list.Items, p)
	}
	return list
}

// hashed returns the keys of a map in the iteration order of Java's HashMap. API Gateway exports parameters
// in that order, and the order matters when exports are compared.
func hashed(m map[string]bool) []string {
	buckets := 16
	for len(m)*4 > buckets*3 {
		buckets *= 2
	}
	bucket := func(key string) uint32 {
		var h uint32
		for i := range len(key) {
			h = 31*h + uint32(key[i])
		}
		return (h ^ h>>16) & uint32(buckets-1)
	}
	keys := slices.Sorted(maps.Keys(m))
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(bucket(a), bucket(b)) })
	return keys
}

// contentTypes returns the Swagger 2.0 "consumes" and "produces" lists of a method.
func contentTypes(m *apigatewayv1.Method) (consumes, produces *document.Value) {
	read, written := map[string]bool{}, map[string]bool{}
	for t := range m.GetRequestModels().GetEntries() {
		read[t] = true
	}
	for t := range m.GetMethodIntegration().GetRequestTemplates().GetEntries() {
		read[t] = true
	}
	for _, response := range m.GetMethodResponses() {
		for t := range response.GetResponseModels().GetEntries() {
			written[t] = true
		}
	}
	for _, response := range m.GetMethodIntegration().GetIntegrationResponses() {
		for t := range response.GetResponseTemplates().GetEntries() {
			written[t] = true
		}
	}
	list := func(types map[string]bool) *document.Value {
		if len(types) == 0 {
			return nil
		}
		return texts(slices.Sorted(maps.Keys(types)))
	}
	return list(read), list(written)
}

// commonModel chooses the single model that Swagger 2.0 allows for a body. It prefers the model for
// application/json.
func commonModel(models map[string]string) string {
	if name := models["application/json"]; name != "" {
		return name
	}
	return sorted(models)[0]
}

// expressible reports whether Swagger 2.0 can express the models exactly, which requires one model for all
// content types.
func expressible(models map[string]string, types *document.Value) bool {
	if len(models) == 0 {
		return true
	}
	if types == nil || len(types.Items) != len(models) {
		return false
	}
	for _, name := range models {
		if name != commonModel(models) {
			return false
		}
	}
	return true
}

func (w *writer) modelReference(name string) *document.Value {
	return object(field("$ref", text(w.schemas+name)))
}

// bodies returns the OpenAPI 3 "content" object of a body, which maps each content type to its schema.
func (w *writer) bodies(models map[string]string) *document.Value {
	v := object()
	for _, t := range slices.Sorted(maps.Keys(models)) {
		add(v, field(t, object(field("schema", w.modelReference(models[t])))))
	}
	return v
}

func (w *writer) responses(m *apigatewayv1.Method, produces *document.Value) *document.Value {
	v := object()
	for _, response := range sorted(m.GetMethodResponses()) {
		models := response.GetResponseModels().GetEntries()
		r := object(field("description", text(response.GetStatusCode()+" response")))
		if w.old && len(models) > 0 {
			add(r, field("schema", w.modelReference(commonModel(models))))
		}
		headers := object()
		for _, key := range slices.Sorted(maps.Keys(response.GetResponseParameters().GetEntries())) {
			kind := object(field("type", text("string")))
			if !w.old {
				kind = object(field("schema", kind))
			}
			name := strings.TrimPrefix(key, "method.response.header.")
			w.describe(kind, w.inMethod("RESPONSE_HEADER", response.GetStatusCode(), name), "description")
			add(headers, field(name, kind))
		}
		if len(headers.Fields) > 0 {
			add(r, field("headers", headers))
		}
		if !w.old {
			add(r, field("content", w.bodies(models)))
		} else if w.Integrations && !expressible(models, produces) {
			add(r, field(extResponseModels, textMap(models)))
		}
		w.describe(r, w.inMethod("RESPONSE", response.GetStatusCode(), ""), "description")
		add(v, field(response.GetStatusCode(), r))
	}
	return v
}

// security returns the security schemes of a method. A caller must satisfy all of them.
func (w *writer) security(m *apigatewayv1.Method) *document.Value {
	list := &document.Value{Kind: document.List}
	use := func(name string, scopes []string) {
		w.used[name] = true
		list.Items = append(list.Items, object(field(name, texts(scopes))))
	}
	if m.GetAuthorizationType() == "AWS_IAM" {
		use(w.iam, nil)
	}
	if name := w.names[m.GetAuthorizerId()]; name != "" {
		use(name, m.GetAuthorizationScopes().GetValues())
	}
	if m.GetApiKeyRequired() {
		use(w.apiKey, nil)
	}
	if len(list.Items) == 0 {
		return nil
	}
	return list
}

func (w *writer) securitySchemes() *document.Value {
	v := object()
	scheme := func(name, header string, more ...document.Field) {
		s := object(field("type", text("apiKey")), field("name", text(header)), field("in", text("header")))
		add(s, more...)
		add(v, field(name, s))
	}
	if w.used[w.apiKey] {
		scheme(w.apiKey, apiKeyHeader)
	}
	if w.used[w.iam] {
		scheme(w.iam, "Authorization", field(extAuthType, text("awsSigv4")))
	}
	for _, m := range w.c.GetAuthorizers() {
		header, ok := strings.CutPrefix(m.GetIdentitySource(), headerSource)
		if !ok || strings.Contains(header, ",") {
			header = "Unused"
		}
		name := w.names[m.GetId()]
		if w.Authorizers {
			authType := cmp.Or(m.GetAuthType(), DefaultAuthType(m))
			scheme(name, header, field(extAuthType, text(authType)), field(extAuthorizer, authorizerMembers.write(w, m)))
		} else {
			scheme(name, header)
		}
		w.describe(v.Get(name), &location{Type: new("AUTHORIZER"), Name: m.Name}, "description")
	}
	if len(v.Fields) == 0 {
		return nil
	}
	return v
}

func (w *writer) models() *document.Value {
	v := object()
	for _, m := range w.c.GetModels() {
		schema := w.writeSchema(m.GetSchema())
		w.describe(schema, &location{Type: new("MODEL"), Name: m.Name}, "title", "description")
		add(v, field(m.GetName(), schema))
	}
	if len(v.Fields) == 0 {
		return nil
	}
	return v
}

// policy returns the resource policy for export. ARNs of the API's own methods are abbreviated to omit the
// API, so that the definition can be imported into another API.
func (w *writer) policy(policy string) *document.Value {
	if policy == "" {
		return nil
	}
	v, err := document.Parse([]byte(policy), 2*MaxBytes)
	if err != nil {
		return text(policy)
	}
	own := partition.ARN("execute-api", w.Region, w.Account, w.c.GetRestApi().GetId()) + "/"
	for _, statement := range listed(v.Get("Statement")) {
		for _, key := range []string{"Resource", "NotResource"} {
			for _, resource := range listed(statement.Get(key)) {
				if rest, ok := strings.CutPrefix(resource.Text, own); ok {
					resource.Text = "execute-api:/" + rest
				}
			}
		}
	}
	return v
}

// listed returns the items of v if v is a list, and otherwise a slice that contains only v.
func listed(v *document.Value) []*document.Value {
	switch {
	case v == nil:
		return nil
	case v.Kind == document.List:
		return v.Items
	}
	return []*document.Value{v}
}
