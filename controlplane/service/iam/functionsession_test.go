package iam

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const trustLambda = `{"Version":"2012-10-17","Statement":[` +
	`{"Effect":"Allow","Principal":{"Service":"lambda.amazonaws.com"},"Action":"sts:AssumeRole"}]}`

// functionSession ensures a session for the function orders of the home account.
func (i *testIAM) functionSession(guarded bool, role, held string) (response *adminv1.EnsureFunctionSessionResponse) {
	i.Helper()
	cfg := i.config().WithDefaults()
	cfg.Guarded = guarded
	ctx := i.root(home)
	function := &lambdav1.FunctionConfiguration{FunctionName: new("orders"), Role: &role}
	if _, err := service.Commit(ctx, cfg, func(v *state.View) (txn *statev1.Txn, err error) {
		response, txn, err = EnsureFunctionSession(cfg, v, service.CallerOf(ctx), function, held)
		return txn, err
	}); err != nil {
		i.Fatal(err)
	}
	return response
}

func TestFunctionSessionIsRenewed(t *testing.T) {
	i := newTestIAM(t)
	role := i.role(home, "r", trustLambda)
	first := i.functionSession(true, role, "").GetAccessKeyId()
	if h, _ := identity.Find(i.cluster.Store.View(), first, i.now); h == nil || h.ARN() != "arn:aws:sts::"+home+":assumed-role/r/orders" {
		t.Fatalf("the session belongs to %+v", h)
	}
	if again := i.functionSession(true, role, first); again.GetAccessKeyId() != "" {
		t.Error("a new session was replaced")
	}
	i.now = i.now.Add(functionSessionSeconds*time.Second - functionSessionRenewal)
	second := i.functionSession(true, role, first).GetAccessKeyId()
	if _, status := identity.Find(i.cluster.Store.View(), first, i.now); second == "" || status != identity.Active {
		t.Errorf("got the key %q while the old session is %v, want a new key before the old one expires", second, status)
	}
	i.must(i.DeleteRole(i.root(home), &iamv1.DeleteRoleRequest{RoleName: new("r")}))
	i.role(home, "r", trustLambda)
	if i.functionSession(true, role, second).GetAccessKeyId() == "" {
		t.Error("the session of a replaced role was kept")
	}
}

func TestFunctionSessionNeedsItsRole(t *testing.T) {
	i := newTestIAM(t)
	for role, reason := range map[string]string{
		"arn:aws:iam::" + home + ":role/none": "does not exist",
		i.role(home, "people", trustHome):     "does not trust",
		i.role(other, "r", trustLambda):       "not a role of the function's account",
	} {
		if got := i.functionSession(true, role, ""); got.GetAccessKeyId() != "" || !strings.Contains(got.GetRoleError(), reason) {
			t.Errorf("%s with authentication: got %v, want no session and %q", role, got, reason)
		}
		got := i.functionSession(false, role, "")
		h, _ := identity.Find(i.cluster.Store.View(), got.GetAccessKeyId(), i.now)
		if h == nil || !h.IsAnyone() || h.Account != home || !strings.Contains(got.GetRoleError(), reason) {
			t.Errorf("%s without authentication: got %v, want a session of the account's user and %q", role, got, reason)
		}
	}
}
