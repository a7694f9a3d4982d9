package iam

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/model/identity"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

func TestAccountAlias(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	i.must(i.CreateAccountAlias(ctx, &iamv1.CreateAccountAliasRequest{AccountAlias: new("one")}))
	_, err := i.CreateAccountAlias(i.root(other), &iamv1.CreateAccountAliasRequest{AccountAlias: new("one")})
	refused(t, err, "EntityAlreadyExists: The account alias one already exists.")
	i.must(i.CreateAccountAlias(ctx, &iamv1.CreateAccountAliasRequest{AccountAlias: new("two")}))
	i.must(i.CreateAccountAlias(i.root(other), &iamv1.CreateAccountAliasRequest{AccountAlias: new("one")}))
	if got := must2(i.ListAccountAliases(ctx, &iamv1.ListAccountAliasesRequest{}))(t).GetAccountAliases(); !slices.Equal(got, []string{"two"}) {
		t.Errorf("aliases %v", got)
	}
	_, err = i.DeleteAccountAlias(ctx, &iamv1.DeleteAccountAliasRequest{AccountAlias: new("one")})
	refused(t, err, "NoSuchEntity: The account alias one cannot be found.")
	i.must(i.DeleteAccountAlias(ctx, &iamv1.DeleteAccountAliasRequest{AccountAlias: new("two")}))
	if r := i.cluster.Store.View().Get(identity.AliasKey("two")); r != nil {
		t.Errorf("left over: %v", r)
	}
}
