package iam

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/pki"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const (
	home      = "111122223333"
	other     = "444455556666"
	allowAll  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	denyAll   = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}`
	trustHome = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":["sts:AssumeRole","sts:TagSession","sts:SetSourceIdentity"]}]}`
)

// testIAM is IAM and STS on a fake cluster. Its clock moves only when a test sets
// it.
type testIAM struct {
	*testing.T
	iamv1.IAMServer
	sts     stsv1.STSServer
	cluster *servicetest.Cluster
	now     time.Time
	keyring *pki.Keyring
}

func newTestIAM(t *testing.T) *testIAM {
	t.Helper()
	i := &testIAM{T: t, cluster: servicetest.NewCluster(), now: time.Unix(1_700_000_000, 0), keyring: servicetest.Keyring(t)}
	i.IAMServer, i.sts = New(i.config()), NewSTS(i.config())
	return i
}

func (i *testIAM) config() service.Config {
	return service.Config{Cluster: i.cluster, Keyring: i.keyring, Now: func() time.Time { return i.now }, Guarded: true}
}

// second returns the error of a call whose response does not matter.
func second(_ any, err error) error { return err }

// root returns the context of a request by an account's root user.
func (i *testIAM) root(account string) context.Context {
	return servicetest.As(i.Context(), account, "us-east-1")
}

// with returns the context of a request signed with a key, as a node passes it on.
func (i *testIAM) with(id string) context.Context {
	i.Helper()
	h, _ := identity.Find(i.cluster.Store.View(), id, i.now)
	if h == nil {
		i.Fatalf("nobody has the key %s", id)
	}
	return metadata.NewIncomingContext(i.Context(), metadata.Pairs("x-postern-account", h.Account, "x-postern-region", "us-east-1", "x-postern-access-key", id,
		"x-postern-principal", h.ARN(), "x-postern-user-id", h.UserID(), "x-postern-source", "192.0.2.7:4000"))
}

// user creates a user with an access key and, unless document is empty, a policy.
func (i *testIAM) user(account, name, document string) (key string) {
	i.Helper()
	ctx := i.root(account)
	i.must(i.CreateUser(ctx, &iamv1.CreateUserRequest{UserName: &name}))
	if document != "" {
		i.must(i.PutUserPolicy(ctx, &iamv1.PutUserPolicyRequest{UserName: &name, PolicyName: new("own"), PolicyDocument: &document}))
	}
	answer, err := i.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{UserName: &name})
	return servicetest.Must(i.T, answer, err).GetAccessKey().GetAccessKeyId()
}

func (i *testIAM) role(account, name, trust string) (arn string) {
	i.Helper()
	answer, err := i.CreateRole(i.root(account), &iamv1.CreateRoleRequest{RoleName: &name, AssumeRolePolicyDocument: &trust})
	return servicetest.Must(i.T, answer, err).GetRole().GetArn()
}

// refused checks an error against `code: part of the message`.
func refused(t *testing.T, err error, want string) {
	t.Helper()
	var e *apierr.Error
	code, words, _ := strings.Cut(want, ": ")
	if !errors.As(err, &e) || e.Code != code || !strings.Contains(e.Message, words) {
		t.Errorf("got %v, want %s", err, want)
	}
}

// must2 is like must, but returns the response of the call that is passed as its argument.
func must2[T any](answer T, err error) func(t *testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		return servicetest.Must(t, answer, err)
	}
}

func (i *testIAM) must(answer proto.Message, err error) proto.Message {
	i.Helper()
	return servicetest.Must(i.T, answer, err)
}

func TestListsArePaged(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	for n := range 7 {
		i.must(i.CreateUser(ctx, &iamv1.CreateUserRequest{UserName: new(fmt.Sprintf("u%d", n)), Path: new([]string{"/", "/a/"}[n%2])}))
	}
	var names []string
	pages := 0
	for marker := (*string)(nil); ; pages++ {
		answer := must2(i.ListUsers(ctx, &iamv1.ListUsersRequest{MaxItems: new(int32(3)), Marker: marker}))(t)
		for _, u := range answer.GetUsers() {
			names = append(names, u.GetUserName())
		}
		if marker = answer.Marker; marker == nil {
			break
		}
	}
	if diff := cmp.Diff([]string{"u0", "u1", "u2", "u3", "u4", "u5", "u6"}, names); diff != "" || pages != 2 {
		t.Errorf("%d pages (-want +got)\n%s", pages+1, diff)
	}
	if got := must2(i.ListUsers(ctx, &iamv1.ListUsersRequest{PathPrefix: new("/a")}))(t).GetUsers(); len(got) != 3 {
		t.Errorf("below /a: %v", got)
	}
}
