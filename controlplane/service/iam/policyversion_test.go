package iam

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/model/identity"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestPolicyVersions(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	arn := new(must2(i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: new("p"), Path: new("/x/"), PolicyDocument: new(allowAll), Description: new("d")}))(t).GetPolicy().GetArn())
	_, err := i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: new("P"), PolicyDocument: new(allowAll)})
	refused(t, err, "EntityAlreadyExists: A policy called P already exists. Duplicate names are not allowed.")
	_, err = i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: new("big"), PolicyDocument: new(bigPolicy(6_400))})
	refused(t, err, "LimitExceeded: Cannot exceed quota for PolicySize: 6144")
	for n := 2; n <= 5; n++ {
		made := must2(i.CreatePolicyVersion(ctx, &iamv1.CreatePolicyVersionRequest{PolicyArn: arn, PolicyDocument: new(denyAll), SetAsDefault: new(n == 3)}))(t).GetPolicyVersion()
		if made.GetVersionId() != fmt.Sprintf("v%d", n) || made.GetIsDefaultVersion() != (n == 3) {
			t.Errorf("made %v", made)
		}
	}
	_, err = i.CreatePolicyVersion(ctx, &iamv1.CreatePolicyVersionRequest{PolicyArn: arn, PolicyDocument: new(denyAll)})
	refused(t, err, "LimitExceeded: A managed policy can have up to 5 versions.")
	_, err = i.DeletePolicyVersion(ctx, &iamv1.DeletePolicyVersionRequest{PolicyArn: arn, VersionId: new("v3")})
	refused(t, err, "DeleteConflict: Cannot delete the default version of a policy.")
	i.must(i.DeletePolicyVersion(ctx, &iamv1.DeletePolicyVersionRequest{PolicyArn: arn, VersionId: new("v5")}))
	made := must2(i.CreatePolicyVersion(ctx, &iamv1.CreatePolicyVersionRequest{PolicyArn: arn, PolicyDocument: new(denyAll)}))(t).GetPolicyVersion()
	if made.GetVersionId() != "v6" {
		t.Errorf("the number of a deleted version is used again: %v", made)
	}
	var listed []string
	for marker := (*string)(nil); ; {
		answer := must2(i.ListPolicyVersions(ctx, &iamv1.ListPolicyVersionsRequest{PolicyArn: arn, MaxItems: new(int32(2)), Marker: marker}))(t)
		for _, v := range answer.GetVersions() {
			listed = append(listed, v.GetVersionId())
		}
		if !answer.GetIsTruncated() {
			break
		}
		marker = answer.Marker
	}
	if diff := cmp.Diff([]string{"v6", "v4", "v3", "v2", "v1"}, listed); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	i.must(i.SetDefaultPolicyVersion(ctx, &iamv1.SetDefaultPolicyVersionRequest{PolicyArn: arn, VersionId: new("v1")}))
	if got := identity.Document(identity.ManagedPolicy(i.cluster.Store.View(), *arn)); got != allowAll {
		t.Errorf("the default is %s", got)
	}
	_, err = i.GetPolicyVersion(ctx, &iamv1.GetPolicyVersionRequest{PolicyArn: arn, VersionId: new("v5")})
	refused(t, err, "NoSuchEntity: version v5 does not exist or is not attachable")
	_, err = i.DeletePolicy(ctx, &iamv1.DeletePolicyRequest{PolicyArn: arn})
	refused(t, err, "DeleteConflict: This policy has more than one version.")
	_, err = i.DeletePolicyVersion(ctx, &iamv1.DeletePolicyVersionRequest{PolicyArn: new("arn:aws:iam::aws:policy/AdministratorAccess"), VersionId: new("v1")})
	refused(t, err, "AccessDenied: outside your own account")

	i.must(i.TagPolicy(ctx, &iamv1.TagPolicyRequest{PolicyArn: arn, Tags: []*iamv1.Tag{{Key: new("a"), Value: new("1")}, {Key: new("b"), Value: new("2")}}}))
	i.must(i.UntagPolicy(ctx, &iamv1.UntagPolicyRequest{PolicyArn: arn, TagKeys: []string{"A"}}))
	tags := must2(i.ListPolicyTags(ctx, &iamv1.ListPolicyTagsRequest{PolicyArn: arn}))(t).GetTags()
	if len(tags) != 1 || tags[0].GetKey() != "b" || tags[0].GetValue() != "2" {
		t.Errorf("tags %v", tags)
	}

	list := func(req *iamv1.ListPoliciesRequest) (names []string) {
		for _, p := range must2(i.ListPolicies(ctx, req))(t).GetPolicies() {
			names = append(names, p.GetPolicyName())
		}
		return names
	}
	if got := list(&iamv1.ListPoliciesRequest{Scope: new("Local")}); !slices.Equal(got, []string{"p"}) {
		t.Errorf("local policies %v", got)
	}
	if got := list(&iamv1.ListPoliciesRequest{}); len(got) != defaultPage || got[0] != "p" {
		t.Errorf("all policies %v", got)
	}
	if got := list(&iamv1.ListPoliciesRequest{OnlyAttached: new(true)}); len(got) != 0 {
		t.Errorf("attached policies %v", got)
	}
}

// TestPolicyWarnings checks that calls which save a policy warn about misspelt
// actions, which AWS accepts.
func TestPolicyWarnings(t *testing.T) {
	i := newTestIAM(t)
	name := new("a")
	i.must(i.CreateUser(i.root(home), &iamv1.CreateUserRequest{UserName: name}))
	document := new(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["apigatway:*","ec2:DescribVpcs","s3:*"],"Resource":"*"}}`)
	for _, save := range []func(context.Context) error{
		func(ctx context.Context) error {
			return second(i.PutUserPolicy(ctx, &iamv1.PutUserPolicyRequest{UserName: name, PolicyName: name, PolicyDocument: document}))
		},
		func(ctx context.Context) error {
			return second(i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: name, PolicyDocument: document}))
		},
		func(ctx context.Context) error {
			arn := new("arn:aws:iam::" + home + ":policy/a")
			return second(i.CreatePolicyVersion(ctx, &iamv1.CreatePolicyVersionRequest{PolicyArn: arn, PolicyDocument: document}))
		},
	} {
		servicetest.WantWarnings(t, i.root(home), save, "did you mean apigateway?", "did you mean ec2:DescribeVpcs?")
	}
}

// AWS's own policies are listed in pages, and counted where the account uses them.
func TestAWSPolicies(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	lambda := "arn:aws:iam::aws:policy/service-role/AWSLambdaBasicExecutionRole"
	i.must(i.CreateUser(ctx, &iamv1.CreateUserRequest{UserName: new("u")}))
	i.must(i.AttachUserPolicy(ctx, &iamv1.AttachUserPolicyRequest{UserName: new("u"), PolicyArn: new(lambda)}))
	_, err := i.AttachUserPolicy(ctx, &iamv1.AttachUserPolicyRequest{UserName: new("u"), PolicyArn: new("arn:aws:iam::aws:policy/aws-service-role/APIGatewayServiceRolePolicy")})
	refused(t, err, "PolicyNotAttachable: Cannot attach a Service Role Policy to a Customer Role.")
	pages, seen := 0, map[string]int32{}
	for marker := (*string)(nil); ; {
		answer := must2(i.ListPolicies(ctx, &iamv1.ListPoliciesRequest{Scope: new("AWS"), MaxItems: new(int32(1000)), Marker: marker}))(t)
		for _, p := range answer.GetPolicies() {
			seen[p.GetArn()] = p.GetAttachmentCount()
		}
		pages++
		if marker = answer.Marker; marker == nil {
			break
		}
	}
	if pages != 2 || len(seen) != len(identity.Provided()) || seen[lambda] != 1 {
		t.Errorf("%d pages of %d policies, %s is attached %d times", pages, len(seen), lambda, seen[lambda])
	}
	used := must2(i.ListPolicies(ctx, &iamv1.ListPoliciesRequest{OnlyAttached: new(true)}))(t).GetPolicies()
	if len(used) != 1 || used[0].GetArn() != lambda {
		t.Errorf("attached: %v", used)
	}
	version := must2(i.GetPolicyVersion(ctx, &iamv1.GetPolicyVersionRequest{PolicyArn: &lambda, VersionId: new("v1")}))(t).GetPolicyVersion()
	if document, err := url.PathUnescape(version.GetDocument()); err != nil || !strings.Contains(document, "logs:PutLogEvents") {
		t.Errorf("document %q, %v", document, err)
	}
}
