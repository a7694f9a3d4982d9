package iam

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/identity"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

// in returns the groups of a user.
func (i *testIAM) in(user string) (names []string) {
	i.Helper()
	for _, g := range must2(i.ListGroupsForUser(i.root(home), &iamv1.ListGroupsForUserRequest{UserName: &user}))(i.T).GetGroups() {
		names = append(names, g.GetGroupName())
	}
	return names
}

func (i *testIAM) join(user string, groups ...string) {
	i.Helper()
	for _, g := range groups {
		i.must(i.AddUserToGroup(i.root(home), &iamv1.AddUserToGroupRequest{GroupName: &g, UserName: &user}))
	}
}

func TestGroups(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	i.user(home, "alice", "")
	i.user(home, "bob", "")
	g := must2(i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: new("Devs"), Path: new("/all/")}))(t).GetGroup()
	if g.GetArn() != "arn:aws:iam::111122223333:group/all/Devs" || !strings.HasPrefix(g.GetGroupId(), "AGPA") || g.GetCreateDate() != "2023-11-14T22:13:20Z" {
		t.Errorf("made %v", g)
	}
	_, err := i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: new("devs")})
	refused(t, err, "EntityAlreadyExists: Group with name devs already exists.")
	i.must(i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: new("ops")}))

	i.join("alice", "ops", "Devs", "Devs")
	i.join("bob", "Devs")
	if got := i.in("alice"); !slices.Equal(got, []string{"Devs", "ops"}) {
		t.Errorf("alice is in %v", got)
	}
	for want, err := range map[string]error{
		"NoSuchEntity: The group with name devs cannot be found.": second(i.AddUserToGroup(ctx, &iamv1.AddUserToGroupRequest{GroupName: new("devs"), UserName: new("bob")})),
		"NoSuchEntity: The user with name carol cannot be found.": second(i.AddUserToGroup(ctx, &iamv1.AddUserToGroupRequest{GroupName: new("Devs"), UserName: new("carol")})),
		"NoSuchEntity: The group with name none cannot be found.": second(i.RemoveUserFromGroup(ctx, &iamv1.RemoveUserFromGroupRequest{GroupName: new("none"), UserName: new("bob")})),
		"DeleteConflict: must remove users from group first":      second(i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: new("Devs")})),
		"EntityAlreadyExists: Group with name OPS already exists": second(i.UpdateGroup(ctx, &iamv1.UpdateGroupRequest{GroupName: new("Devs"), NewGroupName: new("OPS")})),
	} {
		refused(t, err, want)
	}

	// A user who is added while the group is being renamed also gets the group's new name.
	i.must(i.RemoveUserFromGroup(ctx, &iamv1.RemoveUserFromGroupRequest{GroupName: new("Devs"), UserName: new("bob")}))
	rival := *i
	rival.IAMServer = New(i.config())
	i.cluster.Before = func() {
		i.cluster.Before = nil
		rival.join("bob", "Devs")
	}
	i.must(i.UpdateGroup(ctx, &iamv1.UpdateGroupRequest{GroupName: new("Devs"), NewGroupName: new("builders"), NewPath: new("/")}))
	got := must2(i.GetGroup(ctx, &iamv1.GetGroupRequest{GroupName: new("builders"), MaxItems: new(int32(1))}))(t)
	if got.GetGroup().GetArn() != "arn:aws:iam::111122223333:group/builders" || got.GetGroup().GetGroupId() != g.GetGroupId() ||
		len(got.GetUsers()) != 1 || got.GetUsers()[0].GetUserName() != "alice" || !got.GetIsTruncated() || !slices.Equal(i.in("bob"), []string{"builders"}) {
		t.Errorf("renamed: %v, and bob is in %v", got, i.in("bob"))
	}
	i.must(i.UpdateUser(ctx, &iamv1.UpdateUserRequest{UserName: new("bob"), NewUserName: new("rob")}))
	if got := i.in("rob"); !slices.Equal(got, []string{"builders"}) {
		t.Errorf("renamed, bob is in %v", got)
	}

	i.must(i.RemoveUserFromGroup(ctx, &iamv1.RemoveUserFromGroupRequest{GroupName: new("ops"), UserName: new("alice")}))
	i.must(i.RemoveUserFromGroup(ctx, &iamv1.RemoveUserFromGroupRequest{GroupName: new("ops"), UserName: new("alice")}))
	i.must(i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: new("ops")}))
	if got := must2(i.ListGroups(ctx, &iamv1.ListGroupsRequest{}))(t).GetGroups(); len(got) != 1 || got[0].GetGroupName() != "builders" {
		t.Errorf("left are %v", got)
	}
	i.must(i.CreateUser(ctx, &iamv1.CreateUserRequest{UserName: new("carol")}))
	i.join("carol", "builders")
	_, err = i.DeleteUser(ctx, &iamv1.DeleteUserRequest{UserName: new("carol")})
	refused(t, err, "DeleteConflict: must remove users from group first")
}

// A group's policies apply to all its users, and count as being in use.
func TestGroupPolicies(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	devs := new("devs")
	i.must(i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: devs}))
	policy := must2(i.CreatePolicy(ctx, &iamv1.CreatePolicyRequest{PolicyName: new("read"), PolicyDocument: new(allowAll)}))(t).GetPolicy().Arn
	key := i.user(home, "alice", "")
	i.join("alice", "devs")
	i.must(i.PutGroupPolicy(ctx, &iamv1.PutGroupPolicyRequest{GroupName: devs, PolicyName: new("own"), PolicyDocument: new(denyAll)}))
	i.must(i.AttachGroupPolicy(ctx, &iamv1.AttachGroupPolicyRequest{GroupName: devs, PolicyArn: policy}))
	_, err := i.PutGroupPolicy(ctx, &iamv1.PutGroupPolicyRequest{GroupName: devs, PolicyName: new("big"), PolicyDocument: new(bigPolicy(5_200))})
	refused(t, err, "LimitExceeded: Maximum policy size of 5120 bytes exceeded for group devs")

	h, _ := identity.Find(i.cluster.Store.View(), key, i.now)
	if got := h.Policies(i.cluster.Store.View()).Granting; len(got) != 2 || got[0].Name != "group/devs/own" || got[1].Name != *policy {
		t.Errorf("alice has %v", got)
	}
	if got := must2(i.ListAttachedGroupPolicies(ctx, &iamv1.ListAttachedGroupPoliciesRequest{GroupName: devs}))(t).GetAttachedPolicies(); !slices.Equal(arnsOf(got), []string{*policy}) {
		t.Errorf("attached %v", got)
	}
	if got := must2(i.ListGroupPolicies(ctx, &iamv1.ListGroupPoliciesRequest{GroupName: devs}))(t).GetPolicyNames(); !slices.Equal(got, []string{"own"}) {
		t.Errorf("inline %v", got)
	}
	if got := must2(i.GetGroupPolicy(ctx, &iamv1.GetGroupPolicyRequest{GroupName: devs, PolicyName: new("own")}))(t); got.GetPolicyDocument() != *encoded(denyAll) {
		t.Errorf("document %v", got)
	}
	used := must2(i.ListEntitiesForPolicy(ctx, &iamv1.ListEntitiesForPolicyRequest{PolicyArn: policy, EntityFilter: new("Group")}))(t)
	if len(used.GetPolicyGroups()) != 1 || used.GetPolicyGroups()[0].GetGroupName() != "devs" || len(used.GetPolicyUsers()) != 0 {
		t.Errorf("used by %v", used)
	}
	if got := must2(i.GetPolicy(ctx, &iamv1.GetPolicyRequest{PolicyArn: policy}))(t).GetPolicy(); got.GetAttachmentCount() != 1 {
		t.Errorf("policy %v", got)
	}

	i.must(i.RemoveUserFromGroup(ctx, &iamv1.RemoveUserFromGroupRequest{GroupName: devs, UserName: new("alice")}))
	for _, step := range []struct {
		want string
		undo func() error
	}{
		{"must detach all policies first", func() error {
			return second(i.DetachGroupPolicy(ctx, &iamv1.DetachGroupPolicyRequest{GroupName: devs, PolicyArn: policy}))
		}},
		{"must delete policies first", func() error {
			return second(i.DeleteGroupPolicy(ctx, &iamv1.DeleteGroupPolicyRequest{GroupName: devs, PolicyName: new("own")}))
		}},
	} {
		_, err := i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: devs})
		refused(t, err, "DeleteConflict: "+step.want)
		if err := step.undo(); err != nil {
			t.Fatal(err)
		}
	}
	i.must(i.DeleteGroup(ctx, &iamv1.DeleteGroupRequest{GroupName: devs}))
	i.must(i.DeletePolicy(ctx, &iamv1.DeletePolicyRequest{PolicyArn: policy}))
}

func TestGroupLimits(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	i.user(home, "alice", "")
	for n := range groups.most {
		i.must(i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: new(fmt.Sprint("g", n))}))
	}
	_, err := i.CreateGroup(ctx, &iamv1.CreateGroupRequest{GroupName: new("more")})
	refused(t, err, "LimitExceeded: Cannot exceed quota for GroupsPerAccount: 300")
	for n := range maxGroups {
		i.join("alice", fmt.Sprint("g", n))
	}
	_, err = i.AddUserToGroup(ctx, &iamv1.AddUserToGroupRequest{GroupName: new("g10"), UserName: new("alice")})
	refused(t, err, "LimitExceeded: Cannot exceed quota for GroupsPerUser: 10")
}
