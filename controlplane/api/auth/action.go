package auth

import (
	"cmp"
	"net/url"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/api/httprule"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// action is an action that a request needs permission for, in the terms of IAM
// policies.
type action struct {
	// Name is service:Action.
	Name string
	// Resources are ARNs, or "*" for an action without resources. All of them must
	// be allowed.
	Resources []string
}

// lookup holds what is needed to look up the resources that a request names: its account, its region and
// the current state.
type lookup struct {
	Account, Region string
	View            *state.View
	// Caller is the authenticated identity. An IAM operation on a user applies to this identity if the
	// request names no user.
	Caller *identity.Holder

	// imports is the OpenAPI definition that the request imports, or nil if the request is not an import.
	imports *openapi.API
	// functionURL is true if the invocation comes from a signed request to a function URL.
	functionURL bool
	// s3 is the request of an S3 client that the call serves. It is nil if the client called the gRPC method itself.
	s3 *serviceaccess.S3Request
}

// actionsOf returns the actions that a request performs. The caller needs permission
// for all of them. Names and resources follow AWS's Service Authorization
// Reference: API Gateway's actions are HTTP verbs and its resources are paths;
// EC2's resources are those that a request names by id or creates. Postern's own
// operations are postern:NAME.
func actionsOf(method protoreflect.MethodDescriptor, req proto.Message, w lookup) []action {
	service := method.Parent().(protoreflect.ServiceDescriptor)
	protocol, _ := proto.GetExtension(service.Options(), awsv1.E_Protocol).(*awsv1.Protocol)
	signing := protocol.GetSigningName()
	if signing == "monitoring" {
		// CloudWatch has another name in policies than in signatures.
		signing = "cloudwatch"
	}
	operation := string(method.Name())
	all := termsOf(signing).actions(w, cmp.Or(signing, "postern")+":"+operation, method, req)
	if len(all) == 0 || len(all[0].Resources) == 0 {
		return all
	}
	return append(all, w.taggingActions(signing, operation, all[0].Resources[0], req)...)
}

func apiGatewayActions(w lookup, _ string, method protoreflect.MethodDescriptor, req proto.Message) []action {
	if name := routingRuleActions[string(method.Name())]; name != "" {
		return []action{{name, []string{w.routingRuleARN(req)}}}
	}
	if r, ok := req.(*apigatewayv1.RejectDomainNameAccessAssociationRequest); ok {
		return []action{{"apigateway:RejectAccessAssociation", []string{cmp.Or(r.GetDomainNameArn(), "*")}}}
	}
	rule := httprule.Of(method)
	arn := partition.ARN("apigateway", w.Region, "", "")
	// The ARNs of version 2 do not contain the version.
	path := strings.TrimPrefix(rule.PathFor(req.ProtoReflect()), "/v2")
	if tagged := text(req.ProtoReflect(), "resource_arn"); tagged != "" {
		// As on AWS, the IAM resource of a tag operation is /tags/ followed by the URL-encoded ARN of the
		// tagged resource. Rebuild that ARN from its path. The service ignores the partition in the
		// client's ARN, so policies must not depend on it either.
		path = "/tags/" + url.QueryEscape(arn+pathOf(tagged))
	}
	if strings.HasPrefix(path, "/domainname") || strings.Contains(path, url.QueryEscape("/domainname")) {
		return w.domainActions("apigateway:"+rule.Method, path, req)
	}
	if r, ok := req.(*apigatewayv1.TestInvokeMethodRequest); ok {
		// Look up the resource's methods, because an HTTP method that the resource does not define is
		// handled by its ANY method.
		methods := w.View.Get(w.key(statev1.Type_TYPE_RESOURCE, r.GetRestApiId()+"/"+r.GetResourceId())).GetResource().GetResourceMethods()
		if methods[r.GetHttpMethod()] == nil && methods["ANY"] != nil {
			path = strings.TrimSuffix(path, r.GetHttpMethod()) + "ANY"
		}
	}
	all := []action{{"apigateway:" + rule.Method, []string{arn + path}}}
	switch r := req.(type) {
	case *apigatewayv1.CreateRestApiRequest:
		if r.Policy != nil {
			all = append(all, action{"apigateway:UpdateRestApiPolicy", []string{arn + "/restapis/*"}})
		}
		if r.CloneFrom != nil {
			all = append(all, action{"apigateway:GET", []string{arn + "/restapis/" + r.GetCloneFrom()}})
		}
	case *apigatewayv1.ImportRestApiRequest:
		if setsPolicy(r.GetBody()) {
			all = append(all, action{"apigateway:UpdateRestApiPolicy", []string{arn + "/restapis/*"}})
		}
	case *apigatewayv1.PutRestApiRequest:
		// Overwriting an API with a definition that has no policy removes the API's policy.
		before := w.View.Get(state.Key{Type: statev1.Type_TYPE_REST_API, Account: w.Account, Region: w.Region, ID: r.GetRestApiId()})
		if r.GetMode() == "overwrite" && before.GetRestApi().GetPolicy() != "" || setsPolicy(r.GetBody()) {
			all = append(all, action{"apigateway:UpdateRestApiPolicy", []string{arn + "/restapis/" + r.GetRestApiId()}})
		}
	case *apigatewayv1.UpdateRestApiRequest:
		for _, p := range r.GetPatchOperations() {
			if p.GetPath() == "/policy" {
				all = append(all, action{"apigateway:UpdateRestApiPolicy", []string{arn + "/restapis/" + r.GetRestApiId()}})
				break
			}
		}
	}
	return all
}

// maxDefinition limits the size of an OpenAPI definition that is parsed here. It exceeds the size of any
// definition that can be imported.
const maxDefinition = 16 << 20

// setsPolicy reports whether an OpenAPI definition may contain a resource policy. It returns true for a
// definition that cannot be parsed, because substituting variables during the import can make it valid.
func setsPolicy(definition []byte) bool {
	root, err := document.Parse(definition, maxDefinition)
	return err != nil || !root.Get("x-amazon-apigateway-policy").IsNull()
}

// pathOf returns the part of an API Gateway ARN after the account, such as
// /restapis/ID/stages/NAME.
func pathOf(arn string) string {
	parts := strings.SplitN(arn, ":", 6)
	return parts[len(parts)-1]
}

// route53Resources returns the hosted zone or the change that a request names, the resources of a tag
// operation, or "*". ListHostedZonesByName applies to all zones, because the zone in its request only marks
// the start of the page.
func route53Resources(req proto.Message) []string {
	switch r := req.(type) {
	case *route53v1.ListHostedZonesByNameRequest:
		return []string{"*"}
	case interface{ GetHealthCheckId() string }:
		return []string{route53ARN("healthcheck", r.GetHealthCheckId())}
	case interface{ GetHealthCheckSourceId() string }:
		return []string{route53ARN("healthchecksource", r.GetHealthCheckSourceId())}
	case *route53v1.CreateQueryLoggingConfigRequest:
		return []string{route53ARN("hostedzone", r.GetHostedZoneId())}
	case *route53v1.GetQueryLoggingConfigRequest, *route53v1.DeleteQueryLoggingConfigRequest:
		return []string{route53ARN("queryloggingconfig", text(req.ProtoReflect(), "id"))}
	case *route53v1.ChangeTagsForResourceRequest:
		return []string{route53ARN(r.GetResourceType(), r.GetResourceId())}
	case *route53v1.ListTagsForResourceRequest:
		return []string{route53ARN(r.GetResourceType(), r.GetResourceId())}
	case *route53v1.ListTagsForResourcesRequest:
		var all []string
		for _, id := range r.GetResourceIds() {
			all = append(all, route53ARN(r.GetResourceType(), id))
		}
		if len(all) > 0 {
			return all
		}
	}
	m := req.ProtoReflect()
	id := m.Descriptor().Fields().ByName("id")
	if id == nil {
		id = m.Descriptor().Fields().ByName("hostedzoneid")
	}
	if id == nil || m.Get(id).String() == "" {
		return []string{"*"}
	}
	kind := "hostedzone"
	if strings.HasPrefix(string(m.Descriptor().Name()), "GetChange") {
		kind = "change"
	}
	return []string{route53ARN(kind, m.Get(id).String())}
}

// route53ARN returns the ARN for an id, which may have the form /hostedzone/ID.
func route53ARN(kind, id string) string {
	return "arn:aws:route53:::" + kind + "/" + strings.TrimPrefix(strings.TrimPrefix(id, "/"), kind+"/")
}

// eachMessage calls visit for a message and all messages nested in it, in field
// order.
func eachMessage(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.Message() == nil || f.IsMap() || !m.Has(f):
		case f.IsList():
			list := m.Get(f).List()
			for j := range list.Len() {
				eachMessage(list.Get(j).Message(), visit)
			}
		default:
			eachMessage(m.Get(f).Message(), visit)
		}
	}
}

// texts returns the values of a message's own string fields, without nested
// messages.
func texts(m protoreflect.Message) (all []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.Kind() != protoreflect.StringKind || f.IsMap() || !m.Has(f):
		case f.IsList():
			list := m.Get(f).List()
			for j := range list.Len() {
				all = append(all, list.Get(j).String())
			}
		default:
			all = append(all, m.Get(f).String())
		}
	}
	return all
}
