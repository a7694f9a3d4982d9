package iam

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/pki"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// If an access key is deleted while a call is in flight, the call fails. In particular, the call must not
// be mistaken for a call by the root user, who has no name either.
func TestKeyGoneMeanwhile(t *testing.T) {
	i := newTestIAM(t)
	key := i.user(home, "alice", allowAll)
	underWay, headers := servicetest.WithHeaders(i.with(key))
	headers.Called = iamv1.IAM_CreateUser_FullMethodName // the error's code is that of the protocol
	gone := &statev1.Txn{Deletes: []*statev1.Key{identity.AccessKeyKey(key).Proto()}}
	record := i.cluster.Store.View().Get(identity.AccessKeyKey(key))
	for name, call := range map[string]func() error{
		"session": func() error { _, err := i.sts.GetSessionToken(underWay, &stsv1.GetSessionTokenRequest{}); return err },
		"key":     func() error { _, err := i.CreateAccessKey(underWay, &iamv1.CreateAccessKeyRequest{}); return err },
		"write": func() error {
			_, err := i.CreateUser(underWay, &iamv1.CreateUserRequest{UserName: new("bob")})
			return err
		},
	} {
		i.cluster.Before = func() { // after the decision, before the commit
			i.cluster.Before = nil
			i.cluster.Apply(gone)
		}
		refused(t, call(), "InvalidClientTokenId: The security token")
		refused(t, call(), "InvalidClientTokenId: The security token")
		i.cluster.Put(t, record)
		if err := call(); err != nil {
			t.Errorf("%s, with the key back: %v", name, err)
		}
	}
	i.cluster.Apply(gone)
	_, err := i.ListUsers(underWay, &iamv1.ListUsersRequest{})
	refused(t, err, "InvalidClientTokenId: The security token")
}

func TestAccessKeys(t *testing.T) {
	i := newTestIAM(t)
	first := i.user(home, "alice", "")
	ctx := i.with(first)
	// A request without a user name refers to the caller.
	second := must2(i.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{}))(t).GetAccessKey()
	if second.GetUserName() != "alice" || len(second.GetAccessKeyId()) != 20 || len(second.GetSecretAccessKey()) != 40 || second.GetStatus() != "Active" {
		t.Errorf("made %v", second)
	}
	_, err := i.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{})
	refused(t, err, "LimitExceeded: Cannot exceed quota for AccessKeysPerUser: 2")
	k := i.cluster.Store.View().Get(identity.AccessKeyKey(second.GetAccessKeyId())).GetAccessKey()
	if got, err := identity.Open(i.keyring, home, k.GetId(), k.GetSecret()); err != nil || got != second.GetSecretAccessKey() {
		t.Errorf("the record's secret is %q, %v", got, err)
	}
	i.must(i.UpdateAccessKey(ctx, &iamv1.UpdateAccessKeyRequest{UserName: new("alice"), AccessKeyId: second.AccessKeyId, Status: new("Inactive")}))
	if _, status := identity.Find(i.cluster.Store.View(), second.GetAccessKeyId(), i.now); status != identity.Inactive {
		t.Errorf("status %v", status)
	}
	listed := must2(i.ListAccessKeys(ctx, &iamv1.ListAccessKeysRequest{}))(t).GetAccessKeyMetadata()
	states := map[string]string{}
	for _, m := range listed {
		states[m.GetAccessKeyId()] = m.GetStatus()
	}
	if diff := cmp.Diff(map[string]string{first: "Active", second.GetAccessKeyId(): "Inactive"}, states); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	// A renamed user keeps its keys.
	root := i.root(home)
	i.must(i.UpdateUser(root, &iamv1.UpdateUserRequest{UserName: new("alice"), NewUserName: new("carol"), NewPath: new("/new/")}))
	if who := must2(i.sts.GetCallerIdentity(i.with(first), nil))(t); who.GetArn() != "arn:aws:iam::111122223333:user/new/carol" {
		t.Errorf("the key is that of %v", who)
	}
	bob := i.user(home, "bob", "")
	_, err = i.DeleteAccessKey(root, &iamv1.DeleteAccessKeyRequest{UserName: new("carol"), AccessKeyId: &bob})
	refused(t, err, "NoSuchEntity: The Access Key with id "+bob+" cannot be found.")
	_, err = i.UpdateUser(root, &iamv1.UpdateUserRequest{UserName: new("carol"), NewUserName: new("Bob")})
	refused(t, err, "EntityAlreadyExists: User with name Bob already exists.")
	_, err = i.DeleteUser(root, &iamv1.DeleteUserRequest{UserName: new("carol")})
	refused(t, err, "DeleteConflict: must remove access keys first")
	for _, id := range []string{first, second.GetAccessKeyId()} {
		i.must(i.DeleteAccessKey(root, &iamv1.DeleteAccessKeyRequest{UserName: new("carol"), AccessKeyId: &id}))
		if h, _ := identity.Find(i.cluster.Store.View(), id, i.now); h != nil {
			t.Errorf("a deleted key is that of %s", h.ARN())
		}
	}
	// The root user has its own keys.
	rootKey := must2(i.CreateAccessKey(root, &iamv1.CreateAccessKeyRequest{}))(t).GetAccessKey()
	if who := must2(i.sts.GetCallerIdentity(i.with(rootKey.GetAccessKeyId()), nil))(t); who.GetArn() != "arn:aws:iam::111122223333:root" || who.GetUserId() != home || rootKey.UserName != nil {
		t.Errorf("the key %v is that of %v", rootKey.GetAccessKeyId(), who)
	}
	if u := must2(i.GetUser(i.with(rootKey.GetAccessKeyId()), &iamv1.GetUserRequest{}))(t).GetUser(); u.UserName != nil || u.GetArn() != "arn:aws:iam::111122223333:root" {
		t.Errorf("the root user is %v", u)
	}
}

func TestAnotherSealingKeyIsNoticed(t *testing.T) {
	i := newTestIAM(t)
	i.user(home, "alice", "")
	stranger := New(service.Config{Cluster: i.cluster, Keyring: servicetest.Keyring(t)})
	_, err := stranger.CreateAccessKey(i.root(home), &iamv1.CreateAccessKeyRequest{})
	if !errors.Is(err, pki.ErrSealed) || !strings.Contains(err.Error(), "copy pki/sealing.key") {
		t.Errorf("got %v", err)
	}
	if _, err := New(service.Config{Cluster: i.cluster}).CreateAccessKey(i.root(home), &iamv1.CreateAccessKeyRequest{}); err == nil {
		t.Error("a key was made that nobody sealed")
	}
}

// Records contain secrets only in sealed form, and audit events do not contain them
// at all.
func TestSecretsAreNowhereInTheClear(t *testing.T) {
	i := newTestIAM(t)
	alice := i.user(home, "alice", allowAll)
	secrets := []string{must2(i.CreateAccessKey(i.with(alice), &iamv1.CreateAccessKeyRequest{}))(t).GetAccessKey().GetSecretAccessKey()}
	assumed := must2(i.sts.AssumeRole(i.with(alice), &stsv1.AssumeRoleRequest{RoleArn: new(i.role(home, "r", trustHome)), RoleSessionName: new("s1")}))(t).GetCredentials()
	secrets = append(secrets, assumed.GetSecretAccessKey(), assumed.GetSessionToken())
	records := 0
	for r := range i.cluster.Store.View().Records() {
		records++
		b, err := proto.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range secrets {
			if len(s) < 40 || strings.Contains(string(b), s) || strings.Contains(fmt.Sprint(r), s) {
				t.Errorf("secret %q in %v", s, r.GetKey())
			}
		}
	}
	// A raft snapshot contains the keys' ids, but no secret in the clear.
	var snapshot bytes.Buffer
	if err := fsm.Write(&snapshot, i.cluster.Store.View()); err != nil {
		t.Fatal(err)
	}
	for _, s := range secrets {
		if strings.Contains(snapshot.String(), s) {
			t.Errorf("secret %q in the raft snapshot", s)
		}
	}
	if !strings.Contains(snapshot.String(), assumed.GetAccessKeyId()) {
		t.Error("the raft snapshot has no session")
	}
	if records < 5 || i.cluster.Store.View().Get(identity.SessionKey(assumed.GetAccessKeyId())).GetSession() == nil {
		t.Errorf("%d records were looked at", records)
	}
}
