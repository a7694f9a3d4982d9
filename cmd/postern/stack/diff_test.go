package stack

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	"github.com/posternhq/postern/test/lab"
	"github.com/posternhq/postern/test/poll"
)

const shop = `Parameters: {Stage: {Type: String, Default: dev}}
Resources:
  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: shop
      Policy: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: "*", Action: execute-api:Invoke, Resource: "*"}]}
  Size: {Type: AWS::SSM::Parameter, Properties: {Name: /size, Type: String, Value: !Ref Stage}}
  Kept: {Type: AWS::SSM::Parameter, DeletionPolicy: Retain, Properties: {Name: /kept, Type: String, Value: a}}
`

func TestDiff(t *testing.T) {
	address := lab.Start(t)
	folder := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(folder, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	diff := func(want cli.ExitCode, args ...string) string {
		t.Helper()
		var out, complaints strings.Builder
		exit := cli.Run(t.Context(), &struct{ Stack Commands }{}, append([]string{"stack", "diff", "--api", address}, args...), &out, &complaints)
		if exit != want {
			t.Errorf("%v: exit code %d\n%s%s", args, exit, out.String(), complaints.String())
		}
		return out.String() + complaints.String()
	}
	file := write("shop.yaml", shop)
	if said := diff(1, file); said != "shop:\n  Api (AWS::ApiGateway::RestApi) is new\n  Kept (AWS::SSM::Parameter) is new\n  Size (AWS::SSM::Parameter) is new\n" {
		t.Errorf("before there is a stack:\n%s", said)
	}
	// Save the file as Windows editors do: with a byte-order mark, or in code page 1252.
	if said := diff(1, write("marked.yaml", "\ufeff"+shop), "--stack", "shop"); !strings.Contains(said, "Api (AWS::ApiGateway::RestApi) is new") {
		t.Errorf("with a byte-order mark:\n%s", said)
	}
	if said := diff(2, write("1252.yaml", "Description: Caf\xe9\n"+shop)); !strings.Contains(said, "1252.yaml:1:17: the byte 0xe9 is not UTF-8") {
		t.Errorf("in code page 1252:\n%s", said)
	}
	if said := diff(2, write("my_shop.yaml", shop)); !strings.Contains(said, "name it with --stack") {
		t.Errorf("with a name that no stack can have:\n%s", said)
	}

	conn, closeConn, err := (&cli.Client{API: []string{address}}).Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer closeConn()
	client := cfnv1.NewCloudFormationClient(conn)
	ctx := (&cli.Regional{}).InRegion(t.Context())
	stage := []*cfnv1.Parameter{{ParameterKey: new("Stage"), ParameterValue: new("prod")}}
	if _, err := client.CreateStack(ctx, &cfnv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(shop), Parameters: stage}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the stack is made", func() bool {
		answer, err := client.DescribeStacks(ctx, &cfnv1.DescribeStacksRequest{StackName: new("shop")})
		return err == nil && answer.GetStacks()[0].GetStackStatus() == "CREATE_COMPLETE"
	})
	if said := diff(0, file); said != "Nothing would change in the stack shop.\n" {
		t.Errorf("the same template:\n%s", said)
	}

	if _, err := client.CreateStack(ctx, &cfnv1.CreateStackRequest{StackName: new("twin"), TemplateBody: new(shop)}); err != nil { // whose parameters exist
		t.Fatal(err)
	}
	poll.Until(t, "the stack has failed", func() bool {
		answer, err := client.DescribeStacks(ctx, &cfnv1.DescribeStacksRequest{StackName: new("twin")})
		return err == nil && answer.GetStacks()[0].GetStackStatus() == "ROLLBACK_COMPLETE"
	})
	if said := diff(1, file, "--stack", "twin"); !strings.HasPrefix(said, "twin:\n  Api (AWS::ApiGateway::RestApi) is new\n") {
		t.Errorf("after a failed creation:\n%s", said)
	}

	if said := diff(1, write("more.yaml", "Outputs: {O: {Value: a}}\n"+shop), "--stack", "shop"); !strings.Contains(said, "but its outputs") {
		t.Errorf("with an output:\n%s", said)
	}

	write("Shop.template.json", strings.NewReplacer(`Resource: "*"`, `Resource: "*", Condition: {StringEquals: {"aws:SourceVpce": vpce-1}}`, "/size", "/sizes", "  Kept:", "  Other:", "/kept", "/other").Replace(shop))
	write("manifest.json", `{"artifacts": {"Shop": {"type": "aws:cloudformation:stack", "properties": {"templateFile": "Shop.template.json", "stackName": "shop"}}, "Tree": {"type": "cdk:tree"}}}`)
	said := diff(1, folder)
	for _, want := range []string{
		"  Api (AWS::ApiGateway::RestApi) changes\n    Policy\n", "newly denied:", "  Kept (AWS::SSM::Parameter) leaves the stack, but stays\n", "  Other (AWS::SSM::Parameter) is new\n",
		"  Size (AWS::SSM::Parameter) is replaced by a new one\n    Name: /size -> /sizes\n",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in\n%s", want, said)
		}
	}
	if said := diff(1, file, "--parameter", "Stage=dev", "-o", "json"); !strings.Contains(said, `"properties":[{"name":"Value","before":"prod","after":"dev"}]`) {
		t.Errorf("another value of a parameter: %s", said)
	}
	write("queue.yaml", "Resources: {Queue: {Type: AWS::SQS::Queue}}")
	write("long.yaml", "Outputs: {O: {Value: !ImportValue later}}\n"+shop+"#"+strings.Repeat("x", 60_000))
	write("manifest.json", `{"artifacts": {"A": {"type": "aws:cloudformation:stack", "properties": {"templateFile": "queue.yaml"}}, "B": {"type": "aws:cloudformation:stack", "properties": {"templateFile": "long.yaml"}}}}`)
	if said := diff(2, folder); !strings.Contains(said, "Queue (AWS::SQS::Queue)") || !strings.Contains(said, "B:\n  Api (AWS::ApiGateway::RestApi) is new") {
		t.Errorf("a type that lacks, and a long template: %s", said)
	}
}
