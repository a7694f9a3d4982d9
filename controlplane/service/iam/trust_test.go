package iam

import (
	"testing"

	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

func TestSuccessorOfADeletedUserIsNotTrusted(t *testing.T) {
	const account = "123456789012"
	i := newTestIAM(t)
	ada, bob := i.user(account, "ada", ""), i.user(account, "bob", "")
	both := `{"AWS":["arn:aws:iam::123456789012:user/ada","arn:aws:iam::123456789012:user/bob"]}`
	role := i.role(account, "deploy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":`+both+`}}`)
	assume := func(key string) error {
		return second(i.sts.AssumeRole(i.with(key), &stsv1.AssumeRoleRequest{RoleArn: &role, RoleSessionName: new("test")}))
	}
	if err := assume(ada); err != nil {
		t.Fatal(err)
	}
	i.must(i.DeleteAccessKey(i.root(account), &iamv1.DeleteAccessKeyRequest{UserName: new("ada"), AccessKeyId: &ada}))
	i.must(i.DeleteUser(i.root(account), &iamv1.DeleteUserRequest{UserName: new("ada")}))
	if err := assume(i.user(account, "ada", "")); err == nil {
		t.Error("the new user has assumed the role")
	}
	if err := assume(bob); err != nil {
		t.Errorf("the other user: %v", err)
	}
}
