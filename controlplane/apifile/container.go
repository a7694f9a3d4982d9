package apifile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/file/document"
)

// container is a kind of file that holds a policy among other things.
type container struct {
	name    string
	matches func(root *document.Value) bool
	find    func(root *document.Value) (Policy, error)
}

// containers lists the kinds of files in the order in which they are tried. TestGateAgreesWithEdge needs a row for each.
var containers = []container{
	{"describe-vpc-endpoints", hasKey("VpcEndpoints"), func(root *document.Value) (Policy, error) {
		return findInEndpoints(root.Get("VpcEndpoints").Items)
	}},
	{"serverless.yml", isServerless, findInServerless},
	{"create-vpc-endpoint", hasKey("VpcEndpoint", "VpcEndpointId"), func(root *document.Value) (Policy, error) {
		return findInEndpoints([]*document.Value{cmp.Or(root.Get("VpcEndpoint"), root)})
	}},
	{"get-domain-name", isDomainName, findInDomainName},
	{"get-rest-api", isRestAPI, findInRestAPI},
	{"OpenAPI", hasKey(policyExtension, "openapi", "swagger"), findInDefinition},
	{"get-role-policy", hasKey("PolicyDocument"), func(root *document.Value) (Policy, error) {
		return policyIn(root.Get("PolicyDocument"), Attachment{Kind: "identity", IsOfRole: root.Get("RoleName") != nil})
	}},
	{"get-policy-version", isPolicyVersion, func(root *document.Value) (Policy, error) {
		return policyIn(root.Get("PolicyVersion").Get("Document"), Attachment{Kind: "identity"})
	}},
}

const policyExtension = "x-amazon-apigateway-policy"

// hasKey returns a function that reports whether a document has one of the keys at its top level.
func hasKey(keys ...string) func(*document.Value) bool {
	return func(root *document.Value) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return root.Get(key) != nil })
	}
}

// Containers returns the names of the kinds of files that hold a policy among other things.
func Containers() (names []string) {
	for _, c := range containers {
		names = append(names, c.name)
	}
	return names
}

// ContainerOf returns the name of a document's format, as Containers lists it, or "" if the document has none of those formats.
func ContainerOf(root *document.Value) string {
	if i := slices.IndexFunc(containers, func(c container) bool { return c.matches(root) }); i >= 0 {
		return containers[i].name
	}
	return ""
}

// findInContainer finds the policy in one of the containers. For any other document, it returns neither a policy nor an error.
func findInContainer(root *document.Value) (Policy, error) {
	for _, c := range containers {
		if c.matches(root) {
			return c.find(root)
		}
	}
	return Policy{}, nil
}

// policyIn returns the policy in a value, or ErrNoPolicy if the value is nil.
func policyIn(v *document.Value, at Attachment) (Policy, error) {
	if v == nil {
		return Policy{Attachment: at}, ErrNoPolicy
	}
	text, err := embeddedPolicy(v)
	return Policy{JSON: text, Attachment: at}, err
}

// textOf returns the text of a scalar, or an empty string if the value is nil.
func textOf(v *document.Value) string {
	if v == nil {
		return ""
	}
	return v.Text
}

// kindsOfAPIs maps the endpoint types to values of --kind.
var kindsOfAPIs = map[string]string{"PRIVATE": "private", "REGIONAL": "resource", "EDGE": "resource"}

// endpointTypeOf returns the type in an endpoint configuration, or an empty string if there is none.
func endpointTypeOf(configuration *document.Value) string {
	if types := configuration.Get("types"); types != nil && len(types.Items) == 1 {
		return strings.ToUpper(types.Items[0].Text)
	}
	return ""
}

func isPolicyVersion(root *document.Value) bool {
	return root.Get("PolicyVersion").Get("Document") != nil
}

func isRestAPI(root *document.Value) bool {
	return root.Get("policy") != nil || root.Get("id") != nil && root.Get("createdDate") != nil
}

func findInRestAPI(root *document.Value) (Policy, error) {
	return policyIn(root.Get("policy"), Attachment{
		Kind:     kindsOfAPIs[endpointTypeOf(root.Get("endpointConfiguration"))],
		Owner:    textOf(root.Get("id")),
		describe: func() description { return describeRestAPI(root) },
	})
}

func isDomainName(root *document.Value) bool {
	return root.Get("domainNameId") != nil || root.Get("policy") != nil && hasKey("domainName", "domainNameArn")(root)
}

func findInDomainName(root *document.Value) (Policy, error) {
	return policyIn(root.Get("policy"), Attachment{Kind: "private", IsOfDomain: true, Domain: DomainOf(textOf(root.Get("domainNameArn")))})
}

func findInDefinition(root *document.Value) (Policy, error) {
	if root.Get(policyExtension) == nil {
		// This is not ErrNoPolicy, because the API may get its policy from elsewhere.
		return Policy{}, errors.New("this is an OpenAPI definition, not a policy, " +
			"and it has no " + policyExtension + " at its top level; " + withoutPolicy)
	}
	at := Attachment{describe: func() description { return describeDefinition(root) }}
	if slices.ContainsFunc(endpointConfigurations(root), hasEndpoints) {
		at.Kind = "private"
	}
	return policyIn(root.Get(policyExtension), at)
}

// endpointConfigurations returns the values, each of which may be nil, in which a definition can configure its endpoints.
func endpointConfigurations(root *document.Value) (all []*document.Value) {
	locations := []*document.Value{root}
	if servers := root.Get("servers"); servers != nil {
		locations = append(locations, servers.Items...)
	}
	for _, location := range locations {
		all = append(all, location.Get("x-amazon-apigateway-endpoint-configuration"))
	}
	return all
}

// hasEndpoints reports whether an endpoint configuration has VPC endpoints, which only a private API can have.
func hasEndpoints(configuration *document.Value) bool {
	ids := configuration.Get("vpcEndpointIds")
	return ids != nil && (len(ids.Items) > 0 || ids.CallsFunction())
}

// findInEndpoints returns the policy of the only endpoint, or of the only one for execute-api.
func findInEndpoints(all []*document.Value) (Policy, error) {
	chosen := slices.DeleteFunc(slices.Clone(all), func(endpoint *document.Value) bool {
		service := endpoint.Get("ServiceName")
		return len(all) > 1 && service != nil && !servicehost.ServesAPIs(service.Text)
	})
	switch {
	case len(chosen) != 1:
		return Policy{}, fmt.Errorf("the file lists %d endpoints; describe one, with --vpc-endpoint-ids", len(all))
	case chosen[0].Get("PolicyDocument").IsNull():
		return Policy{}, errors.New("the endpoint has no PolicyDocument")
	}
	return policyIn(chosen[0].Get("PolicyDocument"), Attachment{Kind: "endpoint", Service: textOf(chosen[0].Get("ServiceName"))})
}
