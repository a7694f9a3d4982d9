package diff

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// scope is the kind of request on which two policies are compared: API calls, calls to any service, or
// attempts to assume a role.
type scope uint8

const (
	// apiCalls are requests to execute-api by anonymous callers and IAM identities. In the resource
	// policy of an API, "*" means the actions and resources of that API.
	apiCalls scope = iota
	// allServices are requests with any action for any resource. Services and identity providers
	// can be callers, too.
	allServices
	// roleAssumptions are requests to STS for one role, which its trust policy decides.
	roleAssumptions
)

// scopeOf returns the scope in which to compare two policies. The argument attached says that
// the policies are attached to a caller.
func scopeOf(old, new *policy.Document, attached bool, o *Options) (scope, error) {
	docs := slices.DeleteFunc([]*policy.Document{old, new}, func(d *policy.Document) bool { return d == nil })
	switch {
	case slices.ContainsFunc(docs, (*policy.Document).IsTrust):
		if slices.ContainsFunc(docs, func(d *policy.Document) bool { return !d.IsTrust() }) {
			return 0, errors.New("only one of the policies is a trust policy, which has no Resource: they can't be compared")
		}
		if o.Under != "" || o.Anonymous {
			return 0, errors.New("a trust policy decides neither calls of APIs nor anonymous requests: compare without these options")
		}
		return roleAssumptions, nil
	case o.onlyAPIs():
		return apiCalls, nil
	case attached || namesOtherServices(docs):
		return allServices, nil
	}
	return apiCalls, nil
}

// namesOtherServices reports whether resource policies belong to something other than an API, such
// as a bucket. They do if they name an action or resource of another service, or if they name a
// service or an identity provider as a principal and never mention execute-api.
func namesOtherServices(docs []*policy.Document) bool {
	mentionsAPIs := false
	externalPrincipal := false
	for _, d := range docs {
		for i := range d.Statements() {
			s := d.View(i)
			if slices.ContainsFunc(s.Action.Values, isOtherAction) || slices.ContainsFunc(s.Resource.Values, isOtherResource) {
				return true
			}
			if slices.ContainsFunc(s.Action.Values, isAPIAction) || slices.ContainsFunc(s.Resource.Values, isAPIResource) {
				mentionsAPIs = true
			}
			if p := s.Principal; p != nil && (len(p.External) > 0 || p.AnyFederated) {
				externalPrincipal = true
			}
		}
	}
	return externalPrincipal && !mentionsAPIs
}

// onlyAPIs reports whether the options exclude all requests to other services.
func (o *Options) onlyAPIs() bool {
	return isAPIResource(o.Under) || o.Given != nil && (isAPIAction(o.Given.Action) || isAPIResource(o.Given.Resource))
}

// apiARN is the format of the resource ARN in an API call, in the notation of the function shape.
const apiARN = "arn:{n+}:execute-api:{n*}:{n+}:{t*}"

// apiCallsStayApart returns a formula that is true if execute-api actions occur only together with
// execute-api resources.
func (p *problem) apiCallsStayApart() *formula {
	has := func(dim int, form string) *formula {
		return p.text(dim, meaning{name: "shape " + form, language: func() language { return p.given.shape(form) }})
	}
	action := has(dimAction, "execute-api:{t*}")
	return some(
		all(not(action), not(has(dimResource, "arn:{n*}:execute-api:{t*}"))),
		all(action, has(dimResource, apiARN)),
	)
}

const apiService = "execute-api"

func serviceOfAction(action string) string {
	service, _, _ := strings.Cut(action, ":")
	return strings.ToLower(service)
}

// serviceOfResource returns the third part of an ARN, or "" if there is none.
func serviceOfResource(arn string) string {
	if parts := strings.SplitN(arn, ":", 4); len(parts) > 2 {
		return parts[2]
	}
	return ""
}

func isAPIAction(action string) bool { return serviceOfAction(action) == apiService }

func isAPIResource(arn string) bool {
	return serviceOfResource(arn) == apiService || strings.HasPrefix(arn, apiService+":")
}

func isOtherAction(action string) bool { return strings.Contains(action, ":") && !isAPIAction(action) }

func isOtherResource(arn string) bool { return strings.HasPrefix(arn, "arn:") && !isAPIResource(arn) }

// Subject says in words as what Compare treats two policies, and which resources it considers.
func Subject(old, new *policy.Document, o Options) string {
	// Compare reports these errors.
	isAttached, _ := attached(old, new)
	requests, _ := scopeOf(old, new, isAttached, &o)
	resources := "any API"
	switch {
	case requests == roleAssumptions:
		return "trust policies of a role"
	case o.Given != nil && o.Given.Resource != "":
		resources = o.Given.Resource
	case o.Under != "":
		resources = o.Under + "*"
	case requests == allServices:
		resources = "any resource"
	}
	var kind string
	switch at := o.Attachment; {
	case isAttached:
		kind = "identity policies"
	case at != nil && at.isOfDomain:
		kind = "policies of a private domain name"
	case at != nil && at.Kind == policy.EndpointPolicy:
		kind = "policies of a VPC endpoint"
	case at == nil || requests == allServices:
		kind = "resource policies"
	case at.Kind == policy.PrivateResourcePolicy:
		kind = "resource policies of a private API"
	case old == nil || new == nil:
		kind = "resource policies of a public API"
	default:
		kind = "resource policies of a public or private API"
	}
	if o.Anonymous {
		resources += ", from anonymous callers"
	}
	if o.Given != nil && len(o.Given.Context) > 0 {
		resources += ", with the given " + strings.Join(slices.Sorted(maps.Keys(o.Given.Context)), " and ")
	}
	return kind + ", for " + resources
}
