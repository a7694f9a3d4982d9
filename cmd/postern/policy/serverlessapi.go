package policy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// serverlessReader converts the HTTP events of a serverless.yml to methods.
type serverlessReader struct {
	root    *document.Value
	content *statev1.Deployment
	// preflights holds the methods that the setting cors adds.
	preflights []*apigatewayv1.Resource
	// variable is the first variable in a setting that decides access.
	variable string
	// isIncomplete is true if a variable stands for a whole section, function or event.
	isIncomplete bool
}

func describeServerless(root *document.Value) description {
	r := &serverlessReader{root: root, content: &statev1.Deployment{}}
	provider := cmp.Or(root.Get("provider"), root)
	hasVariableType := serverlessVariable().MatchString(r.text(provider.Get("endpointType")))
	gateway := provider.Get("apiGateway")
	r.content.RestApi = &apigatewayv1.RestApi{
		DisableExecuteApiEndpoint: new(r.isTrue(gateway.Get("disableDefaultEndpoint"))),
		ApiKeySource:              new(strings.ToUpper(r.text(gateway.Get("apiKeySourceType")))),
	}
	// The plugin for Step Functions adds its events to the same API.
	for _, function := range slices.Concat(r.entries(root.Get("functions")), r.entries(root.Get("stepFunctions").Get("stateMachines"))) {
		for _, event := range r.entries(r.section(function.Value).Get("events")) {
			if event.Key == "http" {
				r.readEvent(resolved(root, event.Value))
			}
		}
	}
	// The comparison takes the last method of a name, which must be an event's own.
	r.content.Resources = slices.Concat(r.preflights, r.content.Resources)
	d := description{
		format:       "serverless.yml",
		endpointType: serverlessEndpointType(root),
		isTypeHidden: hasVariableType,
		content:      r.content,
		hasMethods:   root.Get("functions") != nil || root.Get("service") != nil,
		lacksMethods: r.isIncomplete,
	}
	if overrides := r.overrides(); overrides != "" {
		d.addUnread(overrides, "The API's entries under resources differ, and are not compared; %s.", fromExport)
	}
	if id := gateway.Get("restApiId"); id != nil {
		d.addUnread(id.Canonical(), "The files have different values of restApiId, so they describe different APIs.")
	}
	if r.variable != "" {
		d.addUnread(withoutPolicy(root), "The variable %s may change who can call the API; %s.", r.variable, fromServerless)
	}
	return d
}

// resources returns the file's CloudFormation resources, and its extensions of the generated resources.
func (r *serverlessReader) resources() (all []document.Field) {
	for _, part := range r.entries(r.root.Get("resources")) {
		if part.Key == "Resources" || part.Key == "extensions" {
			all = append(all, r.entries(part.Value)...)
		}
	}
	return all
}

// overrides returns the canonical text of the resources with which a file adds to its API, or replaces a part of it.
func (r *serverlessReader) overrides() string {
	var all []string
	for _, f := range r.resources() {
		kind, isOfGateway := strings.CutPrefix(textOf(f.Value.Get("Type")), "AWS::ApiGateway::")
		if isOfGateway && kind != "GatewayResponse" || kind == "" && strings.HasPrefix(f.Key, "ApiGateway") {
			all = append(all, f.Key+":"+r.text(&document.Value{Text: f.Value.Canonical()}))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// text returns the text of a scalar, and notes a variable in it.
func (r *serverlessReader) text(v *document.Value) string {
	text := textOf(resolved(r.root, v))
	for _, variable := range serverlessVariable().FindAllString(text, -1) {
		// The region and the account are the same for both files.
		if !strings.HasPrefix(variable, "${aws:") {
			r.variable = cmp.Or(r.variable, variable)
		}
	}
	return text
}

func (r *serverlessReader) isTrue(v *document.Value) bool {
	return strings.EqualFold(r.text(v), "true")
}

// section returns a value that should be a list or a map, and notes a variable in its place. The result is never nil.
func (r *serverlessReader) section(v *document.Value) *document.Value {
	if r.text(v) != "" {
		r.isIncomplete = true
	}
	return cmp.Or(resolved(r.root, v), &document.Value{})
}

// entries returns the entries of a map, or of all maps in a list, which is how a project splits a section among files.
func (r *serverlessReader) entries(v *document.Value) []document.Field {
	v = r.section(v)
	all := slices.Clone(v.Fields)
	for _, item := range v.Items {
		all = append(all, r.section(item).Fields...)
	}
	return all
}

// readEvent adds the methods of an event, which is a map, or a string such as "GET pets".
func (r *serverlessReader) readEvent(event *document.Value) {
	verb, path, _ := strings.Cut(r.text(event), " ")
	verb = strings.ToUpper(cmp.Or(verb, r.text(event.Get("method"))))
	path = "/" + strings.Trim(cmp.Or(path, r.text(event.Get("path"))), "/")
	method := &apigatewayv1.Method{ApiKeyRequired: new(r.isTrue(event.Get("private")))}
	r.authorize(method, resolved(r.root, event.Get("authorizer")))
	if cors := event.Get("cors"); !cors.IsNull() && cors.Text != "false" {
		preflight := &apigatewayv1.Resource{Path: &path, ResourceMethods: map[string]*apigatewayv1.Method{"OPTIONS": {}}}
		r.preflights = append(r.preflights, preflight)
	}
	methods := map[string]*apigatewayv1.Method{verb: method}
	r.content.Resources = append(r.content.Resources, &apigatewayv1.Resource{Path: &path, ResourceMethods: methods})
}

// authorize sets a method's authorization. An authorizer is a map, or a string with its name, its ARN or aws_iam.
func (r *serverlessReader) authorize(method *apigatewayv1.Method, authorizer *document.Value) {
	if authorizer.IsNull() {
		return
	}
	name := cmp.Or(r.text(authorizer), r.text(authorizer.Get("name")))
	if authorizer.CallsFunction() {
		name = authorizer.Canonical()
	}
	if strings.EqualFold(cmp.Or(r.text(authorizer.Get("type")), name), "aws_iam") {
		method.AuthorizationType = new("AWS_IAM")
		return
	}
	method.AuthorizationType = new("CUSTOM")
	settings := &document.Value{Kind: document.Map}
	for _, f := range authorizer.Fields {
		switch f.Key {
		case "name", "resultTtlInSeconds":
		case "scopes":
			method.AuthorizationType = new("COGNITO_USER_POOLS")
			method.AuthorizationScopes = &awsv1.StringList{}
			for _, scope := range r.section(f.Value).Items {
				method.AuthorizationScopes.Values = append(method.AuthorizationScopes.Values, cmp.Or(r.text(scope), scope.Canonical()))
			}
		default:
			settings.Fields = append(settings.Fields, document.Field{Key: f.Key, Value: resolved(r.root, f.Value)})
		}
	}
	encoded := r.text(&document.Value{Text: settings.Canonical()})
	method.AuthorizerId = new(cmp.Or(name, encoded))
	// Events can give one name different settings, so the authorizer has all of them.
	for _, earlier := range r.content.Authorizers {
		if earlier.GetName() == method.GetAuthorizerId() {
			if !strings.Contains(earlier.GetAuthorizerUri(), encoded) {
				*earlier.AuthorizerUri += encoded
			}
			return
		}
	}
	r.content.Authorizers = append(r.content.Authorizers, &apigatewayv1.Authorizer{
		Name:          method.AuthorizerId,
		AuthorizerUri: &encoded,
	})
}
