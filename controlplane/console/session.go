package console

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/auth"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/aws/sigv4"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// user is who a page acts for, and where.
type user struct {
	Account, Region string
	// ARN names who has signed in; "" where nobody does.
	ARN string
	// Site is the URL by which the browser reaches the node.
	Site string
}

// Name is short for the ARN, such as user/alice.
func (u user) Name() string { return u.ARN[strings.LastIndexByte(u.ARN, ':')+1:] }

const (
	// scopeCookie has the region that a browser chose and, where nobody signs in, the account.
	scopeCookie = "postern-scope"
	// scopeHeader has those of a page that is open while another one chooses others.
	scopeHeader = "X-Postern-Scope"
	// sessionCookie has a session of the guard.
	sessionCookie = "postern-session"

	signInPath  = Prefix + "sign-in"
	signOutPath = Prefix + "sign-out"
	// maxSignIn is the size of the form of somebody who is not signed in yet.
	maxSignIn = 16 << 10
	// maxForm is the size of any other form: the body of a call is the largest of its fields.
	maxForm = 4 << 20
)

// identify finds out who asks. If a page needs somebody who is signed in, it answers by itself
// and returns false.
func (v *visit) identify() bool {
	in := user{Account: envelope.DefaultAccount, Region: envelope.DefaultRegion, Site: "http://" + v.r.Host}
	if v.r.TLS != nil || v.r.Header.Get("X-Forwarded-Proto") == "https" {
		in.Site = "https://" + v.r.Host
	}
	account, region, _ := strings.Cut(cmp.Or(v.r.Header.Get(scopeHeader), cookie(v.r, scopeCookie)), "/")
	if envelope.IsAccount(account) && envelope.IsRegion(region) {
		in.Account, in.Region = account, region
	}
	most := int64(maxForm)
	if v.r.URL.Path == signInPath {
		most = maxSignIn
	}
	v.r.Body = http.MaxBytesReader(v.w, v.r.Body, most)
	ctx := v.r.Context()
	switch {
	case v.cfg.Guard == nil:
		v.User = in
	case v.r.URL.Path != signInPath && v.r.URL.Path != signOutPath:
		caller, refused := v.cfg.Guard.Resume(ctx, cookie(v.r, sessionCookie))
		if refused != nil && refused.Kind == apierr.KindUnauthenticated {
			v.signedOut()
			return false
		}
		if refused != nil {
			v.w.Header().Set("Refresh", "2") // nobody is signed in on this page, so it has no script
			v.fail(refused)
			return false
		}
		in.Account, in.ARN = caller.Account, caller.In(in.Region).ARN()
		v.User, ctx = in, auth.With(ctx, caller)
	}
	md := metadata.Pairs(envelope.Account, in.Account, envelope.Region, in.Region, envelope.RequestID, rand.Text(), envelope.Source, v.r.RemoteAddr,
		envelope.UserAgent, "postern-console")
	if v.r.TLS != nil {
		md.Set(envelope.Secure, "true")
	}
	v.ctx = metadata.NewOutgoingContext(ctx, md)
	return true
}

// signedOut answers somebody who is not signed in, or not any more.
func (v *visit) signedOut() {
	setCookie(v.w, v.r, sessionCookie, "", -1)
	switch {
	case !v.inPlace() && v.r.Method == http.MethodGet:
		http.Redirect(v.w, v.r, signInPath+"?"+url.Values{"next": {v.r.URL.RequestURI()}}.Encode(), http.StatusSeeOther)
	case v.r.Method == http.MethodGet || v.r.URL.Path == Prefix+"command":
		v.w.WriteHeader(http.StatusNoContent) // the page stays as it is, and hears it from the stream
	case v.inPlace():
		_ = v.part(http.StatusUnauthorized, "signedout", "signed-out", nil)
	default:
		_ = v.answer(http.StatusUnauthorized, "signedout", frame{Title: "Not done"})
	}
}

// signInForm shows the form by which a user signs in. A link of `postern console` leads here, too:
// it needs a click, because chat programs open links to show what is behind them.
func (v *visit) signInForm() error {
	return v.askWho(http.StatusOK, v.r.URL.Query().Get("link"), "")
}

func (v *visit) askWho(status int, link, problem string) error {
	key := v.r.PostFormValue("key")
	if link != "" {
		key = keyOf(link)
	}
	return v.answer(status, "signin", frame{Title: "Sign in", Data: struct{ Link, Key, Next, Problem string }{link, key, v.r.FormValue("next"), problem}})
}

// signIn begins a session by a link, or else by an access key.
func (v *visit) signIn() error {
	if err := v.r.ParseForm(); err != nil {
		return apierr.BadRequest("The form can't be read: %v", err)
	}
	form := v.r.PostForm
	session, refused := v.prove(form)
	if refused != nil {
		status, _ := refused.Answer(awsv1.Protocol_KIND_REST_JSON)
		message := refused.Message
		if refused.Kind == apierr.KindUnauthenticated {
			status, message = http.StatusUnauthorized, "No active access key has this id and secret. Temporary credentials also need their session token, and expire."
		}
		return v.askWho(status, "", message)
	}
	setCookie(v.w, v.r, sessionCookie, session, int(auth.SessionLife/time.Second))
	next := form.Get("next")
	if !strings.HasPrefix(next, Prefix) {
		next = Prefix
	}
	v.redirect(next)
	return nil
}

// prove returns a session for what the form proves.
func (v *visit) prove(form url.Values) (session string, refused *apierr.Error) {
	if link := form.Get("link"); link != "" {
		return v.useLink(link)
	}
	field := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	return v.cfg.Guard.SignIn(v.ctx, sigv4.Credentials{KeyID: field("key"), Secret: field("secret"), Token: field("token")}, v.r.RemoteAddr)
}

// useLink returns a session for the token of a link. The holder of the link's access key uses it:
// so the audit log shows it, and nobody can whose key has been revoked.
func (v *visit) useLink(token string) (session string, refused *apierr.Error) {
	session = v.cfg.Guard.Session(keyOf(token))
	caller, refused := v.cfg.Guard.Resume(v.ctx, session)
	if refused != nil {
		return "", refused
	}
	if _, err := v.admin.UseConsoleLink(auth.With(v.ctx, caller), &adminv1.UseConsoleLinkRequest{Token: token}); err != nil {
		return "", apierr.FromGRPC(err)
	}
	return session, nil
}

// keyOf returns the id of the access key that the token of a link begins with.
func keyOf(token string) string {
	id, _, _ := strings.Cut(token, ".")
	return id
}

// signOut makes the browser forget the session.
func (v *visit) signOut() error {
	setCookie(v.w, v.r, sessionCookie, "", -1)
	v.redirect(signInPath)
	return nil
}

// changeScope keeps another region for the following pages and, where nobody signs in, another
// account.
func (v *visit) changeScope() error {
	account, region := v.r.PostFormValue("account"), v.r.PostFormValue("region")
	if !envelope.IsAccount(account) || !envelope.IsRegion(region) {
		return apierr.BadRequest("Account %.20q and region %.40q: must be 12 digits and the name of a region", account, region)
	}
	setCookie(v.w, v.r, scopeCookie, account+"/"+region, 365*24*3600)
	v.redirect(Prefix)
	return nil
}
