package console_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/admin"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/test/poll"
)

// startNode starts a node, and returns its URL.
func startNode(t *testing.T, auth string, rootKey func(account, id, secret string)) string {
	t.Helper()
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	identity, err := ca.Identity(pki.RoleServer, "n1")
	if err != nil {
		t.Fatal(err)
	}
	var listeners [2]net.Listener
	for i := range listeners {
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	node, err := controlplane.New(controlplane.Config{
		ID: "n1", Dir: t.TempDir(), CA: ca, Identity: identity, GRPC: listeners[0], API: listeners[1], Auth: auth, RootKey: rootKey,
		Bootstrap: []cluster.Server{{ID: "n1", Address: listeners[0].Addr().String()}},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	poll.Until(t, "the node is ready", func() bool { return node.Ready() == nil })
	return node.URL()
}

// consoleLink returns the link that `postern console` prints.
func consoleLink(t *testing.T, url string) string {
	t.Helper()
	var out bytes.Buffer
	command := &admin.Console{Client: cli.Client{API: []string{"http://127.0.0.1:1", url}}}
	if err := command.Run(t.Context(), &cli.Globals{Output: "text", Stdout: &out, Stderr: io.Discard}); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out.String())
}

func TestLinkWithoutAuthentication(t *testing.T) {
	url := startNode(t, controlplane.AuthNone, nil)
	if got := consoleLink(t, url); got != url+"/console/" {
		t.Errorf("the link is %s", got)
	}
}

// A user signs in with an access key. After the user signs out in another tab, the page reports that and keeps the
// typed input. The page resumes when the other tab has signed in with a link.
func TestSigningIn(t *testing.T) {
	chromium(t)
	keys := make(chan [2]string, 1)
	url := startNode(t, controlplane.AuthSigV4, func(_, id, secret string) { keys <- [2]string{id, secret} })
	key := <-keys
	t.Setenv("AWS_ACCESS_KEY_ID", key[0])
	t.Setenv("AWS_SECRET_ACCESS_KEY", key[1])

	b := openTab(t, url)
	b.as(360, "dark")
	b.goTo("/console/apis?filter=pets")
	b.until("Session token")
	b.accessible("the form to sign in")
	b.fill("Access key ID", key[0])
	b.fill("Secret access key", key[1])
	b.press("Sign in")
	b.until("root · us-west-2")
	if at := look[string](b, "location.pathname + location.search"); at != "/console/apis?filter=pets" {
		t.Errorf("signing in leads to %s", at)
	}
	b.fill("API name", "typed")

	other := b.beside()
	other.goTo("/console/apis")
	look[any](other, "document.querySelector('[formaction]').click()")
	other.until("Session token")
	b.until("You are signed out.")
	b.accessible("a page whose user is signed out")

	link := consoleLink(t, url)
	if !regexp.MustCompile(`^` + regexp.QuoteMeta(url) + `/console/sign-in\?link=AKIA\w{16}\.\w{20,}$`).MatchString(link) {
		t.Fatalf("the link is %s", link)
	}
	other.goTo(strings.TrimPrefix(link, url))
	other.until("It works once")
	other.accessible("a link")
	other.press("Sign in")
	other.until("root · us-west-2")
	poll.Until(t, "the page goes on", func() bool { return !strings.Contains(b.text(), "You are signed out.") })
	if typed := look[string](b, "document.querySelector('[name=name]').value"); typed != "typed" {
		t.Errorf("what was typed has become %q", typed)
	}
}
