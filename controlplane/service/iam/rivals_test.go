package iam

import (
	"context"
	"testing"

	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// If a rival request commits between a request's decision and its commit, the request is decided again.
func TestRivals(t *testing.T) {
	alice, devs := new("alice"), new("devs")
	arn := new("arn:aws:iam::111122223333:policy/p")
	for _, tt := range []struct {
		name           string
		request, rival func(i *testIAM, ctx context.Context) error
		want           string
	}{
		{
			"the second key twice",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{UserName: alice})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{UserName: alice})
				return err
			},
			"LimitExceeded: AccessKeysPerUser",
		},
		{
			"a deleted policy is attached",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.AttachUserPolicy(ctx, &iamv1.AttachUserPolicyRequest{UserName: alice, PolicyArn: arn})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.DeletePolicy(ctx, &iamv1.DeletePolicyRequest{PolicyArn: arn})
				return err
			},
			"NoSuchEntity: does not exist or is not attachable",
		},
		{
			"an attached policy is deleted",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.DeletePolicy(ctx, &iamv1.DeletePolicyRequest{PolicyArn: arn})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.PutUserPermissionsBoundary(ctx, &iamv1.PutUserPermissionsBoundaryRequest{UserName: alice, PermissionsBoundary: arn})
				return err
			},
			"DeleteConflict: attached to entities",
		},
		{
			"a user who gets a policy is deleted",
			func(i *testIAM, ctx context.Context) error {
				for r := range i.cluster.Store.View().All(statev1.Type_TYPE_ACCESS_KEY) {
					id := r.GetAccessKey().GetId()
					i.must(i.DeleteAccessKey(ctx, &iamv1.DeleteAccessKeyRequest{UserName: alice, AccessKeyId: &id}))
				}
				_, err := i.DeleteUser(ctx, &iamv1.DeleteUserRequest{UserName: alice})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.AttachUserPolicy(ctx, &iamv1.AttachUserPolicyRequest{UserName: alice, PolicyArn: arn})
				return err
			},
			"DeleteConflict: must detach all policies first",
		},
		{
			"a group that gets a user is deleted",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: devs})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.AddUserToGroup(ctx, &iamv1.AddUserToGroupRequest{GroupName: devs, UserName: alice})
				return err
			},
			"DeleteConflict: must remove users from group first",
		},
		{
			"a deleted group gets a user",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.AddUserToGroup(ctx, &iamv1.AddUserToGroupRequest{GroupName: devs, UserName: alice})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: devs})
				return err
			},
			"NoSuchEntity: The group with name devs cannot be found.",
		},
		{
			"the alias of another",
			func(i *testIAM, ctx context.Context) error {
				_, err := i.CreateAccountAlias(ctx, &iamv1.CreateAccountAliasRequest{AccountAlias: new("one")})
				return err
			},
			func(i *testIAM, ctx context.Context) error {
				_, err := i.CreateAccountAlias(i.root(other), &iamv1.CreateAccountAliasRequest{AccountAlias: new("one")})
				return err
			},
			"EntityAlreadyExists: account alias one",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			i := newTestIAM(t)
			ctx := i.root(home)
			i.user(home, "alice", "")
			i.must(i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: new("p"), PolicyDocument: new(allowAll)}))
			i.must(i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: devs}))
			// The rival has its own service, because writers that share a service wait for each other.
			rival := *i
			rival.IAMServer = New(i.config())
			i.cluster.Before = func() {
				i.cluster.Before = nil
				if err := tt.rival(&rival, ctx); err != nil {
					t.Errorf("the rival: %v", err)
				}
			}
			refused(t, tt.request(i, ctx), tt.want)
		})
	}
}
