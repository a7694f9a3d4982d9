package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const fromServerless = "pass the output of `serverless print`"

// serverlessVariable matches the start of a value that the Serverless Framework substitutes.
var serverlessVariable = pattern.Lazy(`\$\{((self|opt|env|param|sls|ssm|cf|file)[:(.]|aws:(accountId|region)\b)[^}"]{0,100}\}?`)

// serverlessStatements returns the statements in a serverless.yml, or in the part of one that is below provider.
func serverlessStatements(root *document.Value) *document.Value {
	provider := cmp.Or(root.Get("provider"), root)
	return cmp.Or(provider.Get("apiGateway").Get("resourcePolicy"), provider.Get("resourcePolicy"))
}

func isServerless(root *document.Value) bool {
	return serverlessStatements(root) != nil || root.Get("service") != nil && root.Get("provider") != nil
}

// serverlessEndpointType returns the API's endpoint type in upper case, or an empty string if the file does not show it.
func serverlessEndpointType(root *document.Value) string {
	stated := strings.ToUpper(textOf(resolved(root, cmp.Or(root.Get("provider"), root).Get("endpointType"))))
	switch {
	case stated == "" && root.Get("provider") != nil:
		return "EDGE"
	case kindsOfAPIs[stated] == "":
		return ""
	}
	return stated
}

// findInServerless completes a list of statements as the Serverless Framework does.
func findInServerless(root *document.Value) (policyText, error) {
	statements := serverlessStatements(root)
	if statements == nil {
		return policyText{}, errors.New("this Serverless configuration has no provider.apiGateway.resourcePolicy; " +
			"if its policy is under resources, save that policy as a file of its own, or " + fromAWS)
	}
	w := alignedJSON{line: 1, column: 1}
	w.write(`{"Version":"2012-10-17","Statement":`)
	err := w.writeValue(statements)
	w.write("}")
	if variable := serverlessVariable().Find(w.out); variable != nil {
		err = fmt.Errorf("the policy has the variable %s; %s", variable, fromServerless)
	}
	at := attachment{kind: kindsOfAPIs[serverlessEndpointType(root)]}
	if root.Get("provider") != nil || root.Get("endpointType") != nil {
		at.describe = func() description { return describeServerless(root) }
	}
	return policyText{json: w.out, attachment: at}, err
}

// serverlessReader converts the HTTP events of a serverless.yml to methods.
type serverlessReader struct {
	root    *document.Value
	content *statev1.Deployment
	// variable is the first variable in a setting that decides access.
	variable string
}

func describeServerless(root *document.Value) description {
	r := &serverlessReader{root: root, content: &statev1.Deployment{}}
	provider := cmp.Or(root.Get("provider"), root)
	r.text(provider.Get("endpointType"))
	gateway := provider.Get("apiGateway")
	r.content.RestApi = &apigatewayv1.RestApi{
		DisableExecuteApiEndpoint: new(r.isTrue(gateway.Get("disableDefaultEndpoint"))),
		ApiKeySource:              new(strings.ToUpper(r.text(gateway.Get("apiKeySourceType")))),
	}
	for _, function := range r.members(root.Get("functions")) {
		for _, event := range r.members(function.Get("events")) {
			r.readEvent(resolved(root, event.Get("http")))
		}
	}
	d := description{
		format:       "serverless.yml",
		endpointType: serverlessEndpointType(root),
		content:      r.content,
		hasMethods:   root.Get("functions") != nil,
	}
	if r.variable != "" {
		d.addUnread(withoutPolicy(root), "The variable %s may change who can call the API; %s.", r.variable, fromServerless)
	}
	if overrides := gatewayResources(root); overrides != "" {
		d.addUnread(overrides, "The API's entries under resources differ, and are not compared; %s.", fromExport)
	}
	return d
}

// gatewayResources returns the canonical text of the resources with which a file can add to its API, or override a part of it.
func gatewayResources(root *document.Value) string {
	var all []string
	for _, section := range []string{"Resources", "extensions"} {
		for _, f := range cmp.Or(root.Get("resources").Get(section), &document.Value{}).Fields {
			kind, isOfGateway := strings.CutPrefix(textOf(f.Value.Get("Type")), "AWS::ApiGateway::")
			if isOfGateway && kind != "GatewayResponse" || kind == "" && strings.HasPrefix(f.Key, "ApiGateway") {
				all = append(all, f.Key+":"+f.Value.Canonical())
			}
		}
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// ownVariable matches a value that is only a reference to another value in the same file.
var ownVariable = pattern.Lazy(`^\$\{self:([\w.-]+)\}$`)

// resolved follows one such reference. It returns any other value unchanged.
func resolved(root, v *document.Value) *document.Value {
	match := ownVariable().FindStringSubmatch(textOf(v))
	if match == nil {
		return v
	}
	target := root
	for key := range strings.SplitSeq(match[1], ".") {
		target = target.Get(key)
	}
	return cmp.Or(target, v)
}

// text returns the text of a scalar, and notes a variable in it.
func (r *serverlessReader) text(v *document.Value) string {
	text := textOf(resolved(r.root, v))
	r.variable = cmp.Or(r.variable, serverlessVariable().FindString(text))
	return text
}

func (r *serverlessReader) isTrue(v *document.Value) bool {
	return strings.EqualFold(r.text(v), "true")
}

// members returns the values in a list or a map.
func (r *serverlessReader) members(v *document.Value) (all []*document.Value) {
	if v == nil {
		return nil
	}
	r.text(v)
	v = resolved(r.root, v)
	all = slices.Clone(v.Items)
	for _, f := range v.Fields {
		all = append(all, f.Value)
	}
	for i, member := range all {
		r.text(member)
		all[i] = resolved(r.root, member)
	}
	return all
}

// readEvent adds the methods of an event, which is a map, or a string such as "GET pets".
func (r *serverlessReader) readEvent(event *document.Value) {
	if event == nil {
		return
	}
	verb, path, _ := strings.Cut(r.text(event), " ")
	verb = strings.ToUpper(cmp.Or(verb, r.text(event.Get("method"))))
	path = "/" + strings.Trim(cmp.Or(path, r.text(event.Get("path"))), "/")
	method := &apigatewayv1.Method{ApiKeyRequired: new(r.isTrue(event.Get("private")))}
	r.authorize(method, resolved(r.root, event.Get("authorizer")))
	methods := map[string]*apigatewayv1.Method{}
	if cors := event.Get("cors"); !cors.IsNull() && cors.Text != "false" {
		methods["OPTIONS"] = &apigatewayv1.Method{}
	}
	methods[verb] = method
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
			for _, scope := range r.members(f.Value) {
				method.AuthorizationScopes.Values = append(method.AuthorizationScopes.Values, scope.Canonical())
			}
		default:
			settings.Fields = append(settings.Fields, document.Field{Key: f.Key, Value: resolved(r.root, f.Value)})
		}
	}
	encoded := r.text(&document.Value{Text: settings.Canonical()})
	method.AuthorizerId = new(cmp.Or(name, encoded))
	r.content.Authorizers = append(r.content.Authorizers, &apigatewayv1.Authorizer{
		Name:          method.AuthorizerId,
		AuthorizerUri: &encoded,
	})
}
