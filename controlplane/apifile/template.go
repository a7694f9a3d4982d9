package apifile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/template"
	"github.com/posternhq/postern/controlplane/template/tree"
)

type object = map[string]any

const (
	restAPIType     = "AWS::ApiGateway::RestApi"
	samAPIType      = "AWS::Serverless::Api"
	samFunctionType = "AWS::Serverless::Function"
	implicitAPI     = "ServerlessRestApi"
)

// findInTemplate evaluates the policy of one API in a CloudFormation or SAM template.
func findInTemplate(text []byte, outside Outside) (Policy, error) {
	t, err := template.Parse(string(text))
	if err != nil {
		return Policy{}, err
	}
	id, err := outside.choose(apisWithPolicies(t))
	if err != nil {
		return Policy{}, err
	}
	rest := restOfTemplate(t, id)
	isDefinedElsewhere := t.Resources[id] != nil && len(tree.Only(t.Resources[id].Properties, "BodyS3Location", "DefinitionUri")) > 0
	part, err := template.Read(partFor(t, id))
	if err != nil {
		return Policy{}, err
	}
	scope := template.NewOpenScope(part, outside.Values.LookUp)
	_, err = scope.Transform(func(directory, name string) (string, error) {
		included, err := outside.include(directory + "/" + name)
		rest["the included file "+name] = included
		return included, err
	})
	if err == nil && scope.Template.Resources[id] == nil {
		return Policy{}, errors.New("the template has events of SAM, but lacks the line `Transform: AWS::Serverless-2016-10-31`")
	}
	var api any
	if err == nil {
		written := scope.Template.Resources[id].Properties
		api, err = scope.Evaluate(object{
			"Policy": tree.Or(written["Policy"], ""), "Body": tree.Only(tree.Map(written["Body"]), policyExtension),
			"Types": tree.Or(tree.Map(written["EndpointConfiguration"])["Types"], ""),
		})
	}
	if open, ok := errors.AsType[*template.OpenError](err); ok {
		return Policy{source: []byte(open.Argument)}, fmt.Errorf("%s: %w", id, err)
	} else if err != nil {
		if found := (Policy{source: []byte(err.Error())}); len(found.Placeholders()) > 0 {
			return found, fmt.Errorf("%s: %w", id, err)
		}
		return Policy{}, fmt.Errorf("%s: %w; %s", id, err, fromTemplate)
	}
	endpointType, _ := tree.Joined(tree.Map(api)["Types"]).(string)
	own, inBody := tree.String(tree.Or(tree.Map(api)["Policy"], "")), tree.Map(tree.Map(api)["Body"])[policyExtension]
	switch {
	case own != "" && inBody != nil:
		return Policy{}, fmt.Errorf("%s has a Policy, and another one in its definition; %s", id, fromTemplate)
	case inBody != nil:
		own = tree.String(inBody)
	case own == "" && isDefinedElsewhere:
		return Policy{}, fmt.Errorf("%s takes its definition, and perhaps its policy, from another file: pass that file", id)
	}
	found, err := computed(own, "CloudFormation", endpointType, rest)
	found.lookups = map[string]string{}
	// A parameter that stays a placeholder has no default, or one that names its value in Systems Manager.
	for _, name := range PlaceholdersIn([]byte(own)) {
		if parameter := t.Parameters[name]; parameter != nil {
			found.lookups["Parameters."+name] = tree.String(tree.Only(parameter, "Default"))
		}
	}
	found.Notes = noteOnDefaults(defaultsIn(partFor(t, id), t, scope, outside.Values))
	if isDefinedElsewhere {
		found.Notes = append(found.Notes, "the file with the API's definition was not examined")
	}
	return found, err
}

// defaultsIn returns the parameters that a part of a template mentions and that have their defaults, as NAME=VALUE.
func defaultsIn(part object, t *template.Template, scope *template.Scope, values *Values) (defaults []string) {
	text := tree.String(tree.Only(part, "Resources", "Globals", "Conditions"))
	for name, parameter := range t.Parameters {
		_, isGiven := values.LookUp(name)
		isMentioned := strings.Contains(text, `{"Ref":"`+name+`"}`) || strings.Contains(text, "${"+name+"}")
		if isMentioned && !isGiven && len(PlaceholdersIn([]byte(tree.String(scope.Parameters[name])))) == 0 {
			defaults = append(defaults, name+"="+tree.String(parameter["Default"]))
		}
	}
	return defaults
}

// apisWithPolicies returns the logical IDs of the APIs that have a policy or, if none has, those of all APIs.
func apisWithPolicies(t *template.Template) []string {
	hasPolicy := func(v any) bool {
		return strings.Contains(tree.String(v), `Policy":`) || strings.Contains(tree.String(v), policyExtension)
	}
	globals := tree.Map(t.Body["Globals"])["Api"]
	all := map[string]bool{}
	for id, r := range t.Resources {
		if r.Type == restAPIType || r.Type == samAPIType {
			all[id] = all[id] || hasPolicy(tree.Only(r.Properties, "Policy", "Auth", "Body", "DefinitionBody")) ||
				r.Type == samAPIType && hasPolicy(globals)
		}
		for _, event := range apiEvents(r) {
			all[apiOf(event)] = all[apiOf(event)] || hasPolicy(event) || hasPolicy(globals)
		}
	}
	ids := slices.Sorted(maps.Keys(all))
	if with := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !all[id] }); len(with) > 0 {
		return with
	}
	return ids
}

func apiEvents(r *template.Resource) object {
	events := maps.Clone(tree.Map(r.Properties["Events"]))
	maps.DeleteFunc(events, func(_ string, event any) bool { return tree.Map(event)["Type"] != "Api" })
	return events
}

// apiOf returns the logical ID of the API to which an event of a SAM function belongs.
func apiOf(event any) string {
	api := tree.Or(tree.Map(tree.Map(event)["Properties"])["RestApiId"], implicitAPI)
	return tree.String(tree.Or(tree.Map(api)["Ref"], api))
}

// partFor returns the part of a template on which the policy of one API depends. The other resources only keep their IDs.
func partFor(t *template.Template, id string) object {
	resources := object{}
	for other, r := range t.Resources {
		events := apiEvents(r)
		maps.DeleteFunc(events, func(_ string, event any) bool { return apiOf(event) != id })
		switch {
		case other == id:
			resources[id] = object{"Type": r.Type, "Properties": withLocalIncludes(tree.Only(r.Properties, policyProperties...))}
		case r.Type == samFunctionType && len(events) > 0:
			function := tree.Only(tree.Map(tree.Map(t.Body["Resources"])[other]), "Type", "Condition")
			function["Properties"] = object{"InlineCode": "-", "Handler": "-", "Runtime": "-", "Events": events}
			resources[other] = function
		default:
			resources[other] = object{"Type": "AWS::CloudFormation::WaitConditionHandle"}
		}
	}
	part := tree.Merged(tree.Only(t.Body, "Transform", "Parameters", "Mappings", "Conditions"), object{"Resources": resources})
	if globals := tree.Map(t.Body["Globals"])["Api"]; globals != nil {
		part["Globals"] = object{"Api": tree.Only(tree.Map(globals), policyProperties...)}
	}
	return part
}

// policyProperties lists the properties of an API from which CloudFormation and SAM compute its policy and its type.
var policyProperties = []string{"Policy", "Body", "DefinitionBody", "Auth", "StageName", "Cors", "OpenApiVersion", "EndpointConfiguration"}

// withLocalIncludes gives each included path a directory, which the transform takes for a bucket.
func withLocalIncludes(v any) any {
	m, _ := v.(object)
	for key := range m {
		if path, isText := m[key].(string); isText && key == "Location" && !strings.Contains(path, "/") {
			m[key] = "./" + path
		}
		withLocalIncludes(m[key])
	}
	return v
}

// restOfTemplate returns the text of everything in a template that can decide access to an API, apart from the statements
// that the evaluation has seen.
func restOfTemplate(t *template.Template, id string) map[string]string {
	rest := map[string]string{"Globals.Api": tree.String(withoutPolicies(tree.Map(t.Body["Globals"])["Api"]))}
	for other, r := range t.Resources {
		switch {
		case other == id:
			rest[id] = r.Condition + tree.String(withoutPolicies(r.Properties))
		case strings.HasPrefix(r.Type, "AWS::ApiGateway") && r.Type != "AWS::ApiGateway::Deployment", r.Type == "AWS::EC2::VPCEndpoint":
			rest[other] = r.Condition + tree.String(r.Properties)
		case len(apiEvents(r)) > 0:
			rest[other+".Events"] = r.Condition + tree.String(apiEvents(r))
		}
	}
	for id, r := range authorizerFunctions(t) {
		rest[id+".Properties"] = tree.String(tree.Only(r.Properties, "Handler", "Layers", "Role", "Environment"))
	}
	// Other values of the parameters can select other branches.
	for section, function := range map[string]string{"Conditions": `"Fn::If"`, "Mappings": `"Fn::FindInMap"`} {
		if isUsed(rest, function) || section == "Conditions" && hasConditionalPart(t, rest) {
			rest[section] = tree.String(t.Body[section])
		}
	}
	// A parameter can also decide a setting other than the policy.
	used := strings.Join(slices.Collect(maps.Values(rest)), " ")
	for name, parameter := range t.Parameters {
		if strings.Contains(used, name) {
			rest["Parameters."+name] = tree.String(tree.Only(parameter, "Type", "Default"))
		}
	}
	return rest
}

// authorizerFunctions returns the functions that a template's authorizers name, by their logical IDs.
func authorizerFunctions(t *template.Template) map[string]*template.Resource {
	authorizers := tree.String(tree.Map(tree.Map(t.Body["Globals"])["Api"])["Auth"])
	for _, r := range t.Resources {
		authorizers += tree.String(tree.Only(r.Properties, "AuthorizerUri", "Auth"))
	}
	functions := maps.Clone(t.Resources)
	maps.DeleteFunc(functions, func(id string, r *template.Resource) bool {
		isNamed := strings.Contains(authorizers, `"`+id+`"`) || strings.Contains(authorizers, id+".Arn")
		return !isNamed || !strings.HasSuffix(r.Type, "::Function")
	})
	return functions
}

func isUsed(rest map[string]string, text string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(rest)), func(part string) bool { return strings.Contains(part, text) })
}

// hasConditionalPart reports whether one of the compared resources exists only under a condition.
func hasConditionalPart(t *template.Template, rest map[string]string) bool {
	for id, r := range t.Resources {
		if r.Condition != "" && rest[id]+rest[id+".Events"] != "" {
			return true
		}
	}
	return false
}

// withoutPolicies removes the policies that every deployment gets. One that calls Fn::If or Fn::FindInMap stays, because the
// evaluation has seen only one of its forms.
func withoutPolicies(v any) any {
	m, isMap := v.(object)
	if !isMap {
		return v
	}
	out := object{}
	for key, value := range m {
		isPolicy := key == "Policy" || key == "ResourcePolicy" || key == policyExtension
		if !isPolicy || strings.Contains(tree.String(value), `"Fn::If"`) || strings.Contains(tree.String(value), `"Fn::FindInMap"`) {
			out[key] = withoutPolicies(value)
		}
	}
	return out
}
