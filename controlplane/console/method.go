package console

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// methodPage is the data for the page of one method. Its sections are those of AWS's console.
type methodPage struct {
	API     ref
	Stack   *ref
	Request methodPart
	// Integration has no Tables if the method has no integration. Its Edit form then creates one.
	Integration    methodPart
	HasIntegration bool
	Backend        ref

	IntegrationResponses, MethodResponses     []methodPart
	AddIntegrationResponse, AddMethodResponse form
	Delete                                    form
}

// methodPart is a method's request, its integration or one of their responses.
type methodPart struct {
	// Status is the status code of a response.
	Status string
	// Settings holds the values that the page lists.
	Settings     []field
	Tables       []entryTable
	Edit, Delete form
}

var (
	requiredOrNot = choice("", "Required", option{Value: "false", Label: "No"}, option{Value: "true", Label: "Yes"})
	contentType   = field{Label: "Content type", Value: "application/json"}
	modelName     = field{Label: "Model", Hint: "The name of one of the API’s models", Required: true}
	templateBody  = field{Label: "Template", Kind: "area"}

	contentHandling = choice("/contentHandling", "Content handling",
		option{Label: "Passthrough"},
		option{Value: "CONVERT_TO_BINARY", Label: "Convert to binary"},
		option{Value: "CONVERT_TO_TEXT", Label: "Convert to text"})

	requestParameters = entryKind{
		Title: "Request parameters", Noun: "parameter", path: "/requestParameters", addOp: "add",
		Key:   field{Label: "Parameter", Hint: "Such as method.request.querystring.page or method.request.header.X-Tenant"},
		Value: requiredOrNot,
	}
	requestModels = entryKind{
		Title: "Request body", Noun: "request model", path: "/requestModels", addOp: "add",
		Key: contentType, Value: modelName,
	}
	requestMappings = entryKind{
		Title: "Parameter mappings", Noun: "mapping", path: "/requestParameters", addOp: "add",
		Key:   field{Label: "Name", Hint: "Such as integration.request.header.X-Page"},
		Value: field{Label: "Mapped from", Hint: "Such as method.request.querystring.page, context.requestId or 'text'", Required: true},
	}
	requestTemplates = entryKind{
		Title: "Mapping templates", Noun: "template", path: "/requestTemplates", addOp: "add",
		Key: contentType, Value: templateBody,
	}
	responseMappings = entryKind{
		Title: "Header mappings", Noun: "header mapping", path: "/responseParameters", addOp: "add",
		Key:   field{Label: "Name", Hint: "A header of the method response, such as method.response.header.Location"},
		Value: field{Label: "Mapped from", Hint: "Such as integration.response.header.Location or 'text'", Required: true},
	}
	responseTemplates = entryKind{
		Title: "Mapping templates", Noun: "response template", path: "/responseTemplates", addOp: "add",
		Key: contentType, Value: templateBody,
	}
	responseHeaders = entryKind{
		Title: "Response headers", Noun: "header", path: "/responseParameters", addOp: "add",
		Key:   field{Label: "Header", Hint: "Such as method.response.header.Location"},
		Value: requiredOrNot,
	}
	responseModels = entryKind{
		Title: "Response body", Noun: "response model", path: "/responseModels", addOp: "add",
		Key: contentType, Value: modelName,
	}
)

// method shows one method.
func (v *visit) method() error {
	id := v.r.PathValue("api")
	verb := v.r.PathValue("verb")
	api, err := v.gateway.GetRestApi(v.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: id})
	if err = v.without(err); err != nil {
		return err
	}
	resource, err := v.gateway.GetResource(v.ctx, &apigatewayv1.GetResourceRequest{
		RestApiId:  id,
		ResourceId: v.r.PathValue("resource"),
		Embed:      []string{"methods"},
	})
	if err != nil {
		return err
	}
	m := resource.GetResourceMethods()[verb]
	if m == nil {
		return apierr.NotFound("The resource %s has no method %.20s", resource.GetPath(), verb)
	}
	self := methodRef(id, resource.GetId(), verb, resource.GetPath())
	edit := func(object string, key ...field) editor {
		method := []field{hidden("rest_api_id", id), hidden("resource_id", resource.GetId()), hidden("http_method", verb)}
		name := "the " + strings.ReplaceAll(object, "-", " ")
		for _, status := range key {
			name += " " + status.Value
		}
		if object != "method" {
			name += " of"
		}
		return editor{as: v.User, object: object, name: name + " " + self.ID, key: append(method, key...), next: self.URL}
	}
	in := m.GetMethodIntegration()
	page := methodPage{
		API:            apiRef(id, api.GetName()),
		Stack:          v.stackOf(id),
		HasIntegration: in != nil,
		Backend:        backendRef(in, v.User),
		Delete:         edit("method").form("delete", "Delete method"),
	}
	page.Delete.Next = page.API.URL + "#resources"
	if page.Request, err = v.methodRequest(edit("method"), id, m); err != nil {
		return err
	}
	page.Integration = v.integrationRequest(edit("integration"), in)
	for _, status := range slices.Sorted(maps.Keys(in.GetIntegrationResponses())) {
		e := edit("integration-response", hidden("status_code", status))
		page.IntegrationResponses = append(page.IntegrationResponses, integrationResponse(e, in.GetIntegrationResponses()[status]))
	}
	for _, status := range slices.Sorted(maps.Keys(m.GetMethodResponses())) {
		e := edit("method-response", hidden("status_code", status))
		page.MethodResponses = append(page.MethodResponses, methodResponse(e, m.GetMethodResponses()[status]))
	}
	page.AddMethodResponse = edit("method-response").form("put", "Create method response",
		field{Name: "status_code", Label: "HTTP status code", Required: true})
	// PutIntegrationResponse would overwrite an existing response, so offer only the unused status codes.
	var unused []string
	for _, r := range page.MethodResponses {
		if in.GetIntegrationResponses()[r.Status] == nil {
			unused = append(unused, r.Status)
		}
	}
	if len(unused) > 0 {
		page.AddIntegrationResponse = edit("integration-response").form("put", "Create integration response",
			choice("status_code", "Method response status code", options(unused...)...),
			selectionPattern("selection_pattern"))
	}
	return v.show("method", frame{
		Title:   self.ID,
		Crumbs:  apiCrumbs(page.API),
		Actions: []ref{{Label: "Deploy API", URL: page.API.URL + "#deploy"}},
		Live:    "rest-api resource authorizer request-validator",
		Data:    page,
	})
}

// authorizationTypes returns the ways in which a method can authorize its callers.
func authorizationTypes() []option {
	return []option{
		{Value: "NONE", Label: "None"},
		{Value: "AWS_IAM", Label: "AWS IAM"},
		{Value: "CUSTOM", Label: "Lambda authorizer"},
		{Value: "COGNITO_USER_POOLS", Label: "Cognito authorizer"},
		{Value: "JWT", Label: "JWT authorizer"},
	}
}

// authorizerOptions returns the authorizers of an API, by name.
func (v *visit) authorizerOptions(api string) ([]option, error) {
	answer, err := v.gateway.GetAuthorizers(v.ctx, &apigatewayv1.GetAuthorizersRequest{RestApiId: api, Limit: mostListed})
	var all []option
	for _, a := range answer.GetItem() {
		all = append(all, option{Value: a.GetId(), Label: a.GetName()})
	}
	return all, v.without(err)
}

func (v *visit) methodRequest(e editor, api string, m *apigatewayv1.Method) (methodPart, error) {
	authorizers, err := v.authorizerOptions(api)
	if err != nil {
		return methodPart{}, err
	}
	answer, err := v.gateway.GetRequestValidators(v.ctx, &apigatewayv1.GetRequestValidatorsRequest{RestApiId: api, Limit: mostListed})
	if err = v.without(err); err != nil {
		return methodPart{}, err
	}
	validators := []option{{Label: "None"}}
	for _, validator := range answer.GetItem() {
		validators = append(validators, option{Value: validator.GetId(), Label: validator.GetName()})
	}
	settings := []field{
		choice("/authorizationType", "Authorization", authorizationTypes()...).showing(m.GetAuthorizationType()),
		choice("/authorizerId", "Authorizer", append([]option{{Label: "None"}}, authorizers...)...).showing(m.GetAuthorizerId()),
		{
			Name:  "/authorizationScopes",
			Label: "Authorization scopes",
			Value: strings.Join(m.GetAuthorizationScopes().GetValues(), ","),
			Hint:  "For a Cognito authorizer. Separate the scopes with commas.",
		},
		choice("/apiKeyRequired", "API key required", requiredOrNot.Options...).showing(strconv.FormatBool(m.GetApiKeyRequired())),
		choice("/requestValidatorId", "Request validator", validators...).showing(m.GetRequestValidatorId()),
		{Name: "/operationName", Label: "Operation name", Value: m.GetOperationName()},
	}
	return methodPart{
		Settings: settings,
		Edit:     e.replace("Save method request", settings...),
		Tables: []entryTable{
			e.table(requestParameters, boolTexts(m.GetRequestParameters())),
			e.table(requestModels, m.GetRequestModels().GetEntries()),
		},
	}, nil
}

func (v *visit) integrationRequest(e editor, in *apigatewayv1.Integration) methodPart {
	kind := choice("/type", "Integration type")
	for _, t := range []string{"AWS_PROXY", "HTTP_PROXY", "HTTP", "AWS", "MOCK"} {
		kind.Options = append(kind.Options, option{Value: t, Label: integrationName(t)})
	}
	backend := field{
		Name:    "/uri",
		Label:   "Lambda function or endpoint URL",
		Value:   shortBackend(in.GetUri(), v.User),
		Options: v.functionSuggestions(),
		Hint:    "A function’s name or ARN, a URL, or the URI of an AWS service. A mock needs none.",
	}
	verb := choice("/httpMethod", "HTTP method", options("POST", "GET", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS", "ANY")...)
	verb.Hint = "Lambda functions require POST."
	role := field{Name: "/credentials", Label: "Execution role", Value: in.GetCredentials()}
	if in == nil {
		// PutIntegration uses other field names than all other calls about a method.
		e.key = slices.Clone(e.key)
		e.key[len(e.key)-1].Name = "resource_method"
		kind.Name = "type"
		backend.Name = "uri"
		verb.Name = "http_method"
		role.Name = "credentials"
		return methodPart{Edit: e.form("put", "Create integration", kind, backend, verb, role, hidden(functionField, backend.Name))}
	}
	kind = kind.showing(in.GetType())
	verb = verb.showing(in.GetHttpMethod())
	settings := []field{
		choice("/responseTransferMode", "Response transfer mode",
			option{Value: "BUFFERED", Label: "Buffered"},
			option{Value: "STREAM", Label: "Stream"},
		).showing(cmp.Or(in.GetResponseTransferMode(), "BUFFERED")),
		verb,
		{Name: "/timeoutInMillis", Label: "Timeout in milliseconds", Value: strconv.Itoa(int(in.GetTimeoutInMillis())), Required: true},
		choice("/passthroughBehavior", "Request body passthrough",
			option{Value: "WHEN_NO_MATCH", Label: "When no template matches the content type"},
			option{Value: "WHEN_NO_TEMPLATES", Label: "When there are no templates"},
			option{Value: "NEVER", Label: "Never"},
		).showing(in.GetPassthroughBehavior()),
		contentHandling.showing(in.GetContentHandling()),
		role,
	}
	if strings.HasPrefix(in.GetType(), "HTTP") {
		connection := choice("/connectionType", "Connection",
			option{Value: "INTERNET", Label: "Internet"},
			option{Value: "VPC_LINK", Label: "VPC link"})
		settings = append(settings,
			field{Name: "/connectionId", Label: "VPC link ID", Value: in.GetConnectionId()},
			connection.showing(cmp.Or(in.GetConnectionType(), "INTERNET")))
	}
	edit := e.replace("Save integration", slices.Concat([]field{backend}, settings)...)
	edit.Fields = append(edit.Fields,
		hidden(functionField, "patch_operations.0.value"),
		hidden(transferModeField, "patch_operations.1.value"))
	return methodPart{
		Settings: slices.Concat([]field{kind}, settings),
		Edit:     edit,
		Delete:   e.form("delete", "Delete integration"),
		Tables: []entryTable{
			e.table(requestMappings, in.GetRequestParameters().GetEntries()),
			e.table(requestTemplates, templateTexts(in.GetRequestTemplates())),
		},
	}
}

func selectionPattern(name string) field {
	return field{
		Name:  name,
		Label: "Selection pattern",
		Hint:  "A regular expression for the backend’s status code or the function’s error message. Leave it empty for the default response.",
	}
}

func integrationResponse(e editor, r *apigatewayv1.IntegrationResponse) methodPart {
	settings := []field{
		selectionPattern("/selectionPattern").showing(r.GetSelectionPattern()),
		contentHandling.showing(r.GetContentHandling()),
	}
	return methodPart{
		Status:   r.GetStatusCode(),
		Settings: settings,
		Edit:     e.replace("Save integration response", settings...),
		Delete:   e.form("delete", "Delete"),
		Tables: []entryTable{
			e.table(responseMappings, r.GetResponseParameters().GetEntries()),
			e.table(responseTemplates, templateTexts(r.GetResponseTemplates())),
		},
	}
}

func methodResponse(e editor, r *apigatewayv1.MethodResponse) methodPart {
	return methodPart{
		Status: r.GetStatusCode(),
		Delete: e.form("delete", "Delete"),
		Tables: []entryTable{
			e.table(responseHeaders, boolTexts(r.GetResponseParameters())),
			e.table(responseModels, r.GetResponseModels().GetEntries()),
		},
	}
}

func boolTexts(m *awsv1.BoolMap) map[string]string {
	texts := map[string]string{}
	for key, value := range m.GetEntries() {
		texts[key] = strconv.FormatBool(value)
	}
	return texts
}

func templateTexts(m *awsv1.NullableStringMap) map[string]string {
	texts := map[string]string{}
	for key, value := range m.GetEntries() {
		texts[key] = value.GetValue()
	}
	return texts
}
