package console

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/posternhq/postern/internal/aws/lambda"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// ref refers to an object or a page. The template "ref" shows the label as a link, followed by the ID. Without a label,
// it shows the ID alone. Without a URL, it shows plain text.
type ref struct{ Label, ID, URL string }

// String returns the words by which a user knows the object.
func (r ref) String() string { return cmp.Or(r.Label, r.ID) }

func apiRef(id, name string) ref {
	return ref{Label: name, ID: id, URL: Prefix + "apis/" + url.PathEscape(id)}
}

func stageRef(api, stage string) ref {
	return ref{Label: stage, URL: apiRef(api, "").URL + "/stages/" + url.PathEscape(stage)}
}

func methodRef(api, resourceID, verb, path string) ref {
	return ref{ID: verb + " " + path, URL: apiRef(api, "").URL + "/methods/" + url.PathEscape(resourceID) + "/" + url.PathEscape(verb)}
}

func endpointRef(id, name string) ref {
	return ref{Label: name, ID: id, URL: Prefix + "endpoints/" + url.PathEscape(id)}
}

func vpcRef(id, name string) ref {
	return ref{Label: name, ID: id, URL: Prefix + "vpcs/" + url.PathEscape(id)}
}

// functionRef refers to a Lambda function by its name, its ARN or the URI of an integration that invokes it.
func functionRef(function string) ref {
	if arn, ok := lambda.ARNOf(function); ok {
		function = arn
	}
	name, qualifier := lambda.Split(function)
	r := ref{Label: strings.TrimSuffix(name+":"+qualifier, ":")}
	// A name with a stage variable stands for different functions in different stages.
	if !strings.Contains(name, "${") {
		r.URL = Prefix + "functions/" + url.PathEscape(name)
	}
	return r
}

// stackRef refers to a stack by its name or its ARN.
func stackRef(name string) ref {
	if _, rest, ok := strings.Cut(name, ":stack/"); ok {
		name, _, _ = strings.Cut(rest, "/")
	}
	return ref{Label: name, URL: Prefix + "stacks/" + url.PathEscape(name)}
}

// nameTag returns the value of the tag Name, or "".
func nameTag(tags []*ec2v1.Tag) string {
	for _, t := range tags {
		if t.GetKey() == "Name" {
			return t.GetValue()
		}
	}
	return ""
}

// stackOf returns the stack that created the object with an ID. It returns nil if no stack did, or if the user may not
// see the stack.
func (v *visit) stackOf(physicalID string) *ref {
	answer, err := cfnv1.NewCloudFormationClient(v).DescribeStackResources(v.ctx, &cfnv1.DescribeStackResourcesRequest{
		PhysicalResourceId: &physicalID,
	})
	if err != nil || len(answer.GetStackResources()) == 0 {
		return nil
	}
	return new(stackRef(answer.GetStackResources()[0].GetStackName()))
}

var integrationNames = map[string]string{
	"":           "None",
	"MOCK":       "Mock",
	"HTTP":       "HTTP",
	"HTTP_PROXY": "HTTP proxy",
	"AWS":        "AWS service",
	"AWS_PROXY":  "Lambda proxy",
}

// integrationName returns the name that AWS's console has for an integration type.
func integrationName(integrationType string) string {
	return cmp.Or(integrationNames[integrationType], integrationType)
}
