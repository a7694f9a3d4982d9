package cloudformation_test

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation"
	"github.com/posternhq/postern/controlplane/service"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	cloudcontrolv1 "github.com/posternhq/postern/proto/postern/cloudcontrol/v1"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/poll"
)

// An export is protected exactly as long as another stack imports it, under any name.
func TestStackExports(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = `
Parameters: {From: {Type: String, Default: ""}, Value: {Type: String, Default: one}}
Conditions: {First: !Equals [!Ref From, ""]}
Resources:
  It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !If [First, none, {Fn::ImportValue: !Sub "${From}-out"}]}}
Outputs:
  Out: {Value: !Ref Value, Export: {Name: !Sub "${AWS::StackName}-out"}}
  Own: {Value: !Ref Value, Export: {Name: !If [First, first, second]}}
`
	s.deploy("base", template, "CREATE_COMPLETE")
	s.deploy("user", template, "CREATE_COMPLETE", "From", "base")
	_, err := s.UpdateStack(t.Context(), &cloudformationv1.UpdateStackRequest{StackName: new("user"), TemplateBody: new(template), Parameters: parameters("From", "base")})
	if err == nil || !strings.Contains(err.Error(), "No updates are to be performed.") {
		t.Errorf("the same template with the same import: %v", err)
	}
	s.deploy("base", template, "UPDATE_ROLLBACK_COMPLETE", "Value", "two")
	if base := s.describe("base"); base.GetParameters()[1].GetParameterValue() != "one" || !strings.Contains(s.reasons("base"), "Export base-out cannot be updated as it is in use by user") {
		t.Errorf("parameters = %v, want the value one restored because the export is in use; reasons:%s",
			base.GetParameters(), s.reasons("base"))
	}
	s.delete("base", "UPDATE_ROLLBACK_COMPLETE")
	events, err := s.DescribeStackEvents(t.Context(), &cloudformationv1.DescribeStackEventsRequest{StackName: new("base")})
	if s.must(nil, err); !strings.Contains(events.GetStackEvents()[0].GetResourceStatusReason(), "cannot be deleted as it is in use") || events.GetStackEvents()[1].GetResourceStatus() != "DELETE_IN_PROGRESS" {
		t.Errorf("the newest events are %v, want a refusal because of a use", events.GetStackEvents()[:2])
	}
	s.delete("user", "DELETE_COMPLETE")
	s.deploy("base", template, "UPDATE_COMPLETE", "Value", "two")
	s.delete("base", "DELETE_COMPLETE")
}

// The resources that a failed update created in a new VPC are deleted before the VPC. The deletion policies
// come from the template that is in effect.
func TestStackReplacementRollsBack(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = `
Resources:
  Kept: {Type: AWS::SSM::Parameter, DeletionPolicy: %s, Properties: {Name: kept, Type: String, Value: x}}
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.%d.0.0/16}}
`
	const more = `  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.2.0.0/24}}
  Wrong: {Type: AWS::EC2::Subnet, DependsOn: Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.3.0.0/24}}
`
	s.deploy("net", fmt.Sprintf(template, "Delete", 1), "CREATE_COMPLETE")
	s.deploy("net", fmt.Sprintf(template, "Retain", 1), "UPDATE_COMPLETE")
	before := s.made()
	s.deploy("net", fmt.Sprintf(template, "Delete", 2)+more, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", before)
	s.delete("net", "DELETE_COMPLETE")
	if !slices.Contains(s.made(), ".key.id = kept") {
		t.Errorf("the parameter was not retained: %v", s.made())
	}
}

// A resource that an update replaced is deleted before the resource that contained it, even if the new
// template no longer has that container.
func TestStackCleansUpInOrder(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = "Resources: {%s: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.0.0.0/16}}, Group: {Type: AWS::EC2::SecurityGroup, Properties: {GroupDescription: ours, VpcId: !Ref %[1]s}}}"
	s.deploy("net", fmt.Sprintf(template, "A"), "CREATE_COMPLETE")
	for _, vpc := range []string{"Z", "A"} {
		if s.deploy("net", fmt.Sprintf(template, vpc), "UPDATE_COMPLETE"); s.reasons("net") != "" {
			t.Error(s.reasons("net"))
		}
	}
	failing := fmt.Sprintf(strings.TrimSuffix(template, "}")+", Wrong: {Type: AWS::EC2::VPC, DependsOn: Group}}", "Z")
	s.must(s.UpdateStack(t.Context(), &cloudformationv1.UpdateStackRequest{StackName: new("net"), TemplateBody: &failing, DisableRollback: new(true)}))
	s.ends("net", "UPDATE_FAILED")
	if s.deploy("net", fmt.Sprintf(template, "Z"), "UPDATE_COMPLETE"); strings.Contains(s.reasons("net"), "DELETE_FAILED") {
		t.Error(s.reasons("net"))
	}
}

// An egress rule replaces a security group's allow-all rule, even if the egress rule is a separate
// resource.
func TestStackEgressRule(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const (
		group = "Resources:" + aVPC + "\n  Group: {Type: AWS::EC2::SecurityGroup, Properties: {GroupDescription: ours, VpcId: !Ref Vpc}}"
		all   = "\n  All: {Type: AWS::EC2::SecurityGroupEgress, Properties: {GroupId: !Ref Group, IpProtocol: -1, CidrIp: 0.0.0.0/0}}"
		near  = "\n  It: {Type: AWS::EC2::SecurityGroupEgress, Properties: {GroupId: !Ref Group, IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.9.0.0/16}}"
	)
	for _, c := range [][3]string{
		{"", "CREATE_COMPLETE", "0.0.0.0/0"}, {near + fails, "UPDATE_ROLLBACK_COMPLETE", "0.0.0.0/0"}, {near, "UPDATE_COMPLETE", "10.9.0.0/16"}, {"", "UPDATE_COMPLETE", ""},
		{all + near, "UPDATE_COMPLETE", "0.0.0.0/0 10.9.0.0/16"},
	} {
		s.deploy("net", group+c[0], c[1])
		is, err := ec2v1.NewEC2Client(s.node.Conn()).DescribeSecurityGroups(t.Context(), &ec2v1.DescribeSecurityGroupsRequest{GroupIds: []string{s.physical("net", "Group")}})
		s.must(nil, err)
		if got := slices.Sorted(slices.Values(regexp.MustCompile(`[\d.]+/\d+`).FindAllString(is.String(), -1))); strings.Join(got, " ") != c[2] {
			t.Errorf("with %s, the group reaches %v, want %s", c[0], got, c[2])
		}
	}
}

// A resource's attributes reflect its state after an update.
func TestStackAttributesFollowAnUpdate(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = `
Outputs: {Name: {Value: !GetAtt It.%sDomainName}}
Resources: {It: {Type: AWS::ApiGateway::DomainName, Properties: {DomainName: it.example, %s: "arn:aws:acm:%s:123456789012:certificate/c", EndpointConfiguration: {Types: [%s]}}}}`
	s.deploy("shop", fmt.Sprintf(template, "Regional", "RegionalCertificateArn", "us-west-2", "REGIONAL"), "CREATE_COMPLETE")
	s.deploy("shop", fmt.Sprintf(template, "Distribution", "CertificateArn", "us-east-1", "EDGE"), "UPDATE_COMPLETE")
	if name := s.describe("shop").GetOutputs()[0].GetOutputValue(); !strings.Contains(name, "cloudfront") {
		t.Errorf("the distribution is %q", name)
	}
}

// A resource and its replacement cannot coexist under the same name.
func TestStackKeepsANamedResource(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = "Resources: {It: {Type: AWS::IAM::InstanceProfile, Properties: {InstanceProfileName: %s, Path: %s, Roles: []}}}"
	s.deploy("shop", fmt.Sprintf(template, "one", "/"), "CREATE_COMPLETE")
	if s.deploy("shop", fmt.Sprintf(template, "one", "/a/"), "UPDATE_ROLLBACK_COMPLETE"); !strings.Contains(s.reasons("shop"), "Rename one and update the stack again.") {
		t.Error(s.reasons("shop"))
	}
	s.deploy("shop", fmt.Sprintf(template, "two", "/a/"), "UPDATE_COMPLETE")
}

// A change set can be executed only once.
func TestChangeSetIsSpent(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	s.ends(s.execute(&cloudformationv1.CreateChangeSetRequest{ChangeSetType: new("CREATE"), TemplateBody: new("Resources:" + aParameter)}), "CREATE_COMPLETE")
	_, err := s.ExecuteChangeSet(t.Context(), &cloudformationv1.ExecuteChangeSetRequest{StackName: new("shop"), ChangeSetName: new("next")})
	s.refuses(err, "cannot be executed in its current execution status of [EXECUTE_COMPLETE]")
}

// Deleting a stack does not have to wait for a signal that never arrives.
func TestStackIsDeletedWhileItIsCreated(t *testing.T) {
	// Use virtual time, because the deletion first waits to see whether the creation finishes.
	synctest.Test(t, testDeletionDuringCreation)
}

func testDeletionDuringCreation(t *testing.T) {
	s := startInMemory(t)
	template := "Resources:" + anAPI + `
  Handle: {Type: AWS::CloudFormation::WaitConditionHandle, DependsOn: Root}
  Wait: {Type: AWS::CloudFormation::WaitCondition, Properties: {Handle: !Ref Handle, Timeout: 3600}}`
	if _, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("slow"), TemplateBody: &template}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "it waits", func() bool {
		_, err := s.DescribeStackResource(t.Context(), &cloudformationv1.DescribeStackResourceRequest{StackName: new("slow"), LogicalResourceId: new("Handle")})
		return err == nil
	})
	s.delete("slow", "DELETE_COMPLETE")
	if apisOf(t, s.conn) != 0 {
		t.Error("its API is left")
	}
}

func TestLargeTemplate(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := "Description: " + strings.Repeat("x", 2<<20)
	s.put("/templates", "")
	s.put("/templates/large", template)
	_, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("large"), TemplateUrl: new("https://s3.amazonaws.com/templates/large")})
	if err == nil || !strings.Contains(err.Error(), "Template may not exceed 1000000 bytes in size.") {
		t.Error(err)
	}
	if status, body := s.send(http.MethodPost, "/", "cloudformation", "Action=CreateStack&Version=2010-05-15&StackName=large&TemplateBody="+template); status != http.StatusBadRequest || !strings.Contains(body, "less than or equal to 51200") {
		t.Errorf("a large template got %v %v, want status 400", status, body)
	}
}

func TestLoopOfOutputs(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	s.deploy("shop", "Transform: AWS::LanguageExtensions\nOutputs: {'Fn::ForEach::All': [Name, [A, B], {'Out${Name}': {Value: !Ref Name}}]}\nResources:"+anAPI, "CREATE_COMPLETE")
	if all := s.describe("shop").GetOutputs(); len(all) != 2 || all[1].GetOutputKey() != "OutB" || all[1].GetOutputValue() != "B" {
		t.Errorf("the outputs are %v, want OutB with the value B as the second of two", all)
	}
}

func TestStackParameters(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = `
Parameters:
  Secret: {Type: String, NoEcho: true, Default: sesame7, AllowedPattern: "(?=.*[0-9]).+"}
  Zones: {Type: CommaDelimitedList, Default: "a, b", AllowedValues: [a, b, c, d]}
Rules:
  Near: {Assertions: [{Assert: {Fn::EachMemberIn: [!Ref Zones, [a, b, c]]}, AssertDescription: too far}, {Assert: {Fn::Contains: [!Ref Zones, a]}, AssertDescription: not at home}]}
Resources:
  It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !Sub "open ${Secret}"}}
`
	for want, pair := range map[string][]string{
		"must match pattern": {"Secret", "sesame"}, "must be one of AllowedValues": {"Zones", "a,e"}, "too far": {"Zones", "a,d"}, "not at home": {"Zones", "b,c"},
	} {
		_, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("door"), TemplateBody: new(template), Parameters: parameters(pair...)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %s", pair, err, want)
		}
	}
	s.deploy("door", template, "CREATE_COMPLETE")
	events, err := s.DescribeStackEvents(t.Context(), &cloudformationv1.DescribeStackEventsRequest{StackName: new("door")})
	if text := events.String(); err != nil || strings.Contains(text, "sesame") || !strings.Contains(text, "open ****") {
		t.Errorf("DescribeStackEvents: error %v, events %s; want the secret masked", err, text)
	}
}

// The Serverless Framework gives each deployment a new logical id.
func TestStageGoesBackToItsDeployment(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const deployment = "Resources:" + anAPI + "\n  %s: {Type: AWS::ApiGateway::Deployment, DependsOn: Root, Properties: {RestApiId: !Ref Api, StageName: dev, StageDescription: %s}}"
	s.deploy("shop", fmt.Sprintf(deployment, "First", "{Variables: {a: b}}"), "CREATE_COMPLETE")
	before := s.made()
	s.deploy("shop", fmt.Sprintf(deployment, "It", "{Variables: {a: c, d: e}, ThrottlingRateLimit: 0}")+fails, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", before)
	s.deploy("shop", fmt.Sprintf(deployment, "It", "{}"), "UPDATE_COMPLETE")
	s.delete("shop", "DELETE_COMPLETE")
}

func TestVersionOfAnUnchangedFunction(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const version = "Resources:" + aFunction + "\n  It: {Type: AWS::Lambda::Version, Properties: {FunctionName: !Ref Function, Description: %s}}"
	s.deploy("shop", fmt.Sprintf(version, "one"), "CREATE_COMPLETE")
	before := s.made()
	s.deploy("shop", fmt.Sprintf(version, "two"), "UPDATE_ROLLBACK_COMPLETE")
	if s.has("rolled back", before); !strings.Contains(s.reasons("shop"), "A version for this Lambda function exists ( 1 ).") {
		t.Error(s.reasons("shop"))
	}
}

// Stacks whose operations failed without a rollback can continue, and leave nothing behind.
func TestStackWithoutRollback(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const group = "Resources:\n  It: {Type: AWS::Logs::LogGroup, Properties: {LogGroupName: %s}}"
	nothing := s.made()
	if _, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(fmt.Sprintf(group, "a") + fails), DisableRollback: new(true)}); err != nil {
		t.Fatal(err)
	}
	s.ends("shop", "CREATE_FAILED")
	s.deploy("shop", fmt.Sprintf(group, "b")+fails, "UPDATE_FAILED")
	s.deploy("shop", fmt.Sprintf(group, "c"), "UPDATE_COMPLETE")
	s.delete("shop", "DELETE_COMPLETE")
	s.has("deleted", nothing)
}

func TestTwoCreationsAtOnce(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	template := "Resources:" + anAPI
	var all sync.WaitGroup
	for range 4 { // of which all but one are refused
		all.Go(func() {
			_, _ = s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("direct"), TemplateBody: &template})
		})
		all.Go(func() {
			_, _ = s.CreateChangeSet(t.Context(), &cloudformationv1.CreateChangeSetRequest{StackName: new("reviewed"), ChangeSetName: new("first"), ChangeSetType: new("CREATE"), TemplateBody: &template})
		})
	}
	all.Wait()
	if listed, err := s.ListStacks(t.Context(), &cloudformationv1.ListStacksRequest{}); err != nil || len(listed.GetStackSummaries()) != 2 {
		t.Errorf("ListStacks = %v, %v; want 2 stacks", listed, err)
	}
}

// Drift detection also covers properties that a resource's description omits or returns in another form.
func TestStackDrift(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = "Resources:" + aDeployment + `
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.9.0.0/16, EnableDnsHostnames: true, EnableDnsSupport: true}}
  Get:
    Type: AWS::ApiGateway::Method
    Properties: {RestApiId: !Ref Api, ResourceId: !GetAtt Api.RootResourceId, HttpMethod: GET, Integration: {Type: MOCK, RequestTemplates: {a/b: one}, IntegrationResponses: [{StatusCode: "200"}]}}
  Stage:
    Type: AWS::ApiGateway::Stage
    Properties: {RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: dev, MethodSettings: [{ResourcePath: "/*", HttpMethod: "*", ThrottlingRateLimit: 5, MetricsEnabled: false}, {ResourcePath: /~1pets, HttpMethod: GET, ThrottlingBurstLimit: 2}]}
  Role: {Type: AWS::IAM::Role, Properties: {RoleName: it, ` + trust + `, ManagedPolicyArns: [` + managed + `ReadOnlyAccess], Policies: [{PolicyName: a, PolicyDocument: ` + reading + `}]}}`
	s.deploy("shop", template, "CREATE_COMPLETE")
	must := s.must
	drifted := func(want string) {
		t.Helper()
		if got := s.drifted("shop"); got != want {
			t.Errorf("%q have drifted, want %q", got, want)
		}
	}
	drifted("")
	iam, gateway := iamv1.NewIAMClient(s.node.Conn()), apigatewayv1.NewApiGatewayClient(s.node.Conn())
	must(iam.DetachRolePolicy(t.Context(), &iamv1.DetachRolePolicyRequest{RoleName: new("it"), PolicyArn: new(managed + "ReadOnlyAccess")}))
	must(iam.PutRolePolicy(t.Context(), &iamv1.PutRolePolicyRequest{RoleName: new("it"), PolicyName: new("a"), PolicyDocument: new(`{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}`)}))
	apis, err := gateway.GetRestApis(t.Context(), &apigatewayv1.GetRestApisRequest{})
	must(nil, err)
	api := apis.GetItem()[0]
	replace := func(path, value string) []*awsv1.PatchOperation {
		return []*awsv1.PatchOperation{{Op: new("replace"), Path: &path, Value: &value}}
	}
	must(gateway.UpdateStage(t.Context(), &apigatewayv1.UpdateStageRequest{RestApiId: api.GetId(), StageName: "dev", PatchOperations: replace("/*/*/throttling/rateLimit", "99")}))
	must(gateway.UpdateIntegration(t.Context(), &apigatewayv1.UpdateIntegrationRequest{RestApiId: api.GetId(), ResourceId: api.GetRootResourceId(), HttpMethod: "GET", PatchOperations: replace("/requestTemplates/a~1b", "two")}))
	drifted("Get/Integration/RequestTemplates/a/b Role/ManagedPolicyArns Role/Policies Stage/MethodSettings")

	must(gateway.DeleteMethod(t.Context(), &apigatewayv1.DeleteMethodRequest{RestApiId: api.GetId(), ResourceId: api.GetRootResourceId(), HttpMethod: "PUT"}))
	revert := func(template, want string) {
		t.Helper()
		s.ends(s.execute(&cloudformationv1.CreateChangeSetRequest{TemplateBody: &template, DeploymentMode: new("REVERT_DRIFT"), Capabilities: []string{"CAPABILITY_NAMED_IAM"}}), want)
	}
	revert(template+"\n  Absurd: {Type: AWS::EC2::VPC, Properties: {CidrBlock: nonsense}}", "UPDATE_ROLLBACK_COMPLETE")
	drifted("Root")
	revert(template, "UPDATE_COMPLETE")
	drifted("")
}

// The key of a stage's method setting spells the resource path as the template does.
func TestStackMethodSettingKeys(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = "Resources:" + aDeployment + `
  Stage:
    Type: AWS::ApiGateway::Stage
    Properties:
      RestApiId: !Ref Api
      DeploymentId: !Ref Deployment
      StageName: dev
      MethodSettings: [{ResourcePath: %q, HttpMethod: GET, MetricsEnabled: true}]`
	s.deploy("shop", fmt.Sprintf(template, "/pets"), "CREATE_COMPLETE")
	gateway := apigatewayv1.NewApiGatewayClient(s.node.Conn())
	apis, err := gateway.GetRestApis(t.Context(), &apigatewayv1.GetRestApisRequest{})
	s.must(nil, err)
	api := apis.GetItem()[0].GetId()
	wantKey := func(want string) {
		t.Helper()
		stage, err := gateway.GetStage(t.Context(), &apigatewayv1.GetStageRequest{RestApiId: api, StageName: "dev"})
		s.must(nil, err)
		keys := slices.Sorted(maps.Keys(stage.GetMethodSettings().GetEntries()))
		if !slices.Equal(keys, []string{want}) {
			t.Errorf("the keys are %q, want only %q", keys, want)
		}
		if got := s.drifted("shop"); got != "" {
			t.Errorf("with the key %q, %q have drifted", want, got)
		}
	}
	wantKey("pets/GET")

	// The key that earlier versions stored is not drift, and the next update removes it.
	s.must(gateway.UpdateStage(t.Context(), &apigatewayv1.UpdateStageRequest{
		RestApiId: api,
		StageName: "dev",
		PatchOperations: []*awsv1.PatchOperation{
			{Op: new("remove"), Path: new("/pets/GET")},
			{Op: new("replace"), Path: new("/~1pets/GET/metrics/enabled"), Value: new("true")},
		},
	}))
	wantKey("~1pets/GET")

	for _, c := range []struct{ path, key string }{
		{"/pets/{id}", "pets/{id}/GET"},
		{"/~1pets~1{id}", "~1pets~1{id}/GET"},
		{"/variables", "~1variables/GET"},
		{"/", "~1/GET"},
	} {
		s.deploy("shop", fmt.Sprintf(template, c.path), "UPDATE_COMPLETE")
		wantKey(c.key)
	}
}

// A setting survives a change of its logical ID, and a rollback restores it.
func TestStackRenamesASetting(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const response = "Resources:" + anAPI + "\n  %s: {Type: AWS::ApiGateway::GatewayResponse, Properties: {RestApiId: !Ref Api, ResponseType: DEFAULT_4XX, StatusCode: %d}}"
	has := func(status string) {
		t.Helper()
		got, err := apigatewayv1.NewApiGatewayClient(s.node.Conn()).GetGatewayResponse(t.Context(), &apigatewayv1.GetGatewayResponseRequest{RestApiId: s.physical("shop", "Api"), ResponseType: "DEFAULT_4XX"})
		if got.GetStatusCode() != status {
			t.Errorf("%v, %v, want %s", got, err, status)
		}
	}
	s.deploy("shop", fmt.Sprintf(response, "First", 418), "CREATE_COMPLETE")
	s.deploy("shop", fmt.Sprintf(response, "It", 420)+fails, "UPDATE_ROLLBACK_COMPLETE")
	has("418")
	s.failWithoutRollback("shop", fmt.Sprintf(response, "It", 420)+fails)
	s.deploy("shop", fmt.Sprintf(response, "First", 418), "UPDATE_COMPLETE")
	has("418")
	s.deploy("shop", fmt.Sprintf(response, "It", 420), "UPDATE_COMPLETE")
	has("420")
}

// A stack can always be deleted: a forced deletion leaves behind the resources that their service refuses
// to delete.
func TestStackIsDeletedByForce(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	s.deploy("shop", "Resources:"+aParameter+"  Bucket: {Type: AWS::S3::Bucket, Properties: {BucketName: full}}", "CREATE_COMPLETE")
	s.put("/full/file", "text")
	id := s.describe("shop").GetStackId()
	_, err := s.DeleteStack(t.Context(), &cloudformationv1.DeleteStackRequest{StackName: &id, RetainResources: []string{"Bucket"}})
	s.refuses(err, "only when the stack is in the DELETE_FAILED state")
	_, err = s.DeleteStack(t.Context(), &cloudformationv1.DeleteStackRequest{StackName: &id, DeletionMode: new("FORCE_DELETE_STACK")})
	s.refuses(err, "only when the stack is in the DELETE_FAILED state")
	s.delete("shop", "DELETE_FAILED")
	s.must(s.DeleteStack(t.Context(), &cloudformationv1.DeleteStackRequest{StackName: &id, DeletionMode: new("FORCE_DELETE_STACK")}))
	s.ends(id, "DELETE_COMPLETE")
	if status, _ := s.send(http.MethodGet, "/full/file", "s3", ""); status != http.StatusOK || strings.Contains(fmt.Sprint(s.made()), "TYPE_PARAMETER") {
		t.Errorf("the file: %d; %v", status, s.made())
	}
}

func TestBucketOfAStackKeepsItsVersions(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const bucket = "Resources:\n  Bucket: {Type: AWS::S3::Bucket, Properties: {BucketName: code%s}}"
	s.deploy("shop", fmt.Sprintf(bucket, ", VersioningConfiguration: {Status: Enabled}"), "CREATE_COMPLETE")
	s.put("/code/app.zip", "one")
	s.put("/code/app.zip", "two")
	if _, listed := s.send(http.MethodGet, "/code?versions", "s3", ""); strings.Count(listed, "<Version>") != 2 {
		t.Errorf("got %s, want two versions", listed)
	}
	s.deploy("shop", fmt.Sprintf(bucket, ""), "UPDATE_COMPLETE")
	if _, setting := s.send(http.MethodGet, "/code?versioning", "s3", ""); !strings.Contains(setting, "Suspended") {
		t.Errorf("got %s, want suspended versioning", setting)
	}
}

func TestChangeSetSaysWhatFollowsAFailure(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	for _, c := range [][2]string{{"DELETE", "DELETE_COMPLETE"}, {"DO_NOTHING", "CREATE_FAILED"}} {
		s.ends(s.execute(&cloudformationv1.CreateChangeSetRequest{ChangeSetType: new("CREATE"), TemplateBody: new("Resources:" + aParameter + fails), OnStackFailure: &c[0]}), c[1])
		if kept := strings.Contains(fmt.Sprint(s.made()), "TYPE_PARAMETER"); kept != (c[0] == "DO_NOTHING") {
			t.Errorf("after %s, the parameter is there: %v", c[0], kept)
		}
	}
}

// Neither change sets nor deleted stacks accumulate. A change to metadata alone counts as a change.
func TestStackHistoryIsBounded(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	const template = "Resources:\n  It: {Type: AWS::Logs::LogGroup, Metadata: {Turn: %d, Of: !Ref AWS::StackName}}"
	s.deploy("shop", fmt.Sprintf(template, 0), "CREATE_COMPLETE")
	for i := range 5 {
		s.ends(s.execute(&cloudformationv1.CreateChangeSetRequest{TemplateBody: new(fmt.Sprintf(template, i+1))}), "UPDATE_COMPLETE")
	}
	it, err := s.DescribeStackResource(t.Context(), &cloudformationv1.DescribeStackResourceRequest{StackName: new("shop"), LogicalResourceId: new("It")})
	if it.GetStackResourceDetail().GetMetadata() != `{"Of":"shop","Turn":5}` {
		t.Errorf("DescribeStackResource = %v, %v; want the metadata of turn 5", it, err)
	}
	count := func(kinds ...statev1.Type) (n int) {
		v, err := s.node.Node().ReadView(t.Context())
		s.must(nil, err)
		for _, kind := range kinds {
			n += len(slices.Collect(v.All(kind)))
		}
		return n
	}
	if n := count(statev1.Type_TYPE_CHANGE_SET); n != 1 {
		t.Errorf("%d change sets are kept", n)
	}
	s.delete("shop", "DELETE_COMPLETE")
	leader := service.Config{Cluster: s.node.Node()}
	for _, days := range []int{89, 91} {
		leader.Now = func() time.Time { return time.Now().AddDate(0, 0, days) }
		s.must(nil, cloudformation.ClearDeleted(t.Context(), leader))
		if n := count(statev1.Type_TYPE_STACK, statev1.Type_TYPE_STACK_EVENT, statev1.Type_TYPE_CHANGE_SET); (n == 0) != (days > 90) {
			t.Errorf("%d records after %d days", n, days)
		}
	}
}

// The first page contains all events of an operation, and each event appears on exactly one page.
func TestPagesOfStackEvents(t *testing.T) {
	if testing.Short() {
		t.Skip("thousands of events are not for -short")
	}
	s := stacksOn(t, startNode(t))
	template := "Parameters: {P: {Type: String}}\nResources:"
	for i := range 500 {
		template += fmt.Sprintf("\n  A%d: {Type: AWS::CDK::Metadata, Properties: {Analytics: !Ref P}}", i)
	}
	for i, want := range []string{"CREATE_COMPLETE", "UPDATE_COMPLETE", "UPDATE_COMPLETE"} {
		s.deploy("large", template, want, "P", fmt.Sprint(i))
	}
	req := &cloudformationv1.DescribeStackEventsRequest{StackName: new("large")}
	first, err := s.DescribeStackEvents(t.Context(), req)
	s.must(nil, err)
	req.NextToken = first.NextToken
	second, err := s.DescribeStackEvents(t.Context(), req)
	if n, want := len(first.GetStackEvents())+len(second.GetStackEvents()), 500*3+2+2*(500*2+3); err != nil || second.NextToken != nil || n != want {
		t.Errorf("%d events, want %d: %v", n, want, err)
	}
}

// The Cloud Control API finds the resources that tools ask for, and never replaces a resource without its
// stack's knowledge.
func TestCloudControl(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	s.deploy("shop", "Resources:"+anAPI+aFunction+"\n  Url: {Type: AWS::Lambda::Url, Properties: {TargetFunctionArn: !GetAtt Function.Arn, AuthType: NONE}}", "CREATE_COMPLETE")
	control := cloudcontrolv1.NewCloudControlClient(s.node.Conn())
	url, err := control.GetResource(t.Context(), &cloudcontrolv1.GetResourceRequest{TypeName: new("AWS::Lambda::Url"), Identifier: new("orders")})
	if !strings.Contains(url.GetResourceDescription().GetProperties(), `"FunctionUrl":"http`) {
		t.Errorf("GetResource = %v, %v; want a FunctionUrl property", url, err)
	}
	patch := func(path, value string) error {
		_, err := control.UpdateResource(t.Context(), &cloudcontrolv1.UpdateResourceRequest{
			TypeName: new("AWS::ApiGateway::Method"), Identifier: new(s.physical("shop", "Root")), PatchDocument: new(`[{"op": "replace", "path": "/` + path + `", "value": "` + value + `"}]`),
		})
		return err
	}
	s.send(http.MethodDelete, "/2015-03-31/functions/orders", "lambda", "")
	_, err = control.GetResource(t.Context(), &cloudcontrolv1.GetResourceRequest{TypeName: new("AWS::Lambda::Function"), Identifier: new("orders")})
	s.refuses(err, "No stack has a resource")
	s.refuses(patch("HttpMethod", "GET"), "replaces the resource")
	s.must(nil, patch("OperationName", "order"))
	if !slices.ContainsFunc(s.made(), func(line string) bool { return strings.HasSuffix(line, "operationName = order") }) {
		t.Errorf("the stack created %v, want the operation name order", s.made())
	}
}

// An include may be a list, and may appear among other transforms.
func TestStackIncludes(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	for _, put := range [][2]string{{"", ""}, {"/list", "[a, b]"}, {"/top", "Mappings: {M: {k: {v: c}}}"}} {
		s.put("/parts"+put[0], put[1])
	}
	s.deploy("shop", `
Transform: [AWS::LanguageExtensions, {Name: AWS::Include, Parameters: {Location: "s3://parts/top"}}]
Outputs: {O: {Value: !Join [!FindInMap [M, k, v], {Fn::Transform: {Name: AWS::Include, Parameters: {Location: "s3://parts/list"}}}]}}
Resources:`+aParameter, "CREATE_COMPLETE")
	if all := s.describe("shop").GetOutputs(); all[0].GetOutputValue() != "acb" {
		t.Errorf("the outputs are %v, want the value acb", all)
	}
}

// An operation that is too large to store is ended, because no other leader could store it either.
func TestStackThatIsTooLargeToKeep(t *testing.T) {
	if testing.Short() {
		t.Skip("it expands a template to 16 MB")
	}
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := "Resources:" + aVPC + "\nMappings: {A: {B: {C: " + strings.Repeat("x", 1000) + "}}}\nOutputs:"
	for i := range 100 {
		template += fmt.Sprintf("\n  O%d: {Value: !Sub ['%s', {a: !FindInMap [A, B, C]}]}", i, strings.Repeat("${a}", 160))
	}
	// The outputs stay below the expansion limit, but together with the template they exceed the size limit
	// of a write.
	template += "\n# " + strings.Repeat("x", 900_000)
	s.execute(&cloudformationv1.CreateChangeSetRequest{ChangeSetType: new("CREATE"), Template: &template})
	if s.ends("shop", "CREATE_FAILED"); !strings.Contains(s.reasons("shop"), "too large") {
		t.Error(s.reasons("shop"))
	}
	s.delete("shop", "DELETE_COMPLETE")
}
