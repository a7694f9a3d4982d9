package auth

import (
	"context"
	"runtime"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/grpcsig"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestAdmit(t *testing.T) {
	w := newWorld(t)
	w.user()
	g := w.guard()
	const method = adminv1.Admin_Status_FullMethodName
	signed := func(secret string) metadata.MD {
		md, err := grpcsig.Sign(t.Context(), aws.Credentials{AccessKeyID: "AKIADEV", SecretAccessKey: secret}, method, nil, nil, now)
		if err != nil {
			t.Fatal(err)
		}
		return md
	}
	ctx, end := context.WithCancel(t.Context())
	for i := range maxUnauthenticated {
		if err := g.admit(ctx, method, nil); err != nil {
			t.Fatalf("call %d: %v", i, err)
		}
	}
	for name, c := range map[string]struct {
		md   metadata.MD
		want codes.Code
	}{
		"signed": {signed("secret"), codes.OK}, "with another secret": {signed("sesame"), codes.ResourceExhausted}, "not signed": {nil, codes.ResourceExhausted},
	} {
		if err := g.admit(t.Context(), method, c.md); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if err := g.admit(w.with(pki.RoleEdge, "e1"), method, nil); err != nil {
		t.Errorf("with a certificate: %v", err)
	}
	g.cfg.Open = true
	if err := g.admit(t.Context(), method, nil); err != nil {
		t.Errorf("without authentication: %v", err)
	}
	g.cfg.Open = false
	end()
	for g.unauthenticated.Load() > 0 { // asynchronous
		runtime.Gosched()
	}
	if err := g.admit(t.Context(), method, nil); err != nil {
		t.Errorf("after the others have ended: %v", err)
	}
}
