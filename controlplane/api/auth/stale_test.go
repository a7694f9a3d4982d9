package auth

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A call that asks for a stale response is authenticated against the node's local state, even without a
// leader. A key that has since been revoked can still read that state. The key can neither write nor read a
// version from after its revocation.
func TestStaleCalls(t *testing.T) {
	w := newWorld(t)
	w.user(statement("Allow", "ec2:*", "*", ""))
	old := w.store.View()
	var leaderless error
	g := New(Config{
		View: func(context.Context) (*state.View, error) {
			if leaderless != nil {
				return nil, leaderless
			}
			return w.store.View(), nil
		},
		Latest: func() *state.View { return old }, Keyring: w.keyring, Now: w.guard().cfg.Now,
	})
	ask := func(consistency, minIndex string) (*Caller, error) {
		r := Request{Request: signedRequest(t, "AKIADEV", "secret", "", "ec2", now), Protocol: awsv1.Protocol_KIND_EC2_QUERY, Body: body("body")}
		r.AsksFor(consistency, minIndex)
		c, _, refused := g.Authenticate(t.Context(), r)
		if refused != nil {
			return nil, refused
		}
		return c, nil
	}
	do := func(c *Caller, method string, req any) error {
		_, err := g.Authorize(With(came(t), c), req, &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) { return nil, nil })
		return err
	}
	leaderless = status.Error(codes.Unavailable, "no leader")
	if _, err := ask("", ""); status.Code(err) != codes.Unavailable {
		t.Errorf("a linearizable call without a leader: %v", err)
	}
	c, err := ask("stale", "")
	if err != nil {
		t.Fatalf("a stale call without a leader: %v", err)
	}
	if err := do(c, ec2v1.EC2_DescribeVpcs_FullMethodName, &ec2v1.DescribeVpcsRequest{}); err != nil {
		t.Errorf("a stale read without a leader: %v", err)
	}
	if err := do(c, ec2v1.EC2_CreateVpc_FullMethodName, &ec2v1.CreateVpcRequest{}); status.Code(err) != codes.Unavailable {
		t.Errorf("a write without a leader: %v", err)
	}

	leaderless = nil
	if err := do(c, ec2v1.EC2_CreateVpc_FullMethodName, &ec2v1.CreateVpcRequest{}); err != nil {
		t.Errorf("a write of an active key: %v", err)
	}
	w.index++
	w.store.Apply(w.index, []*statev1.Txn{{Deletes: []*statev1.Key{identity.AccessKeyKey("AKIADEV").Proto()}}})
	if c, err = ask("stale", ""); err != nil {
		t.Errorf("a stale call of a revoked key, at a node that doesn't know: %v", err)
	}
	if err := do(c, ec2v1.EC2_CreateVpc_FullMethodName, &ec2v1.CreateVpcRequest{}); status.Code(err) != codes.Unauthenticated {
		t.Errorf("a write of a revoked key: %v", err)
	}
	for _, asked := range [][2]string{{"", ""}, {"stale", "2"}} {
		if _, err := ask(asked[0], asked[1]); status.Code(err) != codes.Unauthenticated {
			t.Errorf("a call of a revoked key that asks for %q: %v", asked, err)
		}
	}
}

func TestStaleCallWithANewKey(t *testing.T) {
	w := newWorld(t)
	w.account(account)
	before := w.store.View()
	w.user()
	g := w.guard()
	g.cfg.Latest = func() *state.View { return before }
	r := Request{Request: signedRequest(t, "AKIADEV", "secret", "", "ec2", now), Body: body("body"), Stale: true}
	if _, _, refused := g.Authenticate(t.Context(), r); refused != nil {
		t.Errorf("a node that lags has refused the key: %v", refused)
	}
}
