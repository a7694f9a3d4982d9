package auth

import (
	"cmp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// describe sets the IAM condition keys that depend on the request and on its resource, r.Resource. It sets
// the tag keys for every service except Route 53, whose tags cannot be used in policies. For IAM, API
// Gateway and EC2, it also sets the service-specific keys from AWS's Service Authorization Reference, as
// far as Postern implements their features.
func (w lookup) describe(r *policy.Request, req proto.Message) {
	service, _, _ := strings.Cut(r.Action, ":")
	termsOf(service).describe(w, r, req)
}

// tagValues maps lower-case tag keys to their values. Condition keys are case-insensitive, so tags whose
// keys differ only in case become multiple values of one condition key.
type tagValues map[string][]string

func (v tagValues) add(key, value string) {
	key = strings.ToLower(key)
	v[key] = append(v[key], value)
}

// set adds one condition key to r for each tag. The key's name is prefix followed by the tag's key, as in
// aws:RequestTag/team.
func (v tagValues) set(r *policy.Request, prefix string) {
	for key, values := range v {
		r.SetContext(prefix+key, values...)
	}
}

// requestTags sets aws:RequestTag/KEY and aws:TagKeys.
func requestTags(r *policy.Request, m protoreflect.Message) {
	var keys []string
	tags := tagValues{}
	tag := func(key, value string) {
		keys = append(keys, key)
		tags.add(key, value)
	}
	eachTag(m, tag)
	if f := m.Descriptor().Fields().ByName("tag_keys"); f != nil {
		for i := range m.Get(f).List().Len() {
			keys = append(keys, m.Get(f).List().Get(i).String())
		}
	}
	tags.set(r, "aws:RequestTag/")
	if len(keys) > 0 {
		r.SetContext("aws:TagKeys", keys...)
	}
}

// eachTag calls visit for each tag in a message.
func eachTag(m protoreflect.Message, visit func(key, value string)) {
	eachMessage(m, func(m protoreflect.Message) {
		if m.Descriptor().Name() == "Tag" {
			visit(text(m, "key"), text(m, "value"))
		}
		f := m.Descriptor().Fields().ByName("tags")
		if f == nil || f.Message() == nil {
			return
		}
		entries := m.Get(f)
		if f.Message().Name() == "StringMap" {
			entries = entries.Message().Get(f.Message().Fields().ByName("entries"))
		} else if !f.IsMap() {
			return
		}
		entries.Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
			visit(k.String(), v.String())
			return true
		})
	})
}

// tagged returns a function that sets aws:RequestTag/KEY and aws:TagKeys from the tags in a request, and
// aws:ResourceTag/KEY from the tags of the stored resource. records returns the keys under which that
// resource is stored, or nothing if the resource is an entry of an account's settings.
func tagged(records func(w lookup, resource string) []state.Key) func(lookup, *policy.Request, proto.Message) {
	return func(w lookup, r *policy.Request, req proto.Message) {
		requestTags(r, req.ProtoReflect())
		tags := tagValues{}
		keys := records(w, pathOf(string(r.Resource)))
		for _, k := range keys {
			eachTag(w.View.Get(k).ProtoReflect(), tags.add)
		}
		if len(keys) == 0 {
			w.eachTagOfSetting(string(r.Resource), tags.add)
		}
		tags.set(r, "aws:ResourceTag/")
	}
}

func (w lookup) eachTagOfSetting(arn string, visit func(key, value string)) {
	for setting := range w.View.List(statev1.Type_TYPE_ACCOUNT_SETTING, w.Account, w.Region, "") {
		eachMessage(setting.ProtoReflect(), func(entry protoreflect.Message) {
			if text(entry, "arn") == arn {
				eachTag(entry, visit)
			}
		})
	}
}

func (w lookup) describeIAM(r *policy.Request, m protoreflect.Message) {
	local := partition.Of(w.Region)
	if strings.HasPrefix(r.Action, "iam:Attach") || strings.HasPrefix(r.Action, "iam:Detach") {
		r.SetContext("iam:PolicyARN", local.Local(text(m, "policy_arn")))
	}
	boundary := text(m, "permissions_boundary")
	if e := w.entity(m); e != nil {
		for _, t := range e.tags {
			r.SetContext("aws:ResourceTag/"+t.GetKey(), t.GetValue())
			r.SetContext("iam:ResourceTag/"+t.GetKey(), t.GetValue())
		}
		boundary = cmp.Or(boundary, e.boundary)
	}
	if boundary != "" {
		r.SetContext("iam:PermissionsBoundary", local.Local(boundary))
	}
}

func (w lookup) key(t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: w.Account, Region: w.Region, ID: id}
}

// apiRecords maps the resource type names in API Gateway ARNs to the record types that can have tags.
var apiRecords = map[string]statev1.Type{
	"restapis":           statev1.Type_TYPE_REST_API,
	"apikeys":            statev1.Type_TYPE_API_KEY,
	"usageplans":         statev1.Type_TYPE_USAGE_PLAN,
	"vpclinks":           statev1.Type_TYPE_VPC_LINK,
	"clientcertificates": statev1.Type_TYPE_CLIENT_CERTIFICATE,
	"domainnames":        statev1.Type_TYPE_DOMAIN_NAME,
}

// describeAPI sets apigateway:Request/…, apigateway:Resource/…, and aws:ResourceTag/…
// of the API, stage, API key, usage plan, VPC link, client certificate, domain name or access association.
func (w lookup) describeAPI(r *policy.Request, req proto.Message) {
	path := pathOf(string(r.Resource))
	// In a tag operation, take the condition keys from the resource that is being tagged.
	if arn := text(req.ProtoReflect(), "resource_arn"); arn != "" {
		path = pathOf(arn)
	}
	all := map[string]string{}
	stored := func(t statev1.Type, id string) *statev1.Record {
		found := w.View.Get(w.key(t, id))
		eachTag(found.ProtoReflect(), func(key, value string) { all[key] = value })
		return found
	}
	names := strings.Split(path, "/")
	if len(names) > 2 && apiRecords[names[1]] != 0 {
		if types := stored(apiRecords[names[1]], names[2]).GetRestApi().GetEndpointConfiguration().GetTypes().GetValues(); len(types) > 0 {
			r.SetContext("apigateway:Resource/EndpointType", types...)
		}
	}
	if len(names) > 2 && names[1] == "vpclinks" {
		stored(statev1.Type_TYPE_VPC_LINK_V2, names[2])
	}
	if len(names) > 5 && names[1] == "domainnameaccessassociations" {
		stored(statev1.Type_TYPE_DOMAIN_NAME_ACCESS_ASSOCIATION, names[3]+"/"+names[5])
	}
	// A stage's own tags override the tags of its API.
	if len(names) > 4 && names[3] == "stages" {
		stored(statev1.Type_TYPE_STAGE, names[2]+"/"+names[4])
	}
	if len(names) > 4 && names[3] == "authorizers" {
		if m := w.View.Get(w.key(statev1.Type_TYPE_AUTHORIZER, names[2]+"/"+names[4])).GetAuthorizer(); m != nil {
			r.SetContext("apigateway:Resource/AuthorizerType", m.GetType())
			r.SetContext("apigateway:Resource/AuthorizerUri", m.GetAuthorizerUri())
		}
	}
	tags := tagValues{}
	for key, value := range all {
		tags.add(key, value)
	}
	tags.set(r, "aws:ResourceTag/")
	switch m := req.(type) {
	case *apigatewayv1.CreateRestApiRequest:
		types := m.GetEndpointConfiguration().GetTypes().GetValues()
		if len(types) == 0 {
			types = []string{"EDGE"}
		}
		r.SetContext("apigateway:Request/EndpointType", types...)
		r.SetContext("apigateway:Request/ApiName", m.GetName())
		r.SetContext("apigateway:Request/DisableExecuteApiEndpoint", strconv.FormatBool(m.GetDisableExecuteApiEndpoint()))
	case *apigatewayv1.ImportRestApiRequest, *apigatewayv1.PutRestApiRequest:
		w.describeImport(r, m)
	case *apigatewayv1.CreateDomainNameRequest:
		types := m.GetEndpointConfiguration().GetTypes().GetValues()
		if len(types) == 0 {
			types = []string{"EDGE"}
		}
		r.SetContext("apigateway:Request/EndpointType", types...)
	case *apigatewayv1.UpdateDomainNameRequest:
		patched(r, m.GetPatchOperations(), map[string]string{"endpointConfiguration/types": "apigateway:Request/EndpointType"})
	case *apigatewayv1.UpdateRestApiRequest:
		patched(r, m.GetPatchOperations(), patchKeys)
	case *apigatewayv1.UpdateMethodRequest:
		patched(r, m.GetPatchOperations(), patchKeys)
	case *apigatewayv1.CreateAuthorizerRequest:
		r.SetContext("apigateway:Request/AuthorizerType", m.GetType())
		r.SetContext("apigateway:Request/AuthorizerUri", m.GetAuthorizerUri())
	case *apigatewayv1.UpdateAuthorizerRequest:
		patched(r, m.GetPatchOperations(), authorizerKeys)
	case *apigatewayv1.PutMethodRequest:
		r.SetContext("apigateway:Request/RouteAuthorizationType", strings.ToUpper(m.GetAuthorizationType()))
		r.SetContext("apigateway:Request/ApiKeyRequired", strconv.FormatBool(m.GetApiKeyRequired()))
	case *apigatewayv1.CreateDeploymentRequest:
		r.SetContext("apigateway:Request/StageName", m.GetStageName())
	case *apigatewayv1.CreateStageRequest:
		r.SetContext("apigateway:Request/StageName", m.GetStageName())
	}
}

// patchKeys maps the path of a patch operation to the condition key of the value
// that it sets.
var patchKeys = map[string]string{
	"endpointConfiguration/types": "apigateway:Request/EndpointType",
	"name":                        "apigateway:Request/ApiName",
	"disableExecuteApiEndpoint":   "apigateway:Request/DisableExecuteApiEndpoint",
	"authorizationType":           "apigateway:Request/RouteAuthorizationType",
	"apiKeyRequired":              "apigateway:Request/ApiKeyRequired",
}

// authorizerKeys maps the path of a patch operation on an authorizer to the IAM condition key for the value
// that it sets.
var authorizerKeys = map[string]string{
	"type":          "apigateway:Request/AuthorizerType",
	"authorizerUri": "apigateway:Request/AuthorizerUri",
}

// patched sets the IAM condition keys for the values that patch operations write. Each value is normalized
// to the form that the API will store. If several operations set the same field, the last one wins.
func patched(r *policy.Request, patches []*awsv1.PatchOperation, keys map[string]string) {
	for _, p := range patches {
		path := strings.Trim(p.GetPath(), "/")
		if strings.HasPrefix(path, "endpointConfiguration/types") {
			// Drop the last path element, which names the type being replaced.
			path = "endpointConfiguration/types"
		}
		key, value := keys[path], p.GetValue()
		if key == "" || p.GetOp() == "remove" {
			continue
		}
		switch path {
		case "routingMode":
			value = storedRoutingMode(value)
		case "authorizationType":
			value = strings.ToUpper(value)
		case "disableExecuteApiEndpoint", "apiKeyRequired":
			value = strconv.FormatBool(strings.EqualFold(value, "true"))
		}
		r.SetContext(key, value)
	}
}
