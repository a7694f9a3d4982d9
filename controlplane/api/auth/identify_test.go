package auth

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/grpcsig"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

func TestSignatureSelectsAccountOfOpenGRPCCall(t *testing.T) {
	const method = adminv1.Admin_Status_FullMethodName
	const knownKey = "AKIAAAAAAAAAAAAAAAAA"
	w := newWorld(t)
	w.account(account)
	w.user()
	key := &statev1.AccessKey{Id: knownKey, Account: account, User: "dev"}
	w.put(&statev1.Record{Key: identity.AccessKeyKey(knownKey).Proto(), Value: &statev1.Record_AccessKey{AccessKey: key}})
	g := w.guard()
	g.cfg.Open = true
	for _, test := range []struct{ keyID, named, want string }{
		{keyID: "444455556666", want: "444455556666"},
		{keyID: knownKey, want: account},
		{keyID: "AKIAZZZZZZZZZZZZZZZZ", want: ""},
		{keyID: "test", want: ""},
		{keyID: "444455556666", named: "777788889999", want: "777788889999"},
	} {
		md, err := grpcsig.Sign(t.Context(), aws.Credentials{AccessKeyID: test.keyID, SecretAccessKey: "any"}, method, nil, nil, now)
		if err != nil {
			t.Fatal(err)
		}
		if test.named != "" {
			md.Set(envelope.Account, test.named)
		}
		ctx, err := call(metadata.NewIncomingContext(t.Context(), md), g, method, &adminv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if got := envelope.Get(ctx, envelope.Account); got != test.want {
			t.Errorf("a call with the key %s that names the account %q has the account %q, want %q", test.keyID, test.named, got, test.want)
		}
	}
}

func TestOpenClusterTellsWhoseKeyHasSignedAGRPCCall(t *testing.T) {
	const knownKey = "AKIAAAAAAAAAAAAAAAAA"
	w := newWorld(t)
	w.account(account)
	w.user()
	key := &statev1.AccessKey{Id: knownKey, Account: account, User: "dev"}
	w.put(&statev1.Record{Key: identity.AccessKeyKey(knownKey).Proto(), Value: &statev1.Record_AccessKey{AccessKey: key}})
	for method, want := range map[string]string{
		stsv1.STS_GetCallerIdentity_FullMethodName: knownKey,
		stsv1.STS_AssumeRole_FullMethodName:        "",
	} {
		md, err := grpcsig.Sign(t.Context(), aws.Credentials{AccessKeyID: knownKey, SecretAccessKey: "any"}, method, nil, nil, now)
		ctx := w.guard().withSignersAccount(envelope.With(t.Context(), md), method)
		if got := envelope.Get(ctx, envelope.AccessKey); got != want || err != nil {
			t.Errorf("%s: got the key %q and %v, want %q", method, got, err, want)
		}
	}
}
