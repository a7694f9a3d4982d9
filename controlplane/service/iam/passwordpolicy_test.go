package iam

import (
	"testing"

	"google.golang.org/protobuf/proto"

	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

func TestPasswordPolicy(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	const none = "NoSuchEntity: The Password Policy with domain name 111122223333 cannot be found."
	refused(t, second(i.GetAccountPasswordPolicy(ctx, &iamv1.GetAccountPasswordPolicyRequest{})), none)
	i.must(i.UpdateAccountPasswordPolicy(ctx, &iamv1.UpdateAccountPasswordPolicyRequest{MaxPasswordAge: new(int32(90)), RequireNumbers: new(true)}))
	// The second update omits the values that the first update set, which resets them.
	i.must(i.UpdateAccountPasswordPolicy(ctx, &iamv1.UpdateAccountPasswordPolicyRequest{PasswordReusePrevention: new(int32(3)), RequireSymbols: new(true)}))
	want := &iamv1.PasswordPolicy{
		MinimumPasswordLength: new(int32(6)), RequireSymbols: new(true), RequireNumbers: new(false), RequireUppercaseCharacters: new(false),
		RequireLowercaseCharacters: new(false), AllowUsersToChangePassword: new(false), ExpirePasswords: new(false),
		PasswordReusePrevention: new(int32(3)), HardExpiry: new(false),
	}
	if got := must2(i.GetAccountPasswordPolicy(ctx, &iamv1.GetAccountPasswordPolicyRequest{}))(t).GetPasswordPolicy(); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	refused(t, second(i.GetAccountPasswordPolicy(i.root(other), &iamv1.GetAccountPasswordPolicyRequest{})), "NoSuchEntity")
	i.must(i.DeleteAccountPasswordPolicy(ctx, &iamv1.DeleteAccountPasswordPolicyRequest{}))
	refused(t, second(i.DeleteAccountPasswordPolicy(ctx, &iamv1.DeleteAccountPasswordPolicyRequest{})), none)
}
