package auth

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	cloudcontrolv1 "github.com/posternhq/postern/proto/postern/cloudcontrol/v1"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const adminRole = "arn:aws:iam::111122223333:role/ops/admin"

// refusal returns the message with which the user dev is refused a request, or "" if the request is allowed.
func (w *world) refusal(req proto.Message, policies ...string) string {
	return w.refusalIn("eu-west-1", req, policies...)
}

func (w *world) refusalIn(region string, req proto.Message, policies ...string) string {
	w.t.Helper()
	w.user(policies...)
	g := w.guard()
	refused := g.allow(came(w.t, "x-postern-region", region), w.caller(g, "AKIADEV"), operation(w.t, req), req)
	if refused == nil {
		return ""
	}
	return refused.Message
}

// regional stores a record in the account and region of the tests.
func (w *world) regional(kind statev1.Type, id string, value proto.Message) {
	w.put(state.NewRecord(state.Key{Type: kind, Account: account, Region: "eu-west-1", ID: id}, value))
}

func TestPassRole(t *testing.T) {
	w := newWorld(t)
	w.put(state.NewRecord(identity.NamedKey(statev1.Type_TYPE_ROLE, account, "admin"), &statev1.Role{Name: "admin", Path: "/ops/"}))
	w.regional(statev1.Type_TYPE_AUTHORIZER, "a1/b", &apigatewayv1.Authorizer{AuthorizerCredentials: new(adminRole)})
	role := new(adminRole)
	replace := func(path string) []*awsv1.PatchOperation {
		return []*awsv1.PatchOperation{{Op: new("replace"), Path: &path, Value: role}}
	}
	const head = "openapi: 3.0.1\ninfo: {title: Shop}\n"
	integration := head + "paths: {/: {get: {x-amazon-apigateway-integration: {type: mock, credentials: '" + adminRole + "'}}}}"
	authorizer := head + "paths: {}\ncomponents: {securitySchemes: {who: {type: apiKey, name: Token, in: header, " +
		"x-amazon-apigateway-authtype: custom, x-amazon-apigateway-authorizer: {type: token, authorizerUri: 'arn:f', authorizerCredentials: '" + adminRole + "'}}}}"
	allButPassing := `{"Statement":{"Effect":"Allow","NotAction":"iam:PassRole","Resource":"*"}}`
	passingTo := func(service string) string {
		return statement("Allow", "iam:PassRole", adminRole, `{"StringEquals":{"iam:PassedToService":"`+service+`.amazonaws.com"}}`)
	}
	for service, requests := range map[string][]proto.Message{
		"cloudformation": {
			&cloudformationv1.CreateStackRequest{RoleArn: role},
			&cloudformationv1.UpdateStackRequest{RoleArn: role},
			&cloudformationv1.DeleteStackRequest{RoleArn: role},
			&cloudformationv1.CreateChangeSetRequest{RoleArn: role},
			&cloudformationv1.RollbackStackRequest{RoleArn: role},
			&cloudformationv1.ContinueUpdateRollbackRequest{RoleArn: role},
			&cloudcontrolv1.GetResourceRequest{RoleArn: role},
			&cloudcontrolv1.UpdateResourceRequest{RoleArn: role},
		},
		"lambda": {
			&lambdav1.CreateFunctionRequest{Role: role},
			&lambdav1.UpdateFunctionConfigurationRequest{Role: role},
			&lambdav1.CreateFunctionRequest{Role: new("arn:aws:iam::111122223333:role/app/ADMIN")},
			&lambdav1.CreateFunctionRequest{Role: new("arn:aws-cn:iam::111122223333:role/admin")},
		},
		"apigateway": {
			&apigatewayv1.PutIntegrationRequest{Credentials: role},
			&apigatewayv1.UpdateIntegrationRequest{PatchOperations: replace("/credentials")},
			&apigatewayv1.CreateAuthorizerRequest{AuthorizerCredentials: role},
			&apigatewayv1.UpdateAuthorizerRequest{PatchOperations: replace("/authorizerCredentials")},
			&apigatewayv1.UpdateAccountRequest{PatchOperations: replace("/cloudwatchRoleArn")},
			&apigatewayv1.ImportRestApiRequest{Body: []byte(integration)},
			&apigatewayv1.PutRestApiRequest{Body: []byte(authorizer)},
			&apigatewayv1.CreateRestApiRequest{CloneFrom: new("a1")},
		},
		"vpc-flow-logs": {&ec2v1.CreateFlowLogsRequest{DeliverLogsPermissionArn: role}},
		"ec2":           {&iamv1.AddRoleToInstanceProfileRequest{InstanceProfileName: new("p"), RoleName: new("admin")}},
	} {
		for _, req := range requests {
			if got := w.refusal(req, allButPassing, passingTo("sns")); !strings.Contains(got, "iam:PassRole on resource: "+adminRole+" ") {
				t.Errorf("%T %v without the permission: %q", req, req, got)
			}
			if got := w.refusal(req, allButPassing, passingTo(service)); got != "" {
				t.Errorf("%T %v with the permission: %s", req, req, got)
			}
		}
	}
	if got := w.refusal(&apigatewayv1.PutIntegrationRequest{Credentials: new("arn:aws:iam::*:user/*")}, allButPassing); got != "" {
		t.Errorf("the credentials of the API's caller are no role: %s", got)
	}
	foreign := &lambdav1.CreateFunctionRequest{Role: new("arn:aws:iam::444455556666:role/r")}
	if got := w.refusal(foreign, statement("Allow", "*", "*", "")); got != "Cross-account pass role is not allowed." {
		t.Errorf("a role of another account: %q", got)
	}
}

func TestResourceAccount(t *testing.T) {
	w := newWorld(t)
	for name, owner := range map[string]string{"ours": account, "theirs": "444455556666"} {
		w.put(state.NewRecord(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}, &s3v1.Bucket{Name: name, Account: owner}))
	}
	own := statement("Allow", "*", "*", `{"StringEquals":{"aws:ResourceAccount":"`+account+`"}}`)
	for req, allowed := range map[proto.Message]bool{
		&s3v1.PutObjectRequest{Bucket: "ours", Key: "k"}:   true,
		&s3v1.PutObjectRequest{Bucket: "theirs", Key: "k"}: false,
		&apigatewayv1.GetRestApiRequest{RestApiId: "a1"}:   true,
		&lambdav1.ListFunctionsRequest{}:                   true,
	} {
		if got := w.refusal(req, own); (got == "") != allowed {
			t.Errorf("%T %v: refusal %q, want allowed = %t", req, req, got, allowed)
		}
	}
}
