// Package accesschange finds out how a change set would change who may call an API or use an endpoint.
package accesschange

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

const (
	// laterKnown is the placeholder in change sets for a value that is known only after the deployment.
	laterKnown = "{{changeSet:KNOWN_AFTER_APPLY}}"
	api        = "AWS::ApiGateway::RestApi"
)

// Of compares a resource's policy before and after a change, to find the requests that are newly
// allowed or denied. result is nil if the policy is unchanged or cannot be compared. note tells the user
// what was not compared, or that an API becomes public or private.
func Of(r *cfnv1.ResourceChange, stack string) (result *diff.Result, note string) {
	kind := r.GetResourceType()
	if kind == "AWS::CloudFormation::Stack" {
		return nil, "What changes inside the nested stack is not compared: name its template, and its name with --stack."
	}
	before, after := propertiesOf(r)
	old, next := before.written(), after.written()
	switch {
	case kind != api:
	case before.isPrivate() && !after.isPrivate():
		note = "The API becomes public: whoever its policy allows can call it from the internet."
	case !before.isPrivate() && after.isPrivate():
		note = "The API becomes private: only callers at endpoints reach it."
	case !reflect.DeepEqual(before["BodyS3Location"], after["BodyS3Location"]):
		note = "The definition in the bucket is not compared, nor a policy in it."
	}
	// Merging a definition does not remove the existing policy.
	if after["Mode"] == "merge" && before["Policy"] == nil && after.written() == "" {
		next = old
	}
	if strings.Contains(old+next, "****") {
		note = strings.TrimSpace(note + " **** stands for a parameter with NoEcho in the policy: a change of its value is not compared.")
	}
	if old == next {
		return nil, note
	}
	var options diff.Options
	switch kind {
	case "AWS::EC2::VPCEndpoint":
		options.Attachment = &diff.Attachment{Kind: policy.EndpointPolicy}
	case api:
		options.Attachment = diff.ToAPI(before.isPrivate() && after.isPrivate())
	}
	if arn := strings.Split(stack, ":"); kind == api && len(arn) == 6 {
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
	if strings.Contains(next, laterKnown) {
		note = strings.TrimSpace(note + " " + laterKnown + " stands for what only the deployment will know, such as the id of a new endpoint.")
	}
	return &compared, note
}

// properties contains the properties of a resource.
type properties map[string]any

// propertiesOf returns a resource's properties before and after a change. The old values come from the
// change's details, because its BeforeContext hides the ids of resources that will be deleted.
func propertiesOf(r *cfnv1.ResourceChange) (before, after properties) {
	context := struct{ Properties properties }{properties{}}
	// The cluster wrote this JSON, so it is valid.
	_ = json.Unmarshal([]byte(r.GetAfterContext()), &context)
	before = maps.Clone(context.Properties)
	for _, d := range r.GetDetails() {
		var was any
		if text := d.GetTarget().BeforeValue; text != nil && json.Unmarshal([]byte(*text), &was) != nil {
			was = *text
		}
		before[d.GetTarget().GetName()] = was
	}
	return before, context.Properties
}

func (p properties) in(name, member string) any {
	inner, _ := p[name].(map[string]any)
	return inner[member]
}

func (p properties) isPrivate() bool {
	return strings.Contains(fmt.Sprint(p.in("EndpointConfiguration", "Types"), p.in("Parameters", "endpointConfigurationTypes")), "PRIVATE")
}

// written returns the policy document in a resource's properties, or "" if there is none.
func (p properties) written() string {
	for _, v := range []any{p["Policy"], p["PolicyDocument"], p.in("Body", "x-amazon-apigateway-policy")} {
		if text, _ := v.(string); text != "" {
			return text
		} else if document, ok := v.(map[string]any); ok {
			// The value came from JSON, so encoding cannot fail.
			text, _ := json.Marshal(document)
			return string(text)
		}
	}
	return ""
}
