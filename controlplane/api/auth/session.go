package auth

import (
	"context"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/internal/aws/sigv4"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// Browsers can't sign calls. A user of the web pages proves an access key once, and the browser
// then keeps a session: the id of that key, and until when it may be used. It is sealed with the
// cluster's keyring, so every node can read it and nobody else can make one. It is good for as
// long as the key is: the cluster stores nothing.

// SessionLife is how long a user stays signed in.
const SessionLife = 12 * time.Hour

// sessionPlace is what sessions are sealed for, so that no other secret passes for one.
const sessionPlace = "console-session"

// SignIn verifies an access key as if a call from that address were signed with it, and returns a
// session.
func (g *Guard) SignIn(ctx context.Context, key sigv4.Credentials, from string) (session string, refused *apierr.Error) {
	r := SignedRequest("/console/sign-in", nil)
	r.RemoteAddr = from
	if err := sigv4.NewSigner(SigningName).Sign(r, key, "us-east-1", sigv4.Empty, g.cfg.Now()); err != nil {
		return "", apierr.Internal("%v", err)
	}
	if _, _, refused := g.Authenticate(ctx, Request{Request: r, Protocol: awsv1.Protocol_KIND_REST_JSON, Service: SigningName}); refused != nil {
		return "", refused
	}
	return g.Session(key.KeyID), nil
}

// Session returns a session of the holder of an access key. Its user must have proved that.
func (g *Guard) Session(accessKeyID string) string {
	end := g.cfg.Now().Add(SessionLife).Unix()
	sealedBy, box := g.cfg.Keyring.Seal([]byte(accessKeyID+" "+strconv.FormatInt(end, 10)), sessionPlace)
	return sealedBy + "." + base64.RawURLEncoding.EncodeToString(box)
}

// keyOf returns the access key of a session, or "" if the session has ended or is none.
func (g *Guard) keyOf(session string) string {
	sealedBy, text, _ := strings.Cut(session, ".")
	box, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return ""
	}
	content, err := g.cfg.Keyring.Open(sealedBy, box, sessionPlace)
	if err != nil {
		return ""
	}
	id, text, _ := strings.Cut(string(content), " ")
	if end, err := strconv.ParseInt(text, 10, 64); err != nil || g.cfg.Now().Unix() >= end {
		return ""
	}
	return id
}

// Resume returns the caller whose session it is. It refuses a session that has ended, or whose
// access key is no longer valid. Without a leader, it goes by what this node knows.
func (g *Guard) Resume(ctx context.Context, session string) (*Caller, *apierr.Error) {
	r := Request{Protocol: awsv1.Protocol_KIND_REST_JSON, Leaderless: true}
	id := g.keyOf(session)
	if id == "" {
		return nil, r.refuse(expiredToken, "You are signed out").answer
	}
	view, err := g.view(ctx, r)
	r.Stale = err != nil
	c, refused := g.held(ctx, r, view, id)
	if refused != nil && err != nil {
		return nil, apierr.FromGRPC(err) // after a restart, the node's View is empty until there is a leader
	}
	return c, refused
}

// Lasts reports whether a session is still good. It is cheap while that is so.
func (g *Guard) Lasts(ctx context.Context, session string) bool {
	if _, status := identity.Find(g.cfg.Latest(), g.keyOf(session), g.cfg.Now()); status == identity.Active {
		return true
	}
	_, refused := g.Resume(ctx, session) // this node may not have heard of a new key
	return refused == nil || refused.Kind != apierr.KindUnauthenticated
}
