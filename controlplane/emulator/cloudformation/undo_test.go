package cloudformation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// overwriting returns a template with settings that another stack can overwrite, and the resources that
// overwrite them.
func overwriting() (template, overwrites string) {
	const logs = `AccessLogSetting: {DestinationArn: "arn:aws:logs:us-west-2:123456789012:log-group:a", Format: $context.requestId}`
	apiRole := strings.Replace(trust, "lambda", "apigateway", 1)
	policies := "ManagedPolicyArns: [" + managed + "ReadOnlyAccess], Policies: [{PolicyName: it, PolicyDocument: " + strings.Replace(reading, "Get*", "Get%2A+", 1) + "}]"
	template = "Resources:" + aDeployment + aSubnet +
		declare("Logger", "IAM::Role", apiRole) + declare("Account", "ApiGateway::Account", "CloudWatchRoleArn: !GetAtt Logger.Arn") +
		declare("Response", "ApiGateway::GatewayResponse", `RestApiId: !Ref Api, ResponseType: THROTTLED, StatusCode: 418, ResponseParameters: {gatewayresponse.header.A: "'b'"}`) +
		strings.Replace(declare("Stage", "ApiGateway::Stage", "RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: dev, Description: ours, Variables: {a: b}, Tags: [{Key: a, Value: b}]", logs,
			"MethodSettings: [{ResourcePath: /~1a~1b, HttpMethod: GET, ThrottlingRateLimit: 0.5}, {ResourcePath: /, HttpMethod: PUT, MetricsEnabled: true}, {ResourcePath: /*, HttpMethod: '*', LoggingLevel: INFO}]"),
			"Properties", "DependsOn: Account, Properties", 1) +
		declare("Acl", "EC2::NetworkAcl", "VpcId: !Ref Vpc") + declare("Associated", "EC2::SubnetNetworkAclAssociation", "SubnetId: !Ref Subnet, NetworkAclId: !Ref Acl") +
		declare("Usual", "EC2::NetworkAclEntry", "NetworkAclId: !GetAtt Vpc.DefaultNetworkAcl, RuleNumber: 5, CidrBlock: 10.0.0.0/8, RuleAction: deny, Protocol: -1") +
		declare("Group", "EC2::SecurityGroup", "GroupDescription: ours, VpcId: !Ref Vpc") +
		declare("Role", "IAM::Role", "RoleName: worker", trust, policies) + declare("Team", "IAM::Group", "GroupName: team", policies) + declare("User", "IAM::User", "UserName: ada, Groups: [!Ref Team]", policies) +
		declare("Function", "Lambda::Function", "FunctionName: orders", code) +
		declare("Events", "Lambda::EventInvokeConfig", `FunctionName: !Ref Function, Qualifier: $LATEST, MaximumRetryAttempts: 1, DestinationConfig: {OnFailure: {Destination: !GetAtt Function.Arn}}`) +
		declare("Bucket", "S3::Bucket", "BucketName: things") + declare("Readers", "S3::BucketPolicy", "Bucket: !Ref Bucket, PolicyDocument: "+reading) + "\nOutputs:"
	for _, id := range strings.Fields("Api Vpc Subnet Group") {
		template += fmt.Sprintf("\n  %s: {Value: !Ref %[1]s, Export: {Name: %[1]s}}", id)
	}
	return template, declare("OtherLogger", "IAM::Role", apiRole) + declare("OtherAccount", "ApiGateway::Account", "CloudWatchRoleArn: !GetAtt OtherLogger.Arn") +
		declare("OtherResponse", "ApiGateway::GatewayResponse", "RestApiId: !ImportValue Api, ResponseType: THROTTLED, StatusCode: 420") +
		declare("OtherDeployment", "ApiGateway::Deployment", "RestApiId: !ImportValue Api, StageName: dev",
			"StageDescription: {Description: theirs, Variables: {a: c, d: e}, Tags: [{Key: a, Value: c}], TracingEnabled: true, ThrottlingBurstLimit: 3, CanarySetting: {PercentTraffic: 5}, "+strings.Replace(logs, ":a", ":b", 1)+"}") +
		declare("OtherAcl", "EC2::NetworkAcl", "VpcId: !ImportValue Vpc") + declare("OtherAssociated", "EC2::SubnetNetworkAclAssociation", "SubnetId: !ImportValue Subnet, NetworkAclId: !Ref OtherAcl") +
		declare("OtherRule", "EC2::SecurityGroupEgress", "GroupId: !ImportValue Group", https) +
		declare("OtherPolicy", "IAM::Policy", "PolicyName: it, Roles: [worker], Groups: [team], Users: [ada], PolicyDocument: "+writing) +
		declare("OtherEvents", "Lambda::EventInvokeConfig", "FunctionName: orders, Qualifier: $LATEST, MaximumEventAgeInSeconds: 60") +
		declare("OtherReaders", "S3::BucketPolicy", "Bucket: things, PolicyDocument: "+writing)
}

func (s stacks) undoEntries() (n int) {
	s.Helper()
	v, err := s.store.ReadView(within(s.T, time.Minute))
	s.must(nil, err)
	for range v.All(statev1.Type_TYPE_STACK_UNDO) {
		n++
	}
	return n
}

// Every kind of rollback restores the settings that a deployment took from another stack.
func TestRollbackPutsBackWhatOthersHad(t *testing.T) {
	if testing.Short() {
		t.Skip("it rolls a large stack back five times")
	}
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template, overwrites := overwriting()
	idle := "Resources:" + declare("Idle", "CDK::Metadata")
	s.deploy("base", template, "CREATE_COMPLETE")
	s.deploy("shop", idle, "CREATE_COMPLETE")
	made, failing := s.made(), idle+overwrites+failsLast

	s.deploy("first", failing, "ROLLBACK_COMPLETE")
	s.has("after a creation", made)

	second, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("second"), TemplateBody: &failing, OnFailure: new("DELETE"), Capabilities: []string{"CAPABILITY_IAM"}})
	s.must(nil, err)
	s.ends(second.GetStackId(), "DELETE_COMPLETE")
	s.has("after a deletion on failure", made)

	s.deploy("shop", failing, "UPDATE_ROLLBACK_COMPLETE")
	s.has("after an update", made)

	s.failWithoutRollback("shop", failing)
	s.failWithoutRollback("shop", strings.NewReplacer("420", "421", "Put*", "List*", "theirs", "others").Replace(failing))
	s.must(s.RollbackStack(t.Context(), &cloudformationv1.RollbackStackRequest{StackName: new("shop")}))
	s.ends("shop", "UPDATE_ROLLBACK_COMPLETE")
	s.has("after two updates", made)

	s.put("/templates", "")
	s.put("/templates/inner", "Resources:"+overwrites)
	made = s.made()
	s.deploy("shop", idle+declare("Inner", "CloudFormation::Stack", `TemplateURL: "https://templates.s3.amazonaws.com/inner"`)+failsLast, "UPDATE_ROLLBACK_COMPLETE")
	s.has("after a nested stack", made)

	if reasons := s.reasons("first") + s.reasons("shop"); strings.Contains(reasons, "resource(s) failed") || strings.Contains(reasons, "DELETE_FAILED") {
		t.Errorf("not all was made and deleted: %s", reasons)
	}
	if n := s.undoEntries(); n > 0 {
		t.Errorf("the undo log still has %d entries", n)
	}
	// The deletion uses the new ID of the stack's network ACL association.
	s.delete("base", "DELETE_COMPLETE")
}

// The parts that another stack added to an API are restored with their IDs, which that stack needs for its
// deletion.
func TestRollbackPutsBackPartsOfOthers(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := func(path string) string {
		return "Resources:" + declare("Api", "ApiGateway::RestApi", `Body: {openapi: 3.0.1, info: {title: shop, version: "1"}, paths: {`+path+`: {get: {x-amazon-apigateway-integration: {type: mock}}}}}`) +
			"\nOutputs:\n  Api: {Value: !Ref Api, Export: {Name: Api}}\n  Root: {Value: !GetAtt Api.RootResourceId, Export: {Name: Root}}"
	}
	s.deploy("base", template("/pets"), "CREATE_COMPLETE")
	s.deploy("more", "Resources:"+declare("Toys", "ApiGateway::Resource", "RestApiId: !ImportValue Api, ParentId: !ImportValue Root, PathPart: toys")+
		declare("Check", "ApiGateway::RequestValidator", "RestApiId: !ImportValue Api, ValidateRequestBody: true")+
		declare("List", "ApiGateway::Method", "RestApiId: !ImportValue Api, ResourceId: !Ref Toys, HttpMethod: GET, RequestValidatorId: !Ref Check"), "CREATE_COMPLETE")
	made := s.made()
	s.deploy("base", template("/cats")+strings.Replace(strings.TrimSuffix(failsLast, "}"), "Outputs: {", "  ", 1), "UPDATE_ROLLBACK_COMPLETE")
	if s.has("rolled back", made); s.drifted("more") != "" {
		t.Errorf("drifted: %s", s.drifted("more"))
	}
}

// A stage that an update deleted is restored to its usage plans.
func TestRollbackPutsAStageBackInItsPlans(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := func(stage string) string {
		return "Resources:" + anAPI + strings.Replace(declare("Deployment", "ApiGateway::Deployment", "RestApiId: !Ref Api, StageName: "+stage), "Properties", "DependsOn: Root, Properties", 1) +
			strings.Replace(declare("Plan", "ApiGateway::UsagePlan", "Throttle: {RateLimit: 9, BurstLimit: 9}, ApiStages: [{ApiId: !Ref Api, Stage: dev, Throttle: {//PUT: {RateLimit: 1.5, BurstLimit: 2}}}]"), "Properties", "DependsOn: Deployment, Properties", 1)
	}
	s.deploy("shop", template("dev"), "CREATE_COMPLETE")
	made := s.made()
	s.deploy("shop", template("live")+failsLast, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", made)
	s.deploy("shop", strings.Replace(template("live"), "Stage: dev", "Stage: live", 1), "UPDATE_COMPLETE")
}

// A deployment whose description is rejected is removed, and the stage that it took over is restored.
func TestFailedDeploymentLeavesNothing(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := func(id, description string) string {
		return "Resources:" + anAPI + strings.Replace(declare(id, "ApiGateway::Deployment", "RestApiId: !Ref Api, StageName: dev", description), "Properties", "DependsOn: Root, Properties", 1)
	}
	s.deploy("shop", template("A", "Description: first"), "CREATE_COMPLETE")
	made := s.made()
	s.deploy("shop", template("B", "StageDescription: {Variables: {a: b}, CacheTtlInSeconds: 99999}"), "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", made)
	all, err := apigatewayv1.NewApiGatewayClient(s.node.Conn()).GetDeployments(t.Context(), &apigatewayv1.GetDeploymentsRequest{RestApiId: s.physical("shop", "Api")})
	if err != nil || len(all.GetItem()) != 1 {
		t.Errorf("the deployments are %v, %v", all, err)
	}
}

// A resource that a cleanup partly deleted is complete again when a template declares it again.
func TestLeftoverIsMadeAnew(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	iam := iamv1.NewIAMClient(s.node.Conn())
	idle := "Resources:" + declare("Idle", "CDK::Metadata")
	template := idle + declare("Role", "IAM::Role", "RoleName: worker", trust, "Policies: [{PolicyName: it, PolicyDocument: "+reading+"}]")
	s.deploy("shop", template, "CREATE_COMPLETE")
	made := s.made()
	s.must(iam.AttachRolePolicy(t.Context(), &iamv1.AttachRolePolicyRequest{RoleName: new("worker"), PolicyArn: new(managed + "ReadOnlyAccess")}))
	s.deploy("shop", idle, "UPDATE_COMPLETE")
	s.must(iam.DetachRolePolicy(t.Context(), &iamv1.DetachRolePolicyRequest{RoleName: new("worker"), PolicyArn: new(managed + "ReadOnlyAccess")}))
	s.deploy("shop", template, "UPDATE_COMPLETE")
	s.has("with the role again", made)
}

// A resource that a rollback retains keeps the settings that it made.
func TestRollbackLeavesWhatIsRetained(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	s.deploy("base", "Resources:"+declare("Role", "IAM::Role", "RoleName: worker", trust, "Policies: [{PolicyName: it, PolicyDocument: "+reading+"}]"), "CREATE_COMPLETE")
	policy := declare("Policy", "IAM::Policy", "PolicyName: it, Roles: [worker], PolicyDocument: "+writing)
	s.deploy("shop", "Resources:"+strings.Replace(policy, "Properties", "DeletionPolicy: Retain, Properties", 1)+failsLast, "ROLLBACK_COMPLETE")
	found, err := iamv1.NewIAMClient(s.node.Conn()).GetRolePolicy(t.Context(), &iamv1.GetRolePolicyRequest{RoleName: new("worker"), PolicyName: new("it")})
	if err != nil || !strings.Contains(found.GetPolicyDocument(), "Put") {
		t.Errorf("the role has %v, %v", found, err)
	}
}

// A setting that cannot be restored fails the rollback. The rollback reports the setting, and can be
// continued without it.
func TestRollbackNamesWhatItCannotPutBack(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	account := func(role string) string {
		return declare(role, "IAM::Role", "RoleName: "+role, strings.Replace(trust, "lambda", "apigateway", 1)) + declare("Account", "ApiGateway::Account", "CloudWatchRoleArn: !GetAtt "+role+".Arn")
	}
	idle := "Resources:" + declare("Idle", "CDK::Metadata")
	s.deploy("base", "Resources:"+account("One"), "CREATE_COMPLETE")
	s.deploy("shop", idle, "CREATE_COMPLETE")
	s.failWithoutRollback("shop", idle+account("Two")+failsLast)
	s.must(iamv1.NewIAMClient(s.node.Conn()).DeleteRole(t.Context(), &iamv1.DeleteRoleRequest{RoleName: new("One")}))
	s.must(s.RollbackStack(t.Context(), &cloudformationv1.RollbackStackRequest{StackName: new("shop")}))
	s.ends("shop", "UPDATE_ROLLBACK_FAILED")
	const want = `A setting that [Account] overwrote could not be restored: Resource handler returned message: "The role ARN`
	if reason := s.describe("shop").GetStackStatusReason(); !strings.HasPrefix(reason, want) {
		t.Errorf("the reason is %q", reason)
	}
	s.must(s.ContinueUpdateRollback(t.Context(), &cloudformationv1.ContinueUpdateRollbackRequest{StackName: new("shop"), ResourcesToSkip: []string{"Account"}}))
	s.ends("shop", "UPDATE_ROLLBACK_COMPLETE")
}

// The account still stores the ARN of a deleted role. A rollback does not try to restore that ARN.
func TestRollbackAfterADeletedLogRole(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := "Resources:" + declare("Role", "IAM::Role", strings.Replace(trust, "lambda", "apigateway", 1)) + declare("Account", "ApiGateway::Account", "CloudWatchRoleArn: !GetAtt Role.Arn")
	s.deploy("shop", template, "CREATE_COMPLETE")
	s.delete("shop", "DELETE_COMPLETE")
	s.deploy("shop", template+failsLast, "ROLLBACK_COMPLETE")
}

// A rollback preserves manual settings that the update did not change.
func TestRollbackLeavesWhatItHasNotChanged(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	client := apigatewayv1.NewApiGatewayClient(s.node.Conn())
	template := func(stage string) string {
		return "Resources:" + strings.Replace(anAPI, "Name: shop", "Name: shop, Description: "+stage, 1) +
			strings.Replace(declare("Deployment", "ApiGateway::Deployment", "RestApiId: !Ref Api, StageName: "+stage), "Properties", "DependsOn: Root, Properties", 1)
	}
	s.deploy("shop", template("dev"), "CREATE_COMPLETE")
	api := s.physical("shop", "Api")
	byHand, err := client.CreateDeployment(t.Context(), &apigatewayv1.CreateDeploymentRequest{RestApiId: api, StageName: new("dev")})
	s.must(nil, err)
	s.failWithoutRollback("shop", template("live")+failsLast)
	s.must(client.UpdateRestApi(t.Context(), &apigatewayv1.UpdateRestApiRequest{RestApiId: api, PatchOperations: []*awsv1.PatchOperation{
		{Op: new("replace"), Path: new("/policy"), Value: new(`{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}}`)},
	}}))
	s.must(s.RollbackStack(t.Context(), &cloudformationv1.RollbackStackRequest{StackName: new("shop")}))
	s.ends("shop", "UPDATE_ROLLBACK_COMPLETE")
	if stage, err := client.GetStage(t.Context(), &apigatewayv1.GetStageRequest{RestApiId: api, StageName: "dev"}); err != nil || stage.GetDeploymentId() != byHand.GetId() {
		t.Errorf("the stage is %v, %v, want the deployment %s", stage, err, byHand.GetId())
	}
	if found, err := client.GetRestApi(t.Context(), &apigatewayv1.GetRestApiRequest{RestApiId: api}); err != nil || !strings.Contains(found.GetPolicy(), "Deny") {
		t.Errorf("the API is %v, %v", found, err)
	}
}

// A rule that cannot be created removes nothing from its group, even if no rollback follows.
func TestFailedStepTakesNothing(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	group := func(more ...string) string {
		return "Resources:" + aVPC + declare("Group", "EC2::SecurityGroup", append(more, "GroupDescription: ours, VpcId: !Ref Vpc")...)
	}
	wrong := strings.Replace(https, "/16", "/99", 1)
	s.deploy("net", group(), "CREATE_COMPLETE")
	made := s.made()
	for _, next := range []string{group() + declare("Rule", "EC2::SecurityGroupEgress", "GroupId: !Ref Group", wrong), group("SecurityGroupEgress: [{" + wrong + "}]")} {
		s.failWithoutRollback("net", next)
		s.has("after "+next, made)
		s.deploy("net", group(), "UPDATE_COMPLETE")
	}
}

// A failed step restores the state that earlier attempts produced, not the state before those attempts.
func TestFailedStepLeavesEarlierAttempts(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := func(rule, body string) string {
		return "Resources:" + aVPC + declare("Group", "EC2::SecurityGroup", "GroupDescription: ours, VpcId: !Ref Vpc, SecurityGroupEgress: [{"+rule+"}]") +
			declare("Api", "ApiGateway::RestApi", `Policy: {Statement: {Effect: Deny, Principal: "*", Action: "*", Resource: "*"}}, Body: {openapi: 3.0.1, info: {title: t, version: "1"}, paths: {`+body) +
			declare("Own", "ApiGateway::Resource", "RestApiId: !Ref Api, ParentId: !GetAtt Api.RootResourceId, PathPart: own") + failsLast
	}
	s.deploy("shop", "Resources:"+aVPC, "CREATE_COMPLETE")
	s.failWithoutRollback("shop", template(https, "}}"))
	made := s.made()
	for _, next := range []string{template(strings.Replace(https, "/16", "/99", 1), "}}"), template(https, "/new: {}}}, MinimumCompressionSize: -7")} {
		s.failWithoutRollback("shop", next)
		s.has("after "+next, made)
	}
}

// A nested stack rolls back on its own if its parent has no state to roll back to.
func TestNestedStackHasItsOwnUndoLog(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	inner := func(description string) string {
		return "Resources:" + declare("Role", "IAM::Role", "RoleName: worker", trust, "Policies: [{PolicyName: it, PolicyDocument: "+reading+"}]") +
			declare("Api", "ApiGateway::RestApi", "Description: "+description, `Policy: {Statement: {Effect: Deny, Principal: "*", Action: "*", Resource: "*"}}, Body: {openapi: 3.0.1, info: {title: t, version: "1"}, paths: {}}`)
	}
	outer := func(key string) string {
		return "Resources:" + declare("Inner", "CloudFormation::Stack", `TemplateURL: "https://templates.s3.amazonaws.com/`+key+`"`) + failsLast
	}
	s.put("/templates", "")
	s.put("/templates/good", inner("a"))
	s.put("/templates/bad", inner("b")+declare("Policy", "IAM::Policy", "PolicyName: it, Roles: [!Ref Role], PolicyDocument: "+writing)+failsLast)
	s.must(s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(outer("good")), DisableRollback: new(true), Capabilities: []string{"CAPABILITY_NAMED_IAM"}}))
	s.ends("shop", "CREATE_FAILED")
	made := s.made()
	s.deploy("shop", outer("bad"), "UPDATE_FAILED")
	s.has("after the rollback of the nested stack", made)
}

// A stage that an update took over returns to its previous deployment without being recreated.
func TestRollbackHandsAStageBack(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	client := apigatewayv1.NewApiGatewayClient(s.node.Conn())
	template := func(stage string) string {
		return "Resources:" + anAPI + strings.Replace(declare("Deployment", "ApiGateway::Deployment", "RestApiId: !Ref Api, StageName: "+stage), "Properties", "DependsOn: Root, Properties", 1)
	}
	s.deploy("shop", template("dev"), "CREATE_COMPLETE")
	api := s.physical("shop", "Api")
	s.must(client.CreateDeployment(t.Context(), &apigatewayv1.CreateDeploymentRequest{RestApiId: api, StageName: new("live")}))
	s.deploy("domain", "Resources:"+declare("Domain", "ApiGateway::DomainName", `DomainName: example.com, CertificateArn: "arn:aws:acm:us-east-1:123456789012:certificate/c"`)+
		// The mapping prevents the stage from being deleted.
		declare("Mapping", "ApiGateway::BasePathMapping", "DomainName: !Ref Domain, Stage: live, RestApiId: '"+api+"'"), "CREATE_COMPLETE")
	made := s.made()
	s.deploy("shop", template("live")+failsLast, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", made)
}
