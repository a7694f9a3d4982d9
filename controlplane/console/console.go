// Package console serves Postern's web pages, under /console/.
//
// It is a client of the services like any other: a page shows what their calls return to
// whoever is signed in, and a form makes the calls of the commands beside it. Pages are made
// on the server. In the browser, console.js asks for a page again when what it shows has
// changed, and htmx changes what differs.
//
//   - page.go: what all pages share; pages/ has their templates.
//   - form.go, command.go: forms, their calls, and the same as commands of the AWS CLI.
//   - apis.go, api.go: the way of a private API, from its endpoint to a call; policy.go and call.go
//     are parts of it, kinds.go has all that is listed in the same way.
//   - propagation.go: changes on their way; cluster.go: the cluster, and clusterrun.go what breaks it;
//     experiment.go: the experiment that does.
//   - changes.go: the stream that says what changed.
//   - session.go: who is signed in; safety.go: what keeps other sites out.
package console

import (
	"context"
	"log/slog"
	"net/http"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/api/auth"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Prefix begins the paths of all pages.
const Prefix = "/console/"

// Config configures a Console.
type Config struct {
	// Conn reaches the services, through the same chain as the calls of all clients.
	Conn grpc.ClientConnInterface
	// Guard knows who has signed in. Nil: nobody needs to.
	Guard *auth.Guard
	// Done ends with the node's service, and ends the streams of open pages.
	Done context.Context
	// Proxy returns the address of an HTTP proxy into VPCs, whose user name is the VPC; "" if
	// there is none. Nil means the same.
	Proxy func() string
	// Supervisor can break the cluster; nil if it has none, or callers are authenticated.
	Supervisor Supervisor
	// Undeployed lists the changes to an API that a stage does not serve yet. AWS has no such
	// operation, so the console calls it only after the user has read the API and the stage's export.
	Undeployed func(ctx context.Context, account, region, api, stage string) ([]string, error)
	// CA returns the certificates that the APIs' own are signed with.
	CA     func() []byte
	Logger *slog.Logger
}

// Console is the handler of all pages.
type Console struct {
	cfg     Config
	mux     *http.ServeMux
	audit   adminv1.AdminClient // for changes, which no user asks for
	changes changes
}

// New returns a Console.
func New(cfg Config) *Console {
	c := &Console{
		cfg: cfg, mux: http.NewServeMux(),
		audit: adminv1.NewAdminClient(cfg.Conn),
	}
	c.mux.HandleFunc("GET /console/assets/{version}/{name}", serveAsset)
	c.mux.HandleFunc("GET /console/changes/stream", c.stream)
	for _, k := range kinds {
		pattern := "GET /console/" + k.Path
		if k.OfAPI {
			pattern = "GET /console/apis/{api}/" + k.Path
		}
		c.mux.HandleFunc(pattern, c.page(k.show))
	}
	for pattern, show := range map[string]func(*visit) error{
		"GET /console/{$}":                (*visit).apis,
		"GET /console/apis/{api}":         (*visit).api,
		"POST /console/apis/{api}/policy": (*visit).effectOf,
		"POST /console/apis/{api}/call":   (*visit).try,
		"GET /console/api-keys/{key}":     (*visit).apiKey,
		"GET /console/network":            (*visit).network,
		"POST /console/do":                (*visit).do,
		"POST /console/command":           (*visit).command,
		"POST /console/scope":             (*visit).changeScope,
		"GET /console/":                   (*visit).notFound,

		"GET /console/why":            (*visit).why,
		"GET /console/why/{decision}": (*visit).whyRefused,

		"GET /console/changes":           (*visit).writes,
		"GET /console/changes/{version}": (*visit).change,
		"GET /console/cluster":           (*visit).cluster,
		"GET /console/cluster/logs":      (*visit).logs,
		"POST /console/cluster/run":      (*visit).run,
		"GET /console/experiment":        (*visit).experiment,
	} {
		c.mux.HandleFunc(pattern, c.page(show))
	}
	if cfg.Guard != nil {
		c.mux.HandleFunc("GET "+signInPath, c.page((*visit).signInForm))
		c.mux.HandleFunc("POST "+signInPath, c.page((*visit).signIn))
		c.mux.HandleFunc("POST "+signOutPath, c.page((*visit).signOut))
	}
	return c
}

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if c.safe(w, r) {
		c.mux.ServeHTTP(w, r)
	}
}
