package apifile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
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
	// code maps the name and the logical ID of each function to a text with its handler, layers and other settings. Two
	// authorizers are equal only if these texts are equal.
	code map[string]string
	// targets becomes description.targets.
	targets map[string]string
}

func describeServerless(root *document.Value) description {
	r := &serverlessReader{root: root, content: &statev1.Deployment{}, targets: map[string]string{}}
	r.readCode()
	provider := cmp.Or(root.Get("provider"), root)
	gateway := provider.Get("apiGateway")
	overridden := overriddenProperties(root)
	disablesHost := cmp.Or(overridden.Get("DisableExecuteApiEndpoint"), gateway.Get("disableDefaultEndpoint"))
	r.content.RestApi = &apigatewayv1.RestApi{
		DisableExecuteApiEndpoint: new(r.isTrue(disablesHost)),
		ApiKeySource:              new(strings.ToUpper(r.text(gateway.Get("apiKeySourceType")))),
	}
	// The plugin for Step Functions adds its events to the same API.
	stateMachines := resolved(root, root.Get("stepFunctions")).Get("stateMachines")
	for _, function := range slices.Concat(r.entries(root.Get("functions")), r.entries(stateMachines)) {
		for _, event := range r.entries(resolved(root, function.Value).Get("events")) {
			if event.Key == "http" {
				r.readEvent(resolved(root, event.Value))
			}
		}
	}
	// Put the preflight methods first, so that an event's explicit OPTIONS method overrides the preflight for the same path, as
	// in the Serverless Framework. Of two methods with the same verb and path, the last method wins.
	r.content.Resources = slices.Concat(r.preflights, r.content.Resources)
	d := description{
		gaps:         gapsOf(root, r.settings()),
		format:       serverlessFormat,
		remedy:       fromServerless + ", or replace the variable with --var, spelled as in the file with any default",
		endpointType: serverlessEndpointType(root),
		isTypeHidden: anyVariable().MatchString(r.text(provider.Get("endpointType"))),
		isHostHidden: anyVariable().MatchString(r.text(disablesHost)),
		endpoints:    textsOf(root, cmp.Or(overridden.Get("EndpointConfiguration").Get("VpcEndpointIds"), provider.Get("vpcEndpointIds"))),
		keys:         map[string]string{},
		content:      r.content,
		targets:      r.targets,
		hasMethods:   root.Get("functions") != nil || root.Get("service") != nil,
		isPartial:    gateway.Get("restApiId") != nil || root.Get("plugins") != nil || r.sharesAPI(),
	}
	for _, authorizer := range r.content.GetAuthorizers() {
		d.followVariables("the authorizer "+authorizer.GetName(), authorizer.GetAuthorizerUri())
	}
	r.noteConflicts(&d.gaps)
	r.readKeys(d.keys, cmp.Or(gateway.Get("apiKeys"), provider.Get("apiKeys")), "")
	var overrides []string
	for _, f := range r.overrides() {
		isMethod := strings.HasPrefix(f.Key, "ApiGatewayMethod") || r.typeOf(f.Value) == "AWS::ApiGateway::Method"
		d.hidesAuthorization = d.hidesAuthorization || isMethod
		d.requireValues(f.Key, f.Value)
		text := expanded(root, f.Value.Canonical())
		overrides = append(overrides, f.Key+":"+text+r.code[generatedFunctionIn(text)])
	}
	for location, choice := range d.choices {
		// Any of the possible values may name an authorizer's function, so include that function's settings.
		for _, name := range functionName().FindAllString(choice, -1) {
			d.choices[location] += cmp.Or(r.code[name], r.code[generatedFunctionIn(name)])
		}
		d.isPartial = true
		d.hidesAuthorization = true
	}
	if IncludesFile(fmt.Sprint(d.references)) {
		d.remedy = fromServerless
	}
	slices.Sort(overrides)
	d.overrides = strings.Join(overrides, ",")
	return d
}

// sharesAPI reports whether an output or a parameter may publish the ID of the API, so that other services can add methods.
func (r *serverlessReader) sharesAPI() bool {
	for _, part := range r.entries(r.root.Get("resources")) {
		if part.Key == "Outputs" && gapsOfVariables(r.root, part.Value.Canonical()).externalPart != "" {
			return true
		}
	}
	namesAPI := func(v *document.Value) bool { return strings.Contains(r.text(v.Get("Value")), "ApiGatewayRestApi") }
	return r.root.Get("outputs") != nil || containsValue(r.root, namesAPI)
}

// settings returns the table for the file, which may contain only the part below provider.
func (r *serverlessReader) settings() []setting {
	switch {
	case r.root.Get("provider") == nil:
		return providerSettings
	case gatewayPlugin().MatchString(resolved(r.root, r.root.Get("plugins")).Canonical()):
		return slices.Concat(gatewayPluginSettings, serverlessSettings)
	}
	return serverlessSettings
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

// overrides returns the CloudFormation resources that extend or override the API, or that affect the network path to the API.
func (r *serverlessReader) overrides() []document.Field {
	return slices.DeleteFunc(r.resources(), func(f document.Field) bool {
		switch kind := r.typeOf(f.Value); kind {
		case "":
			return !strings.Contains(f.Key, "ApiGateway")
		case "AWS::ApiGateway::GatewayResponse", "AWS::ApiGateway::Model", "AWS::ApiGateway::RequestValidator":
			return true
		case "AWS::EC2::VPCEndpoint":
			service := r.text(resolved(r.root, f.Value).Get("Properties").Get("ServiceName"))
			return strings.Contains(service, "com.amazonaws.") && !strings.Contains(service, "execute-api")
		case "AWS::ApiGatewayV2::ApiMapping":
			return false
		default:
			return !strings.HasPrefix(kind, "AWS::ApiGateway::") && !strings.HasPrefix(kind, "AWS::WAF")
		}
	})
}

func (r *serverlessReader) typeOf(resource *document.Value) string {
	return r.text(resolved(r.root, resource).Get("Type"))
}

func (r *serverlessReader) text(v *document.Value) string { return valueOf(r.root, v) }

// isTrue interprets a value as the framework does, for which a string such as "no" is true as well.
func (r *serverlessReader) isTrue(v *document.Value) bool {
	return !resolved(r.root, v).IsNull() && !slices.Contains([]string{"", "0", "false"}, strings.ToLower(r.text(v)))
}

// entries returns the entries of a map, or of all maps in a list, which is how a project splits a section among files.
func (r *serverlessReader) entries(v *document.Value) []document.Field {
	v = cmp.Or(resolved(r.root, v), &document.Value{})
	all := slices.Clone(v.Fields)
	for _, item := range v.Items {
		all = append(all, resolved(r.root, item).Fields...)
	}
	return all
}

// readKeys adds the enabled keys of a list. An item is a name, a map, or a usage plan with its own list. inPlan is a phrase that
// names the list's plan, or "".
func (r *serverlessReader) readKeys(keys map[string]string, list *document.Value, inPlan string) {
	for i, key := range cmp.Or(resolved(r.root, list), &document.Value{}).Items {
		name := cmp.Or(r.text(key), r.text(key.Get("name")))
		holders := "callers with the API key " + cmp.Or(name, "that has no name") + inPlan
		switch value := r.text(key.Get("value")); {
		case strings.EqualFold(r.text(key.Get("enabled")), "false"):
		case value != "":
			// The value is a secret, so it is never printed.
			keys[value+inPlan] = holders
		case name != "" || key.Get("description") != nil:
			// Include the position in the key's identity. The Serverless Framework numbers the CloudFormation resources of API
			// keys by position, so moving a key in the list replaces that key.
			holders += fmt.Sprintf(", as generated at position %d", i+1)
			keys[holders] = holders
		case inPlan == "":
			for _, plan := range key.Fields {
				r.readKeys(keys, plan.Value, " in the plan "+plan.Key)
			}
		}
	}
}

// readEvent adds the methods of an event, which is a map, or a string such as "GET pets".
func (r *serverlessReader) readEvent(event *document.Value) {
	verb, path, _ := strings.Cut(r.text(event), " ")
	verb = strings.ToUpper(cmp.Or(verb, r.text(event.Get("method"))))
	path = "/" + strings.Trim(cmp.Or(path, r.text(event.Get("path"))), "/")
	method := &apigatewayv1.Method{ApiKeyRequired: new(r.isTrue(event.Get("private")))}
	r.authorize(method, resolved(r.root, event.Get("authorizer")))
	if cors := resolved(r.root, event.Get("cors")); !cors.IsNull() && cors.Text != "false" {
		preflight := &apigatewayv1.Resource{Path: &path, ResourceMethods: map[string]*apigatewayv1.Method{"OPTIONS": {}}}
		r.preflights = append(r.preflights, preflight)
	}
	methods := map[string]*apigatewayv1.Method{verb: method}
	r.content.Resources = append(r.content.Resources, &apigatewayv1.Resource{Path: &path, ResourceMethods: methods})
}

// authorize sets a method's authorization. An authorizer is a map, or a string with its function's name, an ARN or aws_iam.
func (r *serverlessReader) authorize(method *apigatewayv1.Method, v *document.Value) {
	if v.IsNull() {
		return
	}
	target := cmp.Or(r.text(v), r.text(v.Get("authorizerId")), r.text(v.Get("arn")), r.text(v.Get("name")))
	kind := strings.ToUpper(r.text(v.Get("type")))
	if strings.EqualFold(cmp.Or(kind, target), "aws_iam") {
		method.AuthorizationType = new("AWS_IAM")
		return
	}
	if strings.HasPrefix(target, "arn:") && strings.Contains(target, ":cognito-idp:") {
		kind = "COGNITO_USER_POOLS"
	}
	authorizer := &apigatewayv1.Authorizer{
		Name:                         new(cmp.Or(r.text(v.Get("name")), target)),
		Type:                         new(cmp.Or(kind, "TOKEN")),
		AuthorizerUri:                new(r.identifyFunction(target)),
		IdentitySource:               new(r.text(v.Get("identitySource"))),
		IdentityValidationExpression: new(r.text(v.Get("identityValidationExpression"))),
	}
	r.targets[authorizer.GetName()] = target
	isUncached := r.text(v.Get("resultTtlInSeconds")) == "0"
	if isUncached {
		authorizer.AuthorizerResultTtlInSeconds = new(int32(0))
	}
	if authorizer.GetIdentitySource() == "" && (kind != "REQUEST" || !isUncached) {
		authorizer.IdentitySource = new("method.request.header.Authorization")
	}
	method.AuthorizationType = new(openapi.AuthorizationType(authorizer))
	method.AuthorizerId = authorizer.Name
	method.AuthorizationScopes = &awsv1.StringList{Values: textsOf(r.root, v.Get("scopes"))}
	r.content.Authorizers = append(r.content.Authorizers, authorizer)
}

// identifyFunction returns a fingerprint of the function that an authorizer's target refers to. The fingerprint changes if the
// target refers to another function, or if the file changes that function's handler or other settings.
func (r *serverlessReader) identifyFunction(target string) string {
	code := r.code[generatedFunctionIn(target)]
	if code != "" && strings.HasPrefix(target, `{"GetAtt":`) {
		return code
	}
	// Keep the text of any other expression, because it may add an alias, or name a function in another stack.
	return cmp.Or(r.code[target], code+target)
}

// noteConflicts records the authorizers that several events define differently under one name. Some versions of the framework merge
// those definitions, and other versions take the last.
func (r *serverlessReader) noteConflicts(g *gaps) {
	definitions := map[string][]string{}
	for _, authorizer := range r.content.GetAuthorizers() {
		name := authorizer.GetName()
		if strings.HasPrefix(name, "arn:") {
			// The framework takes only the last word of an ARN for the name.
			name = name[strings.LastIndexAny(name, ":-")+1:]
		}
		definitions[name] = append(definitions[name], authorizer.String())
	}
	for name, all := range definitions {
		if all = slices.Compact(all); len(all) > 1 {
			g.uncompared["the conflicting definitions of the authorizer "+name] = strings.Join(all, "\n")
		}
	}
}

func (r *serverlessReader) readCode() {
	r.code = map[string]string{}
	extensions := map[string]string{}
	for _, f := range r.resources() {
		extensions[generatedFunctionIn(f.Key)] = f.Value.Canonical()
	}
	for _, f := range r.entries(r.root.Get("functions")) {
		for _, key := range []string{"handler", "image", "package", "module", "layers", "role", "environment"} {
			r.code[f.Key] += expanded(r.root, resolved(r.root, resolved(r.root, f.Value).Get(key)).Canonical())
		}
		logicalID := strings.NewReplacer("-", "Dash", "_", "Underscore").Replace(f.Key) + "LambdaFunction"
		r.code[f.Key] += extensions[generatedFunctionIn(logicalID)]
		r.code[generatedFunctionIn(logicalID)] = r.code[f.Key]
	}
}

var functionName = pattern.Lazy(`[\w-]+`)

var generatedFunction = pattern.Lazy(`\w*LambdaFunction\b`)

// generatedFunctionIn returns the logical ID of the project's function that a text refers to, in lower case, or "".
func generatedFunctionIn(text string) string {
	return strings.ToLower(generatedFunction().FindString(text))
}
