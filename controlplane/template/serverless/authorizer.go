package serverless

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/template/tree"
)

// authorize applies an Api event's Auth settings, which override the API's defaults, to the OpenAPI method
// m.
func (v *event) authorize(api, definition, m object) {
	auth, _ := v.properties["Auth"].(object)
	defaults, _ := api["Auth"].(object)
	authorizers, _ := defaults["Authorizers"].(object)
	method, path := v.method, v.path
	if given := auth["Authorizer"]; isSet(given) {
		name, _ := given.(string)
		authorizer, _ := authorizers[name].(object)
		switch {
		case name == "AWS_IAM":
		case name == "NONE":
			if !isSet(defaults["DefaultAuthorizer"]) {
				v.fail("Unable to set Authorizer on API method [%s] for path [%s] because 'NONE' is only a valid value when a DefaultAuthorizer on the API is specified.", method, path)
			}
		case len(authorizers) == 0:
			v.fail("Unable to set Authorizer [%v] on API method [%s] for path [%s] because the related API does not define any Authorizers.", tree.String(given), method, path)
		case authorizer == nil:
			v.fail("Unable to set Authorizer [%v] on API method [%s] for path [%s] because it wasn't defined in the API's Authorizers.", tree.String(given), method, path)
		}
		scopes := any(list{})
		for _, known := range []any{authorizer["AuthorizationScopes"], auth["AuthorizationScopes"]} {
			if known != nil && authorizer != nil {
				scopes = known
			}
		}
		appendTo(m, "security", object{name: scopes})
		defineIAM(definition, m)
	} else if isSet(auth["AuthorizationScopes"]) {
		v.fail("AuthorizationScopes works only when Authorizer is set")
	}
	switch required := auth["ApiKeyRequired"]; {
	case required == nil:
	case isSet(required):
		appendTo(m, "security", object{"api_key": list{}})
		define(definition, "api_key")
	case !isSet(defaults["ApiKeyRequired"]):
		v.fail("Unable to set ApiKeyRequired [False] on API method [%s] for path [%s] because the related API does not specify any ApiKeyRequired.", method, path)
	default:
		// The marker api_key_false keeps the API-wide ApiKeyRequired from being applied to this method (see
		// secure).
		appendTo(m, "security", object{"api_key_false": list{}})
	}
}

// schemes holds the OpenAPI security schemes that need no authorizer.
var schemes = map[string]object{
	"api_key": {"type": "apiKey", "name": "x-api-key", "in": "header"},
	"AWS_IAM": {"x-amazon-apigateway-authtype": "awsSigv4", "type": "apiKey", "name": "Authorization", "in": "header"},
}

func define(definition object, name string) {
	if known := child(definition, "securityDefinitions"); known[name] == nil {
		known[name] = clone(schemes[name])
	}
}

// defineIAM adds the security scheme AWS_IAM to the OpenAPI definition, if the method m is the first to use
// that scheme.
func defineIAM(definition, m object) {
	if hasKey(first(tree.List(m["security"])), "AWS_IAM") {
		define(definition, "AWS_IAM")
	}
}

// addAuth adds the API's authorizers, API key requirement and resource policy to its definition.
func (r *resource) addAuth(definition object) {
	auth := r.properties["Auth"].(object)
	if unknown(auth,
		"Authorizers", "DefaultAuthorizer", "InvokeRole", "AddDefaultAuthorizerToCorsPreflight",
		"AddApiKeyRequiredToCorsPreflight", "ApiKeyRequired", "ResourcePolicy", "UsagePlan") != "" {
		r.fail("Invalid value for 'Auth' property")
	}
	authorizers, ok := auth["Authorizers"].(object)
	r.failIf(!ok && auth["Authorizers"] != nil, "Property 'Auth.Authorizers' should be a map.")
	for _, name := range slices.Sorted(maps.Keys(authorizers)) {
		authorizer, ok := authorizers[name].(object)
		if !ok {
			r.fail("Property 'Auth.Authorizers.%s' should be a map.", name)
			return
		}
		child(definition, "securityDefinitions")[name] = r.authorizer(name, authorizer)
		if arn := authorizer["FunctionArn"]; isSet(arn) && !isSet(authorizer["DisableFunctionDefaultPermissions"]) {
			source := sub("arn:"+r.partition+":execute-api:${AWS::Region}:${AWS::AccountId}:${__ApiId__}/authorizers/*", object{"__ApiId__": ref(r.id)})
			r.permit(r.id+name+"AuthorizerPermission", arn, "apigateway.amazonaws.com", object{"SourceArn": source})
		}
	}
	r.secure(definition, auth, authorizers)
	policy, ok := auth["ResourcePolicy"].(object)
	r.failIf(!ok && isSet(auth["ResourcePolicy"]), "ResourcePolicy must be a map (ResourcePolicyStatement).")
	if len(policy) > 0 {
		for _, path := range slices.Sorted(maps.Keys(pathsOf(definition))) {
			r.addResourcePolicy(definition, policy, path, r.properties["StageName"])
		}
		addStatements(definition, policy["CustomStatements"])
	}
}

// secure applies the API's default authorizer and API key requirement to the methods that do not override
// them.
func (r *resource) secure(definition, auth, authorizers object) {
	name, isName := auth["DefaultAuthorizer"].(string)
	byDefault, _ := authorizers[name].(object)
	switch {
	case !isSet(auth["DefaultAuthorizer"]):
	case len(authorizers) == 0 && name != "AWS_IAM":
		// The API defines no authorizers, so ignore its DefaultAuthorizer. That leaves the API open, as it
		// does on AWS.
		name = ""
	case !isName:
		r.fail("DefaultAuthorizer is not a string.")
	case name == "AWS_IAM":
		child(definition, "securityDefinitions")[name] = clone(schemes[name])
	case byDefault == nil:
		r.fail("Unable to set DefaultAuthorizer because '%s' was not defined in 'Authorizers'.", name)
	}
	needsKey := isSet(auth["ApiKeyRequired"])
	if needsKey {
		define(definition, "api_key")
	}
	if name != "" || needsKey {
		r.requireMethods(definition)
	}
	isAuthorizer := func(s any) bool {
		return hasKey(s, "AWS_IAM") ||
			slices.ContainsFunc(slices.Collect(maps.Keys(authorizers)), func(name string) bool { return hasKey(s, name) })
	}
	isOwnKey := func(s any) bool { return hasKey(s, "api_key") || hasKey(s, "api_key_false") }
	for path := range pathsOf(definition) {
		for method, m := range methods(definition, path) {
			if name != "" && (method != "options" || auth["AddDefaultAuthorizerToCorsPreflight"] != false) {
				security := tree.List(m["security"])
				none := slices.IndexFunc(security, func(s any) bool { return hasKey(s, "NONE") })
				if none >= 0 && len(security) > 1 {
					security = slices.DeleteFunc(slices.Clone(security), func(s any) bool { return hasKey(s, "NONE") || isAuthorizer(s) })
				} else if none < 0 && !slices.ContainsFunc(security, isAuthorizer) {
					scopes := tree.Or(byDefault["AuthorizationScopes"], list{})
					security = append(slices.Clip(security), object{name: scopes})
				}
				m["security"] = security
				defineIAM(definition, m)
			}
			if needsKey {
				security := tree.List(m["security"])
				declined := slices.ContainsFunc(security, func(s any) bool { return hasKey(s, "api_key_false") })
				security = slices.DeleteFunc(slices.Clone(security), isOwnKey)
				if !declined && (method != "options" || auth["AddApiKeyRequiredToCorsPreflight"] != false) {
					security = append(security, object{"api_key": list{}})
				}
				if len(security) > 0 || m["security"] != nil {
					m["security"] = security
				}
			}
		}
	}
}

func hasKey(v any, name string) bool {
	o, _ := v.(object)
	_, ok := o[name]
	return ok
}

// authorizer converts a SAM authorizer to a security scheme of the definition.
func (r *resource) authorizer(name string, a object) object {
	identity, ok := a["Identity"].(object)
	r.failIf(!ok && isSet(a["Identity"]), "Auth.Authorizers.<Authorizer>.Identity must be a dict (LambdaTokenAuthorizationIdentity, LambdaRequestAuthorizationIdentity or CognitoAuthorizationIdentity).")
	header := tree.Or(given(identity["Header"]), "Authorization")
	scheme := object{"type": "apiKey", "name": header, "in": "header", "x-amazon-apigateway-authtype": "custom"}
	set := object{}
	scheme["x-amazon-apigateway-authorizer"] = set
	payload := a["FunctionPayloadType"]
	if isSet(a["UserPoolArn"]) {
		scheme["x-amazon-apigateway-authtype"] = "cognito_user_pools"
		set["type"] = "cognito_user_pools"
		set["providerARNs"] = tree.List(a["UserPoolArn"])
	} else {
		set["authorizerUri"] = sub("arn:"+r.partition+":apigateway:${AWS::Region}:lambda:path/2015-03-31/functions/${__FunctionArn__}/invocations",
			object{"__FunctionArn__": a["FunctionArn"]})
		set["authorizerResultTtlInSeconds"] = identity["ReauthorizeEvery"]
		if role := a["FunctionInvokeRole"]; isSet(role) && role != "NONE" {
			set["authorizerCredentials"] = role
		}
		switch payload {
		case nil, "TOKEN":
			set["type"] = "token"
		case "REQUEST":
			set["type"], scheme["name"] = "request", "Unused"
			if sources := r.identitySources(identity); sources != "" {
				set["identitySource"] = sources
			} else if !tree.Same(identity["ReauthorizeEvery"], "0") {
				r.fail("%s Authorizer must specify Identity with at least one of Headers, QueryStrings, StageVariables, or Context.", name)
			}
			return scheme
		default:
			r.fail("%s Authorizer has invalid 'FunctionPayloadType': %v.", name, payload)
		}
	}
	set["identityValidationExpression"] = given(identity["ValidationExpression"])
	return scheme
}

func (r *resource) identitySources(identity object) string {
	var sources []string
	for _, source := range [][2]string{
		{"Headers", "method.request.header."},
		{"QueryStrings", "method.request.querystring."},
		{"StageVariables", "stageVariables."},
		{"Context", "context."},
	} {
		for _, v := range tree.List(identity[source[0]]) {
			name, ok := v.(string)
			r.failIf(!ok, "Property 'Auth.Authorizers.Identity.%s' should be a list of strings.", source[0])
			sources = append(sources, source[1]+name)
		}
	}
	return strings.Join(sources, ", ")
}

const invokeAction = "execute-api:Invoke"

// addStatements adds statements to the API's resource policy, skipping statements that it already contains.
func addStatements(definition object, statements any) {
	if statements == nil {
		return
	}
	policy := child(definition, policyKey)
	policy["Version"] = "2012-10-17"
	if policy["Statement"] == nil {
		policy["Statement"] = statements
		return
	}
	for _, s := range tree.List(statements) {
		if !contains(tree.List(policy["Statement"]), s) {
			appendTo(policy, "Statement", s)
		}
	}
}

// addResourcePolicy converts the allow and deny lists of SAM's ResourcePolicy to policy statements for the
// methods of one path. Like AWS, it ignores a list whose name is misspelled. It also ignores a VPC list
// entry that is neither a VPC ID nor an endpoint ID.
func (r *resource) addResourcePolicy(definition, given object, path string, stage any) {
	resources := list{}
	item, _ := pathsOf(definition)[path].(object)
	for _, method := range slices.Sorted(maps.Keys(item)) {
		resources = append(resources, sub("execute-api:/${__Stage__}/"+resourceOf(method, path), object{"__Stage__": stage}))
	}
	child(definition, policyKey)
	for _, list := range [][2]string{{"AwsAccountWhitelist", "Allow"}, {"AwsAccountBlacklist", "Deny"}} {
		if accounts := given[list[0]]; isSet(accounts) {
			addStatements(definition, object{
				"Effect": list[1], "Action": invokeAction, "Resource": resources, "Principal": object{"AWS": tree.List(accounts)},
			})
		}
	}
	restrict := func(operator string, condition object) {
		if len(condition) > 0 {
			addStatements(definition, list{
				object{"Effect": "Allow", "Action": invokeAction, "Resource": resources, "Principal": "*"},
				object{
					"Effect":    "Deny",
					"Action":    invokeAction,
					"Resource":  resources,
					"Principal": "*",
					"Condition": object{operator: condition},
				},
			})
		}
	}
	for _, list := range [][2]string{{"IpRangeWhitelist", "NotIpAddress"}, {"IpRangeBlacklist", "IpAddress"}} {
		if ranges := given[list[0]]; isSet(ranges) {
			restrict(list[1], object{"aws:SourceIp": tree.List(ranges)})
		}
	}
	restrict("StringEquals", r.sourceNetworks(given, "Blacklist"))
	restrict("StringNotEquals", r.sourceNetworks(given, "Whitelist"))
}

func (r *resource) sourceNetworks(given object, which string) object {
	condition := object{}
	for _, v := range tree.List(given["SourceVpc"+which]) {
		switch id, ok := v.(string); {
		case !ok:
			r.fail("SourceVpc%s must be a list of strings. Use IntrinsicVpc%s instead for values that use Intrinsic Functions", which, which)
		case strings.HasPrefix(id, "${"):
			r.fail("SourceVpc%s needs the value of %s, whose prefix selects the condition key", which, id)
		case strings.HasPrefix(id, "vpce-"):
			appendTo(condition, "aws:SourceVpce", id)
		case strings.HasPrefix(id, "vpc-"):
			appendTo(condition, "aws:SourceVpc", id)
		}
	}
	for name, key := range map[string]string{"IntrinsicVpc": "aws:SourceVpc", "IntrinsicVpce": "aws:SourceVpce"} {
		if ids := tree.List(given[name+which]); len(ids) > 0 {
			appendTo(condition, key, ids...)
		}
	}
	return condition
}
