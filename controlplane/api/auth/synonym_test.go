package auth

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ecrv1 "github.com/posternhq/postern/proto/postern/ecr/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A Deny on a resource applies however a request names the resource.
func TestDenyHoldsForEveryName(t *testing.T) {
	const (
		here     = ":eu-west-1:" + account + ":"
		stack    = "arn:aws:cloudformation" + here + "stack/prod/u1"
		set      = "arn:aws:cloudformation" + here + "changeSet/next/u2"
		function = "arn:aws:lambda" + here + "function:f"
		layer    = "arn:aws:lambda" + here + "layer:l:1"
		group    = "arn:aws:logs" + here + "log-group:g"
	)
	w := newWorld(t)
	w.regional(statev1.Type_TYPE_STACK, "prod/u1", &statev1.Stack{Stack: &cfnv1.Stack{StackId: new(stack)}, DriftDetection: "d1"})
	w.regional(statev1.Type_TYPE_CHANGE_SET, "u1/next/u2", &statev1.ChangeSet{
		Described: &cfnv1.DescribeChangeSetResponse{ChangeSetId: new(set), StackId: new(stack)},
	})
	w.regional(statev1.Type_TYPE_STACK_RESOURCE, "u1/P", &statev1.StackResource{State: &statev1.StackResourceState{PhysicalId: "p"}})
	w.regional(statev1.Type_TYPE_FUNCTION, "f", &statev1.Function{
		Configuration: &lambdav1.FunctionConfiguration{Layers: []*lambdav1.Layer{{Arn: new(layer)}}},
	})
	w.regional(statev1.Type_TYPE_RESOURCE, "a1/r1", &apigatewayv1.Resource{ResourceMethods: map[string]*apigatewayv1.Method{"ANY": {}}})
	everything := statement("Allow", "*", "*", "")
	for denied, requests := range map[string][]proto.Message{
		stack: {
			&cfnv1.DeleteStackRequest{StackName: new("prod")},
			&cfnv1.DeleteStackRequest{StackName: new("prod/other")},
			&cfnv1.ExecuteChangeSetRequest{ChangeSetName: new(set)},
			&cfnv1.DescribeChangeSetRequest{ChangeSetName: new(set), StackName: new("test")},
			&cfnv1.GetTemplateRequest{ChangeSetName: new(set)},
			&cfnv1.DescribeStackResourcesRequest{PhysicalResourceId: new("p")},
			&cfnv1.DescribeStackDriftDetectionStatusRequest{StackDriftDetectionId: new("d1")},
		},
		function: {
			&lambdav1.GetFunctionRequest{FunctionName: new(account + ":function:f")},
			&lambdav1.GetFunctionRequest{FunctionName: new("f"), Qualifier: new("1")},
			&lambdav1.UpdateFunctionCodeRequest{FunctionName: new(function + ":1")},
			&lambdav1.InvokeRequest{FunctionName: new("f:$LATEST")},
		},
		function + ":1": {
			&lambdav1.InvokeRequest{FunctionName: new("f"), Qualifier: new("01")},
			&lambdav1.DeleteFunctionRequest{FunctionName: new("f:+1")},
		},
		layer: {
			&lambdav1.GetLayerVersionRequest{LayerName: new("l"), VersionNumber: new("01")},
			&lambdav1.CreateFunctionRequest{FunctionName: new("g"), Layers: []string{"l:01"}},
			&lambdav1.GetFunctionRequest{FunctionName: new("f"), WithCode: true},
		},
		"arn:aws:ssm" + here + "parameter/a": {
			&ssmv1.GetParameterRequest{Name: new("arn:aws:ssm" + here + "parameter/a:2")},
			&ssmv1.GetParametersByPathRequest{Path: new("/a/")},
		},
		"arn:aws:ssm" + here + "parameter/a/*": {&ssmv1.GetParametersByPathRequest{Path: new("/a")}},
		group:                                  {&logsv1.TagResourceRequest{ResourceArn: new(group + ":*")}},
		group + ":log-stream:s":                {&logsv1.GetLogEventsRequest{LogGroupIdentifier: new("g:*"), LogStreamName: new("s")}},
		"arn:aws:ecr" + here + "repository/r": {
			&ecrv1.DescribeRepositoriesRequest{RepositoryNames: []string{"arn:aws:ecr" + here + "repository/r"}},
		},
		"arn:aws:route53:::hostedzone/Z1": {&route53v1.ListTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: "/hostedzone/Z1"}},
		"arn:aws:apigateway:eu-west-1::/restapis/a1/resources/r1/methods/ANY": {
			&apigatewayv1.TestInvokeMethodRequest{RestApiId: "a1", ResourceId: "r1", HttpMethod: "GET"},
		},
	} {
		for _, req := range requests {
			if got := w.refusal(req, everything, statement("Deny", "*", denied, "")); !strings.Contains(got, "explicit deny") {
				t.Errorf("%T %v passes a Deny on %s: %q", req, req, denied, got)
			}
			if got := w.refusal(req, everything, statement("Deny", "*", "arn:aws:sns:*:*:other", "")); got != "" {
				t.Errorf("%T %v is refused by a Deny on another resource: %s", req, req, got)
			}
		}
	}

	// The region of the signature chooses the partition, but global resources are the same in all of them.
	const admin = "arn:aws:iam::aws:policy/AdministratorAccess"
	for deny, req := range map[string]proto.Message{
		statement("Deny", "*", "arn:aws:s3:::b/*", ""):                             &s3v1.GetObjectRequest{Bucket: "b", Key: "k"},
		statement("Deny", "*", "arn:aws:iam::"+account+":user/boss", ""):           &iamv1.CreateAccessKeyRequest{UserName: new("boss")},
		statement("Deny", "*", "*", `{"ArnEquals":{"iam:PolicyARN":"`+admin+`"}}`): &iamv1.AttachUserPolicyRequest{UserName: new("dev"), PolicyArn: new(admin)},
	} {
		if got := w.refusalIn("cn-north-1", req, everything, deny); !strings.Contains(got, "explicit deny") {
			t.Errorf("%T in another partition passes %s: %q", req, deny, got)
		}
	}

	// A Deny on all other resources does not match the synonyms of the excluded resource.
	others := `{"Statement":{"Effect":"Deny","Action":"*","NotResource":"arn:aws:s3:::b/*"}}`
	if got := w.refusal(&s3v1.GetObjectRequest{Bucket: "b", Key: "k"}, everything, others); got != "" {
		t.Errorf("NotResource refuses the resource that it lists: %s", got)
	}
}
