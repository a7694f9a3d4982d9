package auth

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/sigv4"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestSessions(t *testing.T) {
	w := newWorld(t)
	w.user()
	w.session(&statev1.Session{ExpiresAt: now.Add(time.Hour).Unix()})
	g := w.guard()
	clock := now
	g.cfg.Now = func() time.Time { return clock }

	for _, key := range []sigv4.Credentials{
		{}, {KeyID: "AKIADEV"}, {KeyID: "AKIADEV", Secret: "wrong"}, {KeyID: "AKIANONE", Secret: "secret"}, {KeyID: "AKIADEV/x", Secret: "secret"},
		{KeyID: "AKIADEV", Secret: "secret", Token: "token"}, {KeyID: "ASIADEV", Secret: "secret"}, {KeyID: "ASIADEV", Secret: "secret", Token: "other"},
	} {
		if session, refused := g.SignIn(t.Context(), key, "192.0.2.1:1"); refused == nil || refused.Kind != apierr.KindUnauthenticated || session != "" {
			t.Errorf("SignIn(%+v) = %q, %v; want no session and an authentication error", key, session, refused)
		}
	}
	if n := testutil.ToFloat64(g.refusals.WithLabelValues(reasons[wrongSignature])); n != 2 {
		t.Errorf("%v wrong secrets were counted", n)
	}

	sessions := map[string]string{}
	for _, key := range []sigv4.Credentials{{KeyID: "AKIADEV", Secret: "secret"}, {KeyID: "ASIADEV", Secret: "secret", Token: "token"}} {
		session, refused := g.SignIn(t.Context(), key, "")
		if refused != nil {
			t.Fatalf("the request was refused, want success: %v", refused)
		}
		sessions[key.KeyID] = session
	}
	want := func(when, id string, lasts bool) {
		t.Helper()
		c, refused := g.Resume(t.Context(), sessions[id])
		if (refused == nil) != lasts || lasts && (c.AccessKeyID != id || c.ARN() != userARN) || !lasts && refused.Kind != apierr.KindUnauthenticated {
			t.Errorf("%s: Resume of the session of %s = %v, %v; want success = %v", when, id, c, refused, lasts)
		}
		if g.Lasts(t.Context(), sessions[id]) != lasts {
			t.Errorf("%s, %s lasts: %v", when, id, !lasts)
		}
	}
	want("at first", "AKIADEV", true)
	want("at first", "ASIADEV", true)
	clock = now.Add(time.Hour)
	want("after the temporary credentials", "ASIADEV", false)
	clock = now.Add(SessionLife - time.Second)
	want("just before the end", "AKIADEV", true)
	clock = now.Add(SessionLife)
	want("at the end", "AKIADEV", false)

	clock = now
	keyed, box, _ := strings.Cut(sessions["AKIADEV"], ".")
	elsewhere := identity.Seal(w.keyring, account, "AKIADEV", "AKIADEV 99999999999")
	for _, forged := range []string{"", ".", keyed + ".", keyed + "." + box[1:], "x" + sessions["AKIADEV"], elsewhere.GetKeyId() + "." + string(elsewhere.GetBox()), "AKIADEV 99999999999"} {
		if c, refused := g.Resume(t.Context(), forged); refused == nil || g.Lasts(t.Context(), forged) {
			t.Errorf("%q is a session of %v", forged, c)
		}
	}

	w.put(&statev1.Record{Key: identity.AccessKeyKey("AKIADEV").Proto(), Value: &statev1.Record_AccessKey{AccessKey: &statev1.AccessKey{
		Id: "AKIADEV", Account: account, User: "dev", Inactive: true,
	}}})
	want("deactivated", "AKIADEV", false)
}

// Without a leader, sessions are checked against the node's local state, and no session appears to be
// signed out.
func TestSessionsWithoutLeader(t *testing.T) {
	w := newWorld(t)
	w.user()
	g := w.guard()
	g.cfg.View = func(context.Context) (*state.View, error) {
		return nil, apierr.New(apierr.KindUnavailable, "", "no leader")
	}
	if c, refused := g.Resume(t.Context(), g.Session("AKIADEV")); refused != nil || !c.stale {
		t.Errorf("%+v, %v; its writes must be judged by a new View", c, refused)
	}
	unknown := g.Session("AKIANEW")
	if _, refused := g.Resume(t.Context(), unknown); refused == nil || refused.Kind != apierr.KindUnavailable || !g.Lasts(t.Context(), unknown) {
		t.Errorf("a key that this node may not know yet: %v", errors.Join(refused))
	}
}
