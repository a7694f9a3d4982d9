package cloudformation_test

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/test/poll"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
)

// manyAPIs returns a template with n APIs. The last API has a method with the given integration type.
func manyAPIs(n int, integration string) string {
	var b strings.Builder
	b.WriteString("Resources:\n")
	for i := range n {
		fmt.Fprintf(&b, "  Api%03d: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop%d}%s}\n", i, i, map[bool]string{true: fmt.Sprintf(", DependsOn: Api%03d", i-1)}[i > 0])
	}
	fmt.Fprintf(&b, "  Get:\n    Type: AWS::ApiGateway::Method\n    Properties: {RestApiId: !Ref Api%03d, ResourceId: !GetAtt Api%03[1]d.RootResourceId, HttpMethod: GET, Integration: {Type: %s}}\n", n-1, integration)
	return b.String()
}

// stackStatus waits until the operation of a stack has ended.
func stackStatus(t *testing.T, conn grpc.ClientConnInterface, name string) (status string) {
	t.Helper()
	client := cloudformationv1.NewCloudFormationClient(conn)
	poll.WithBackoff(t, name+" has no operation under way", func() bool {
		answer, err := client.DescribeStacks(within(t, 20*time.Second), &cloudformationv1.DescribeStacksRequest{StackName: &name})
		if err != nil {
			return false
		}
		status = answer.GetStacks()[0].GetStackStatus()
		return !strings.HasSuffix(status, "_IN_PROGRESS")
	})
	return status
}

func apisOf(t *testing.T, conn grpc.ClientConnInterface) int {
	t.Helper()
	answer, err := apigatewayv1.NewApiGatewayClient(conn).GetRestApis(within(t, 20*time.Second), &apigatewayv1.GetRestApisRequest{Limit: new(int32(500))})
	if err != nil {
		t.Fatal(err)
	}
	return len(answer.GetItem())
}

// TestStackOutlivesLeader cuts off the leader in the middle of a deployment. The next leader continues the
// deployment and creates nothing twice.
func TestStackOutlivesLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("it deploys 60 APIs on three nodes")
	}
	c := startTrio(t, shortHeartbeat)
	leader := c.leader(t, c.nodes...)
	const apis = 60
	client := cloudformationv1.NewCloudFormationClient(leader.Conn())
	answer, err := client.CreateStack(within(t, 20*time.Second), &cloudformationv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(manyAPIs(apis, "MOCK"))})
	if err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "some APIs are there", func() bool { return apisOf(t, leader.Conn()) > 5 })
	c.wires.SetCut(leader.cfg.ID, true)
	rest := c.others(leader)
	next := c.leader(t, rest...)
	if status := stackStatus(t, next.Conn(), answer.GetStackId()); status != "CREATE_COMPLETE" {
		t.Errorf("the stack is %s", status)
	}
	if n := apisOf(t, next.Conn()); n != apis {
		t.Errorf("there are %d APIs, want %d", n, apis)
	}
	c.wires.SetCut(leader.cfg.ID, false)
}

// A failed deployment restores the previous state.
func TestStackRollsBack(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	client, ctx := cloudformationv1.NewCloudFormationClient(node.Conn()), within(t, time.Minute)
	name := new("shop")
	remove := func() {
		t.Helper()
		if _, err := client.DeleteStack(ctx, &cloudformationv1.DeleteStackRequest{StackName: name}); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the stack is gone", func() bool {
			_, err := client.DescribeStacks(ctx, &cloudformationv1.DescribeStacksRequest{StackName: name})
			return err != nil
		})
	}
	// The stage already exists when its log setting is rejected.
	const halfMade = `
Resources:
  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop}}
  Get: {Type: AWS::ApiGateway::Method, Properties: {RestApiId: !Ref Api, ResourceId: !GetAtt Api.RootResourceId, HttpMethod: GET, AuthorizationType: NONE, Integration: {Type: MOCK}}}
  Deployment: {Type: AWS::ApiGateway::Deployment, DependsOn: Get, Properties: {RestApiId: !Ref Api}}
  Logs: {Type: AWS::Logs::LogGroup}
  Stage: {Type: AWS::ApiGateway::Stage, Properties: {RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: prod, AccessLogSetting: {DestinationArn: !GetAtt Logs.Arn, Format: $context.requestId}}}
`
	for _, template := range []string{manyAPIs(3, "NONE"), halfMade} {
		if _, err := client.CreateStack(ctx, &cloudformationv1.CreateStackRequest{StackName: name, TemplateBody: &template}); err != nil {
			t.Fatal(err)
		}
		if status, n := stackStatus(t, node.Conn(), "shop"), apisOf(t, node.Conn()); status != "ROLLBACK_COMPLETE" || n != 0 {
			t.Errorf("%s with %d APIs", status, n)
		}
		remove()
	}

	template := `
Conditions: {Kept: !Equals [a, a]}
Resources:
  Kept: {Type: AWS::SSM::Parameter, DeletionPolicy: !If [Kept, Retain, Delete], Properties: {Name: /kept, Type: String, Value: here}}
  One: {Type: AWS::SSM::Parameter, Properties: {Name: /one, Type: String, Value: %s}}
  Two: {Type: AWS::SSM::Parameter, Properties: {Name: %s, Type: String, Value: !Ref One}}
  Api: {Type: AWS::ApiGateway::RestApi, DependsOn: Two, Properties: {Name: shop, MinimumCompressionSize: %d}}
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.0.0.0/16}}
  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.0.0.0/24}}
  Role: {Type: AWS::IAM::Role, Properties: {AssumeRolePolicyDocument: {Version: "2012-10-17", Statement: {Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: sts:AssumeRole}}}}
  Function:
    Type: AWS::Lambda::Function
    Properties: {Runtime: nodejs20.x, Handler: index.handler, Code: {ZipFile: "exports.handler = async () => 1"}, Role: !GetAtt Role.Arn, VpcConfig: {SubnetIds: [!Ref Subnet], SecurityGroupIds: []}}
`
	if _, err := client.CreateStack(ctx, &cloudformationv1.CreateStackRequest{StackName: name, Capabilities: []string{"CAPABILITY_IAM"}, TemplateBody: new(fmt.Sprintf(template, "old", "/two", 5))}); err != nil {
		t.Fatal(err)
	}
	if status := stackStatus(t, node.Conn(), "shop"); status != "CREATE_COMPLETE" {
		t.Fatalf("the stack's status is %v, want CREATE_COMPLETE", status)
	}
	value := func(name string) string {
		answer, err := ssmv1.NewSSMClient(node.Conn()).GetParameter(ctx, &ssmv1.GetParameterRequest{Name: &name})
		if err != nil {
			return apierr.FromGRPC(err).Code
		}
		return answer.GetParameter().GetValue()
	}
	// One changes in place and Two is replaced, before the API refuses its change.
	if _, err := client.UpdateStack(ctx, &cloudformationv1.UpdateStackRequest{StackName: name, Capabilities: []string{"CAPABILITY_IAM"}, TemplateBody: new(fmt.Sprintf(template, "new", "/other", -7))}); err != nil {
		t.Fatal(err)
	}
	if status := stackStatus(t, node.Conn(), "shop"); status != "UPDATE_ROLLBACK_COMPLETE" || value("/one") != "old" || value("/two") != "/one" || value("/other") != "ParameterNotFound" {
		t.Errorf("%s with %q, %q, %q", status, value("/one"), value("/two"), value("/other"))
	}
	if _, err := client.UpdateStack(ctx, &cloudformationv1.UpdateStackRequest{StackName: name, Capabilities: []string{"CAPABILITY_IAM"}, TemplateBody: new(fmt.Sprintf(template, "new", "/other", 7))}); err != nil {
		t.Fatal(err)
	}
	if status := stackStatus(t, node.Conn(), "shop"); status != "UPDATE_COMPLETE" || value("/one") != "new" || value("/two") != "ParameterNotFound" || value("/other") != "/one" {
		t.Errorf("%s with %q, %q, %q", status, value("/one"), value("/two"), value("/other"))
	}
	remove()
	if n := apisOf(t, node.Conn()); n != 0 || value("/one") != "ParameterNotFound" || value("/kept") != "here" {
		t.Errorf("%d APIs, %q and %q are left", n, value("/one"), value("/kept"))
	}
}

// The AWS CLI and sam sync send archives of up to 50 MB in the request, to any node.
func TestLargeCodeInARequest(t *testing.T) {
	if testing.Short() {
		t.Skip("it copies 12 MB to three nodes")
	}
	t.Parallel()
	c := startTrio(t, nil)
	leader := c.leader(t, c.nodes...)
	s := stacksOn(t, c.nodes[slices.IndexFunc(c.nodes, func(node *member) bool { return node != leader })])
	s.deploy("shop", "Resources:"+aFunction, "CREATE_COMPLETE")
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	f, err := w.CreateHeader(&zip.FileHeader{Name: "index.js"}) // which is not compressed
	s.must(nil, err)
	s.must(f.Write(make([]byte, 12<<20)))
	s.must(nil, w.Close())
	status, body := s.send(http.MethodPut, "/2015-03-31/functions/orders/code", "lambda", `{"ZipFile":"`+base64.StdEncoding.EncodeToString(archive.Bytes())+`"}`)
	if status != http.StatusOK || !strings.Contains(body, fmt.Sprint(archive.Len())) {
		t.Errorf("response to the code update = %d %s, want 200 with the archive's size", status, body)
	}
}
