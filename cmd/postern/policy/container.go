package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// findInContainer finds the policy in an OpenAPI definition, a serverless.yml or the output of the AWS CLI. For any other
// document, it returns neither a policy nor an error.
func findInContainer(root *document.Value) (policyText, error) {
	if endpoints := root.Get("VpcEndpoints"); endpoints != nil {
		return findInEndpoints(endpoints.Items)
	}
	provider := cmp.Or(root.Get("provider"), root)
	if statements := cmp.Or(provider.Get("apiGateway").Get("resourcePolicy"), provider.Get("resourcePolicy")); statements != nil {
		return findInServerless(provider, statements)
	}
	if endpoint := cmp.Or(root.Get("VpcEndpoint"), root); endpoint.Get("VpcEndpointId") != nil {
		return findInEndpoints([]*document.Value{endpoint})
	}
	for _, place := range []struct {
		policy *document.Value
		attachment
	}{
		{root.Get("policy"), attachmentToAPI(root)},
		{root.Get("x-amazon-apigateway-policy"), attachmentToDefinition(root)},
		{root.Get("PolicyDocument"), attachment{kind: "identity", isOfRole: root.Get("RoleName") != nil}},
		{root.Get("PolicyVersion").Get("Document"), attachment{kind: "identity"}},
	} {
		if place.policy != nil {
			found, err := embeddedPolicy(place.policy)
			return policyText{json: found, attachment: place.attachment}, err
		}
	}
	switch {
	case root.Get("id") != nil && root.Get("createdDate") != nil:
		return policyText{attachment: attachmentToAPI(root)}, errNoPolicy
	case root.Get("openapi") != nil || root.Get("swagger") != nil:
		// This is not errNoPolicy, because the API may get its policy from elsewhere.
		return policyText{}, errors.New("this is an OpenAPI definition, not a policy, " +
			"and it has no x-amazon-apigateway-policy at its top level")
	case root.Get("service") != nil && root.Get("provider") != nil:
		return policyText{}, errors.New("this Serverless configuration has no provider.apiGateway.resourcePolicy")
	}
	return policyText{}, nil
}

// kindOfAPI returns the value of --kind for an API's endpoint type, which may be nil.
func kindOfAPI(endpointType *document.Value) string {
	if endpointType == nil {
		return ""
	}
	return map[string]string{"PRIVATE": "private", "REGIONAL": "resource", "EDGE": "resource"}[strings.ToUpper(endpointType.Text)]
}

func attachmentToAPI(api *document.Value) (a attachment) {
	if id := api.Get("id"); id != nil {
		a.owner = id.Text
	}
	if types := api.Get("endpointConfiguration").Get("types"); types != nil && len(types.Items) == 1 {
		a.kind = kindOfAPI(types.Items[0])
	}
	return a
}

// attachmentToDefinition relies on only a private API having VPC endpoints.
func attachmentToDefinition(root *document.Value) attachment {
	places := []*document.Value{root}
	if servers := root.Get("servers"); servers != nil {
		places = append(places, servers.Items...)
	}
	for _, place := range places {
		if ids := place.Get("x-amazon-apigateway-endpoint-configuration").Get("vpcEndpointIds"); ids != nil && len(ids.Items) > 0 {
			return attachment{kind: "private"}
		}
	}
	return attachment{}
}

// findInEndpoints returns the policy of the only endpoint, or of the only one for execute-api.
func findInEndpoints(all []*document.Value) (policyText, error) {
	chosen := slices.DeleteFunc(slices.Clone(all), func(endpoint *document.Value) bool {
		service := endpoint.Get("ServiceName")
		return len(all) > 1 && service != nil && !strings.HasSuffix(service.Text, ".execute-api")
	})
	switch {
	case len(chosen) != 1:
		return policyText{}, fmt.Errorf("the file lists %d endpoints; describe one, with --vpc-endpoint-ids", len(all))
	case chosen[0].Get("PolicyDocument").IsNull():
		return policyText{}, errors.New("the endpoint has no PolicyDocument")
	}
	found, err := embeddedPolicy(chosen[0].Get("PolicyDocument"))
	return policyText{json: found, attachment: attachment{kind: "endpoint"}}, err
}

// serverlessVariable matches the start of a value that the Serverless Framework substitutes.
var serverlessVariable = pattern.Lazy(`\$\{((self|opt|env|param|sls|ssm|cf|file)[:(.]|aws:(accountId|region)\b)[^}"]{0,100}\}?`)

// findInServerless completes a list of statements as the Serverless Framework does.
func findInServerless(provider, statements *document.Value) (policyText, error) {
	w := alignedJSON{line: 1, column: 1}
	w.write(`{"Version":"2012-10-17","Statement":`)
	err := w.writeValue(statements)
	w.write("}")
	if variable := serverlessVariable().Find(w.out); variable != nil {
		err = fmt.Errorf("the policy has the variable %s; pass the output of `serverless print`", variable)
	}
	return policyText{json: w.out, attachment: attachment{kind: kindOfAPI(provider.Get("endpointType"))}}, err
}
