// Package difference describes the differences between two versions of an API's content, including which
// callers gain or lose access.
//
// It expects content in the form that package openapi reads: the ID of a resource is its path, and the ID
// of an authorizer or a request validator is its name. Both versions must already contain the defaults that
// the service adds. The package is pure.
package difference

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/policy/diff"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Difference is the result of comparing two versions of an API's content.
type Difference struct {
	// Changes has a line for each method, model or setting that differs.
	Changes []string `json:"changes"`
	// Access lists the callers that gain or lose access. It excludes the effects of the resource policy,
	// which are in Policy.
	Access []Access `json:"access"`
	// Policy is the comparison of the resource policies, or nil if their texts are equal.
	Policy *diff.Result `json:"policy,omitempty"`
}

// None reports whether nothing differs.
func (d *Difference) None() bool {
	return len(d.Changes) == 0 && len(d.Access) == 0
}

// Stage describes the stage that serves the compared content.
type Stage struct {
	// Private is true for a private API, which denies all calls if it has no resource policy.
	Private bool
	// ARN is the prefix of each method's ARN: arn:aws:execute-api:REGION:ACCOUNT:API/STAGE/.
	ARN string
}

// Of compares two versions of an API: before is the version that a stage serves now, and after is the
// version that it would serve after a deployment.
func Of(before, after *statev1.Deployment, at Stage) (*Difference, error) {
	d := &Difference{Changes: []string{}, Access: []Access{}}
	after = withOldNames(before, after)
	old, changed := methodsOf(before), methodsOf(after)
	for _, name := range slices.SortedFunc(maps.Keys(union(old, changed)), byPath) {
		d.Changes = append(d.Changes, changeOfMethod(name, old[name], changed[name])...)
	}
	d.Changes = append(d.Changes, named("model", before.GetModels(), after.GetModels(), (*apigatewayv1.Model).GetName, plainModel)...)
	d.Changes = append(d.Changes, named(
		"authorizer",
		before.GetAuthorizers(),
		after.GetAuthorizers(),
		(*apigatewayv1.Authorizer).GetName,
		plainAuthorizer,
	)...)
	d.Changes = append(d.Changes, named(
		"request validator",
		before.GetRequestValidators(),
		after.GetRequestValidators(),
		(*apigatewayv1.RequestValidator).GetName,
		same,
	)...)
	d.Changes = append(d.Changes, named(
		"gateway response",
		before.GetGatewayResponses(),
		after.GetGatewayResponses(),
		(*apigatewayv1.GatewayResponse).GetResponseType,
		same,
	)...)
	d.Changes = append(d.Changes, settings(before.GetRestApi(), after.GetRestApi())...)
	d.Access = append(d.Access, AccessOf(before, after)...)
	var err error
	if d.Policy, err = policies(before, after, at); err != nil {
		return nil, fmt.Errorf("resource policy: %w", err)
	}
	if d.Policy != nil && d.Policy.Verdict != diff.Equal {
		d.Changes = append(d.Changes, "other resource policy")
	}
	return d, nil
}

// methodsOf returns the methods in c, keyed by strings such as "GET /path".
func methodsOf(c *statev1.Deployment) map[string]*apigatewayv1.Method {
	all := map[string]*apigatewayv1.Method{}
	for _, r := range c.GetResources() {
		for verb, m := range r.GetResourceMethods() {
			all[verb+" "+r.GetPath()] = m
		}
	}
	return all
}

func byPath(a, b string) int {
	verbA, pathA, _ := strings.Cut(a, " ")
	verbB, pathB, _ := strings.Cut(b, " ")
	return strings.Compare(pathA+" "+verbA, pathB+" "+verbB)
}

func union[V any](a, b map[string]V) map[string]V {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

func changeOfMethod(name string, before, after *apigatewayv1.Method) []string {
	switch {
	case before == nil:
		return []string{name + " is new"}
	case after == nil:
		return []string{name + " is gone"}
	}
	if parts := changedParts(before, after); len(parts) > 0 {
		return []string{fmt.Sprintf("%s: other %s", name, strings.Join(parts, ", "))}
	}
	return nil
}

// changedParts names the parts of a method that differ.
func changedParts(a, b *apigatewayv1.Method) []string {
	var parts []string
	for _, p := range []struct {
		name string
		of   func(*apigatewayv1.Method) proto.Message
	}{
		{"integration", func(m *apigatewayv1.Method) proto.Message {
			in := proto.CloneOf(m.GetMethodIntegration())
			if in != nil {
				// Ignore the cache namespace, because it is an ID that changes with each import.
				in.IntegrationResponses, in.CacheNamespace = nil, nil
			}
			return in
		}},
		{"responses", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{
				MethodResponses:   m.GetMethodResponses(),
				MethodIntegration: &apigatewayv1.Integration{IntegrationResponses: m.GetMethodIntegration().GetIntegrationResponses()},
			}
		}},
		{"parameters", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{RequestParameters: m.GetRequestParameters()}
		}},
		{"models", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{RequestModels: m.GetRequestModels()}
		}},
		{"request validator", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{RequestValidatorId: new(m.GetRequestValidatorId())}
		}},
		{"authorization", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{
				AuthorizationType: new(m.GetAuthorizationType()), AuthorizerId: new(m.GetAuthorizerId()),
				AuthorizationScopes: m.GetAuthorizationScopes(), ApiKeyRequired: new(m.GetApiKeyRequired()),
			}
		}},
		{"name of the operation", func(m *apigatewayv1.Method) proto.Message {
			return &apigatewayv1.Method{OperationName: new(m.GetOperationName())}
		}},
	} {
		if !proto.Equal(p.of(a), p.of(b)) {
			parts = append(parts, p.name)
		}
	}
	return parts
}

func same[M any](m M) M { return m }

// plainAuthorizer normalizes an authorizer for comparison. It fills in the default result TTL, so that an
// unset TTL equals the default.
func plainAuthorizer(m *apigatewayv1.Authorizer) *apigatewayv1.Authorizer {
	if m.JwtConfiguration != nil {
		return withoutKeySets(m)
	}
	if m.AuthorizerResultTtlInSeconds != nil || m.GetType() == "COGNITO_USER_POOLS" {
		return m
	}
	m = proto.CloneOf(m)
	m.AuthorizerResultTtlInSeconds = new(int32(300))
	return m
}

// named compares two lists of objects, matching them by name and normalizing each with plain.
func named[M proto.Message](noun string, before, after []M, name func(M) string, plain func(M) M) (out []string) {
	old, changed := byName(before, name), byName(after, name)
	for _, n := range slices.Sorted(maps.Keys(union(old, changed))) {
		a, was := old[n]
		b, is := changed[n]
		switch {
		case !was:
			out = append(out, noun+" "+n+" is new")
		case !is:
			out = append(out, noun+" "+n+" is gone")
		case !proto.Equal(plain(a), plain(b)):
			out = append(out, noun+" "+n+" has changed")
		}
	}
	return out
}

func byName[M any](list []M, name func(M) string) map[string]M {
	all := make(map[string]M, len(list))
	for _, m := range list {
		all[name(m)] = m
	}
	return all
}

// settings lists the API-wide settings that differ, such as the description. The name and the version are
// compared only if after sets them. An import without a name keeps the old name, and an exported definition
// contains a version even if the API has none.
func settings(before, after *apigatewayv1.RestApi) (out []string) {
	if before == nil {
		// The API is new, so there are no settings to compare.
		return nil
	}
	for _, s := range []struct {
		name string
		same bool
	}{
		{"name", after.Name == nil || before.GetName() == after.GetName()},
		{"description", before.GetDescription() == after.GetDescription()},
		{"version", after.Version == nil || before.GetVersion() == after.GetVersion()},
		{"binary media types", slices.Equal(before.GetBinaryMediaTypes(), after.GetBinaryMediaTypes())},
		{"minimum compression size", proto.Equal(compression(before), compression(after))},
		{"source of API keys", before.GetApiKeySource() == after.GetApiKeySource()},
		{"default endpoint", before.GetDisableExecuteApiEndpoint() == after.GetDisableExecuteApiEndpoint()},
		{"security policy", before.GetSecurityPolicy() == after.GetSecurityPolicy()},
		{"endpoint access mode", before.GetEndpointAccessMode() == after.GetEndpointAccessMode()},
		{
			"VPC endpoints",
			slices.Equal(before.GetEndpointConfiguration().GetVpcEndpointIds(), after.GetEndpointConfiguration().GetVpcEndpointIds()),
		},
	} {
		if !s.same {
			out = append(out, "other "+s.name)
		}
	}
	return out
}

// compression returns the minimum compression size in a form that distinguishes an unset value from 0.
func compression(a *apigatewayv1.RestApi) proto.Message {
	if a == nil {
		return &apigatewayv1.RestApi{}
	}
	return &apigatewayv1.RestApi{MinimumCompressionSize: a.MinimumCompressionSize}
}
