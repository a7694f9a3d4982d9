package stack

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

const (
	// laterKnown stands in change sets for what only the deployment will know.
	laterKnown = "{{changeSet:KNOWN_AFTER_APPLY}}"
	// open is what an endpoint without a policy allows, and an API that is not private.
	open = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}}`
	api  = "AWS::ApiGateway::RestApi"
)

// access compares the policies of a resource that changes, or says what it can't compare.
func access(r *cfnv1.ResourceChange, stack string) (result *diff.Result, note string) {
	changes := func(name string) bool {
		return slices.ContainsFunc(r.GetDetails(), func(d *cfnv1.ResourceChangeDetail) bool { return d.GetTarget().GetName() == name })
	}
	switch {
	case r.GetResourceType() == "AWS::CloudFormation::Stack":
		return nil, "What changes inside the nested stack is not compared: name its template, and its name with --stack."
	case changes("BodyS3Location"):
		note = "The definition in the bucket is not compared, nor a policy in it."
	}
	old, next := policyOf(r.GetResourceType(), r.GetBeforeContext()), policyOf(r.GetResourceType(), r.GetAfterContext())
	if old == next {
		return nil, note
	}
	var options diff.Options
	if arn := strings.Split(stack, ":"); r.GetResourceType() == api && len(arn) == 6 {
		options.Under = "arn:" + arn[1] + ":execute-api:" + arn[3] + ":" + arn[4] + ":" + r.GetPhysicalResourceId() + "/"
	}
	var documents [2]*policy.Document
	var err error
	for i, text := range []string{old, next} {
		if text != "" && err == nil {
			documents[i], err = policy.Parse([]byte(text))
		}
	}
	var compared diff.Result
	if err == nil {
		compared, err = diff.Compare(documents[0], documents[1], options)
	}
	if err != nil {
		return nil, "The policies can't be compared: " + err.Error()
	}
	if strings.Contains(old+next, laterKnown) {
		note = laterKnown + " stands for an id that comes or goes with the deployment, such as that of an endpoint."
		for _, w := range []*diff.Witness{compared.NewlyAllowed, compared.NewlyDenied, compared.NewlyExplicit, compared.NewlySilent} {
			if w != nil {
				w.Hypothetical = false // no id looks like that
			}
		}
	}
	return &compared, note
}

// policyOf returns the policy that holds for a resource with some properties, "" if that allows nothing.
func policyOf(kind, context string) string {
	var in struct {
		Properties struct {
			Policy, PolicyDocument, Body any
			EndpointConfiguration        struct{ Types []string }
		}
	}
	_ = json.Unmarshal([]byte(context), &in) // members that aren't known yet have other types
	p := in.Properties
	definition, _ := p.Body.(map[string]any)
	for _, v := range []any{p.Policy, p.PolicyDocument, definition["x-amazon-apigateway-policy"]} {
		if text, _ := v.(string); text != "" {
			return text
		} else if document, ok := v.(map[string]any); ok {
			text, _ := json.Marshal(document) // which came from JSON
			return string(text)
		}
	}
	if kind == "AWS::EC2::VPCEndpoint" || kind == api && !slices.Contains(p.EndpointConfiguration.Types, "PRIVATE") {
		return open
	}
	return ""
}
