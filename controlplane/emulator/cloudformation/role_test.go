package cloudformation_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	ccv1 "github.com/posternhq/postern/proto/postern/cloudcontrol/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/poll"
)

const trustsCloudFormation = `{"Effect": "Allow", "Principal": {"Service": "cloudformation.amazonaws.com"}, "Action": "sts:AssumeRole"}`

// roleLab is an authenticated cluster with a user who may only use CloudFormation and pass roles. The user
// calls a follower.
type roleLab struct {
	stacks
	trio     *testCluster
	iam      iamv1.IAMClient
	deployer context.Context
}

func startRoleLab(t *testing.T) roleLab {
	t.Helper()
	if testing.Short() {
		t.Skip("elections are not for -short")
	}
	c := startTrio(t, func(cfg *controlplane.Config) {
		shortHeartbeat(cfg)
		cfg.Auth = controlplane.AuthSigV4
		cfg.RootKey = func(_, _, _ string) {}
	})
	follower := c.others(c.leader(t, c.nodes...))[0]
	l := roleLab{stacks: stacksOn(t, follower), trio: c, iam: iamv1.NewIAMClient(follower.Conn())}
	l.must(l.iam.CreateUser(t.Context(), &iamv1.CreateUserRequest{UserName: new("deployer")}))
	l.must(l.iam.PutUserPolicy(t.Context(), &iamv1.PutUserPolicyRequest{
		UserName:       new("deployer"),
		PolicyName:     new("deploy"),
		PolicyDocument: allowing(`"cloudformation:*", "iam:PassRole"`),
	}))
	key, err := l.iam.CreateAccessKey(t.Context(), &iamv1.CreateAccessKeyRequest{UserName: new("deployer")})
	l.must(nil, err)
	l.deployer = metadata.AppendToOutgoingContext(t.Context(),
		envelope.Account, envelope.DefaultAccount, envelope.AccessKey, key.GetAccessKey().GetAccessKeyId())
	return l
}

func allowing(actions string) *string {
	return new(`{"Statement": {"Effect": "Allow", "Action": [` + actions + `], "Resource": "*"}}`)
}

// role creates a role with the statements of its trust policy and its allowed actions, and returns its ARN.
func (l roleLab) role(name, trust, actions string) *string {
	l.Helper()
	document := `{"Version": "2012-10-17", "Statement": [` + trust + `]}`
	made, err := l.iam.CreateRole(l.Context(), &iamv1.CreateRoleRequest{RoleName: &name, AssumeRolePolicyDocument: &document})
	l.must(nil, err)
	l.must(l.iam.PutRolePolicy(l.Context(), &iamv1.PutRolePolicyRequest{RoleName: &name, PolicyName: new("p"), PolicyDocument: allowing(actions)}))
	return made.GetRole().Arn
}

func (l roleLab) deleteRole(name string) {
	l.Helper()
	l.must(l.iam.DeleteRolePolicy(l.Context(), &iamv1.DeleteRolePolicyRequest{RoleName: &name, PolicyName: new("p")}))
	l.must(l.iam.DeleteRole(l.Context(), &iamv1.DeleteRoleRequest{RoleName: &name}))
}

func (l roleLab) hasRole(stack string, want *string) {
	l.Helper()
	if got := l.describe(stack).GetRoleArn(); got != *want {
		l.Errorf("stack %s has the role %q, want %q", stack, got, *want)
	}
}

// parameterTemplate returns a template with an SSM parameter.
func parameterTemplate(name, value string) *string {
	return new("Resources:" + declare("P", "SSM::Parameter", fmt.Sprintf("Type: String, Name: /%s, Value: %s", name, value)))
}

func TestServiceRole(t *testing.T) {
	lab := startRoleLab(t)
	writer := lab.role("writer", trustsCloudFormation, `"ssm:*", "cloudformation:*", "s3:GetObject"`)
	powerless := lab.role("powerless", trustsCloudFormation, `"logs:*"`)
	run := func(name string, test func(l roleLab)) {
		t.Run(name, func(t *testing.T) {
			l := lab
			l.T = t
			test(l)
		})
	}

	run("must exist and trust CloudFormation", func(l roleLab) {
		for _, arn := range []*string{
			new("arn:aws:iam::123456789012:role/missing"),
			new("arn:aws:iam::123456789012:role/path/writer"),
			new("arn:aws:iam::210987654321:role/writer"),
			l.role("lambda", strings.Replace(trustsCloudFormation, "cloudformation", "lambda", 1), `"*"`),
			l.role("account", `{"Effect": "Allow", "Principal": {"AWS": "123456789012"}, "Action": "sts:AssumeRole"}`, `"*"`),
			l.role("tagging", strings.Replace(trustsCloudFormation, "AssumeRole", "TagSession", 1), `"*"`),
			l.role("denied", trustsCloudFormation+","+strings.Replace(trustsCloudFormation, "Allow", "Deny", 1), `"*"`),
			l.role("conditional", strings.Replace(trustsCloudFormation, `"Action"`,
				`"Condition": {"StringEquals": {"aws:SourceAccount": "210987654321"}}, "Action"`, 1), `"*"`),
		} {
			name, template := new("refused"), parameterTemplate("refused", "x")
			_, err := l.CreateStack(l.Context(), &cfnv1.CreateStackRequest{StackName: name, TemplateBody: template, RoleArn: arn})
			l.refuses(err, *arn, "is invalid or cannot be assumed")
			_, err = l.CreateChangeSet(l.Context(), &cfnv1.CreateChangeSetRequest{
				StackName: name, ChangeSetName: name, ChangeSetType: new("CREATE"), TemplateBody: template, RoleArn: arn,
			})
			l.refuses(err, *arn, "is invalid or cannot be assumed")
		}
	})

	run("limits a caller with all permissions", func(l roleLab) {
		name := new("limited")
		l.must(l.CreateStack(l.Context(), &cfnv1.CreateStackRequest{StackName: name, TemplateBody: parameterTemplate(*name, "x"), RoleArn: powerless}))
		l.ends(*name, "ROLLBACK_COMPLETE")
		if want := "assumed-role/powerless/AWSCloudFormation is not authorized to perform: ssm:"; !strings.Contains(l.reasons(*name), want) {
			l.Errorf("the events lack %q: %s", want, l.reasons(*name))
		}
	})

	run("is remembered", func(l roleLab) {
		name := new("kept")
		l.must(l.CreateStack(l.deployer, &cfnv1.CreateStackRequest{StackName: name, TemplateBody: parameterTemplate(*name, "a"), RoleArn: writer}))
		l.ends(*name, "CREATE_COMPLETE")
		withLookUp := "Parameters: {Old: {Type: 'AWS::SSM::Parameter::Value<String>', Default: /kept}}\n" + *parameterTemplate(*name, "b")
		l.must(l.UpdateStack(l.deployer, &cfnv1.UpdateStackRequest{StackName: name, TemplateBody: &withLookUp}))
		l.ends(*name, "UPDATE_COMPLETE")
		l.hasRole(*name, writer)
		l.must(l.DetectStackDrift(l.deployer, &cfnv1.DetectStackDriftRequest{StackName: name}))

		// Cloud Control uses only a role that the request passes.
		control := ccv1.NewCloudControlClient(l.node.Conn())
		update := &ccv1.UpdateResourceRequest{
			TypeName:      new("AWS::SSM::Parameter"),
			Identifier:    new("/kept"),
			PatchDocument: new(`[{"op": "replace", "path": "/Value", "value": "swapped"}]`),
		}
		_, err := control.UpdateResource(l.deployer, update)
		l.refuses(err, "user/deployer is not authorized")
		update.RoleArn = writer
		l.must(control.UpdateResource(l.deployer, update))
		if got := l.drifted(*name); got != "P/Value" {
			l.Errorf("drifted: %q", got)
		}

		// A failed update and its rollback use the new role, which stays in use until another role is
		// passed.
		l.must(l.UpdateStack(l.deployer, &cfnv1.UpdateStackRequest{
			StackName: name, TemplateBody: parameterTemplate(*name, "c"), RoleArn: powerless, DisableRollback: new(true),
		}))
		l.ends(*name, "UPDATE_FAILED")
		l.hasRole(*name, powerless)
		l.must(l.RollbackStack(l.deployer, &cfnv1.RollbackStackRequest{StackName: name, RoleArn: writer}))
		l.ends(*name, "UPDATE_ROLLBACK_COMPLETE")
		l.hasRole(*name, writer)

		id := l.describe(*name).StackId
		l.must(l.DeleteStack(l.deployer, &cfnv1.DeleteStackRequest{StackName: name, RoleArn: powerless}))
		l.ends(*id, "DELETE_FAILED")
		l.deleteRole("powerless")
		_, err = l.DeleteStack(l.deployer, &cfnv1.DeleteStackRequest{StackName: name})
		l.refuses(err, *powerless, "is invalid or cannot be assumed")
		l.must(l.DeleteStack(l.deployer, &cfnv1.DeleteStackRequest{StackName: name, RoleArn: writer}))
		l.ends(*id, "DELETE_COMPLETE")
	})

	run("of a change set", func(l roleLab) {
		name := new("reviewed")
		l.deploy(*name, *parameterTemplate(*name, "a"), "CREATE_COMPLETE")
		l.must(l.CreateChangeSet(l.deployer, &cfnv1.CreateChangeSetRequest{
			StackName: name, ChangeSetName: name, TemplateBody: parameterTemplate(*name, "b"), RoleArn: writer,
		}))
		l.hasRole(*name, new(""))
		l.must(l.ExecuteChangeSet(l.deployer, &cfnv1.ExecuteChangeSetRequest{StackName: name, ChangeSetName: name}))
		l.ends(*name, "UPDATE_COMPLETE")
		l.hasRole(*name, writer)
	})

	run("that deletes itself fails the stack", func(l roleLab) {
		name := new("circular")
		template := "Resources:" + declare("First", "SSM::Parameter", "Type: String, Value: x") +
			declare("Role", "IAM::Role", `Description: !Ref First, RoleName: own, ManagedPolicyArns: ["arn:aws:iam::aws:policy/AdministratorAccess"], `+
				`AssumeRolePolicyDocument: {"Statement": [`+trustsCloudFormation+`]}`)
		l.deploy(*name, template, "CREATE_COMPLETE")
		l.must(l.DeleteStack(l.deployer, &cfnv1.DeleteStackRequest{StackName: name, RoleArn: new("arn:aws:iam::123456789012:role/own")}))
		l.ends(*name, "DELETE_FAILED")
	})

	run("can't sign requests", func(l roleLab) {
		role := identity.ServiceRole{Service: "cloudformation.amazonaws.com", Session: "s", Account: envelope.DefaultAccount, Region: "us-west-2", ARN: *writer}
		key := role.Assume(l.node.Node().StaleView(), time.Now()).AccessKeyID
		for _, token := range []string{"", "token"} {
			req, err := http.NewRequestWithContext(l.Context(), http.MethodGet, l.node.URL()+"/restapis", nil)
			l.must(nil, err)
			const emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
			credentials := aws.Credentials{AccessKeyID: key, SessionToken: token}
			l.must(nil, v4.NewSigner().SignHTTP(l.Context(), credentials, req, emptyHash, "apigateway", "us-west-2", time.Now()))
			resp, err := http.DefaultClient.Do(req)
			l.must(nil, err)
			l.must(nil, resp.Body.Close())
			if got := resp.Header.Get("X-Amzn-Errortype"); !strings.HasPrefix(got, "UnrecognizedClient") && !strings.HasPrefix(got, "IncompleteSignature") {
				l.Errorf("with the token %q: %s, %s", token, resp.Status, got)
			}
		}
	})

	run("outlives the leader", func(l roleLab) {
		name := new("long")
		template := "Resources:" + declare("R0", "SSM::Parameter", "Type: String, Value: x")
		for i := 1; i < 100; i++ {
			template += declare(fmt.Sprint("R", i), "SSM::Parameter", fmt.Sprint("Type: String, Value: !Ref R", i-1))
		}
		leader := l.trio.leader(l.T, l.trio.nodes...)
		l.must(l.CreateStack(l.deployer, &cfnv1.CreateStackRequest{StackName: name, TemplateBody: &template, RoleArn: writer}))
		l.trio.wires.SetCut(leader.cfg.ID, true)
		next := stacksOn(l.T, l.trio.leader(l.T, l.trio.others(leader)...))
		next.ends(*name, "CREATE_COMPLETE")
		poll.Until(l.T, "the audit log names the role for the last write", func() bool {
			last := ""
			for r := range next.node.Node().StaleView().All(statev1.Type_TYPE_AUDIT_EVENT) {
				if r.GetAuditEvent().GetOperation() == "ssm:PutParameter" {
					last = r.GetAuditEvent().GetPrincipal()
				}
			}
			return last == "arn:aws:sts::123456789012:assumed-role/writer/AWSCloudFormation"
		})
	})
}

// A nested stack uses its parent's role, even after that role has changed.
func TestNestedStackInheritsRole(t *testing.T) {
	t.Parallel()
	l := stacksOn(t, startNode(t))
	roles := roleLab{stacks: l, iam: iamv1.NewIAMClient(l.node.Conn())}
	first := roles.role("first", trustsCloudFormation, `"*"`)
	second := roles.role("second", trustsCloudFormation, `"*"`)
	l.put("/templates", "")
	l.put("/templates/inner", *parameterTemplate("inner", "x"))
	name := new("outer")
	template := "Resources:" + declare("Inner", "CloudFormation::Stack", "TemplateURL: https://templates.s3.amazonaws.com/inner")
	l.must(l.CreateStack(t.Context(), &cfnv1.CreateStackRequest{StackName: name, TemplateBody: &template, RoleArn: first}))
	l.ends(*name, "CREATE_COMPLETE")
	inner := l.physical(*name, "Inner")
	roles.hasRole(inner, first)
	l.must(l.UpdateStack(t.Context(), &cfnv1.UpdateStackRequest{StackName: name, TemplateBody: &template, RoleArn: second}))
	l.ends(*name, "UPDATE_COMPLETE")
	roles.hasRole(inner, second)
}
