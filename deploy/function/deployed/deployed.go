// Package deployed runs the functions that are deployed to a cluster, on this machine and with its
// installed interpreters.
//
// A Runner serves Lambda's Invoke API for all these functions. It asks the cluster for a function's current
// revision at each call, so once an update has succeeded, the next call uses it. If the cluster does not
// respond, the function keeps running its last known revision: like edges, functions work without the
// control plane. The processes of a revision that was replaced or deleted exit after their last call
// (revision.go).
//
// Functions are kept away from real AWS accounts. A function gets only those of the user's variables that
// its interpreter needs (environment.go), and credentials that the cluster issues for its role
// (session.go). Where connections can be intercepted, it is a client in the simulated network (network.go),
// and the host names of AWS's services lead to the cluster (services.go). This prevents accidents; it is
// not a sandbox. An isolated instance of a function reaches nothing outside the cluster (isolated.go).
//
// A Runner is safe for concurrent use.
package deployed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/httpguard"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// Config configures a Runner.
type Config struct {
	// Conn reaches the cluster.
	Conn grpc.ClientConnInterface
	// Endpoint is the URL of the cluster's API, which the AWS clients of functions call.
	Endpoint string
	// Connect opens a connection to the cluster's API, including TLS if the API has it. If it is nil,
	// Endpoint must be an http URL with a port, which is dialled.
	Connect func(context.Context) (net.Conn, error)
	// Listener accepts calls of the Invoke API.
	Listener net.Listener
	// Advertise is the HOST:PORT at which the cluster reaches Listener. By default it is the listener's address.
	Advertise string
	// Token, if not empty, is a secret that must be the first segment of each call's path. Nodes and
	// edges check permissions before they invoke a function, and the token keeps other callers from
	// going around them. Clusters without authentication need none.
	Token string
	// Concurrency limits the processes of each function that has no reserved concurrency. Zero means function.DefaultConcurrency.
	Concurrency int
	// ConcurrencySetting is passed to function.Config.
	ConcurrencySetting requestclass.FunctionLimit
	// Watch, if set, returns the Record in which a revision notes what happens to it. It is called for each revision
	// that is loaded, with the name or ARN under which the function is called.
	Watch  func(called string) *Record
	Logger *slog.Logger
}

// Runner runs functions.
type Runner struct {
	cfg     Config
	cluster lambdav1.LambdaClient
	admin   adminv1.AdminClient
	loading singleflight.Group
	// These breakers keep invocations and their connections from waiting for a hung cluster.
	revisionBreaker, egressBreaker, staleEgressBreaker liveness.Breaker
	// services is set by Run before the first call is served.
	services *services
	// interpreters maps commands, such as python3, to values of the type interpreter.
	interpreters sync.Map
	npmRoot      npmRoot

	mu sync.Mutex
	// running contains the loaded functions, by the name or ARN under which they are called.
	running map[string]*loadedRevision
	// all also contains the revisions that were replaced but still run. Its values are the keys of running.
	all map[*loadedRevision]string
	// executing counts the synchronous calls in progress, by the function's ARN without a qualifier.
	executing map[string]int
	closed    bool
}

// New returns a Runner without functions.
func New(cfg Config) *Runner {
	if cfg.Connect == nil {
		cfg.Connect = func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(cfg.Endpoint, "http://"))
		}
	}
	return &Runner{
		cfg:       cfg,
		cluster:   lambdav1.NewLambdaClient(cfg.Conn),
		admin:     adminv1.NewAdminClient(cfg.Conn),
		running:   map[string]*loadedRevision{},
		all:       map[*loadedRevision]string{},
		executing: map[string]int{},
	}
}

// URL returns the base URL of the Invoke API, including the token.
func (r *Runner) URL() string {
	return strings.TrimSuffix("http://"+cmp.Or(r.cfg.Advertise, r.cfg.Listener.Addr().String())+"/"+r.cfg.Token, "/")
}

// Run serves until ctx ends. Then it ends all functions.
func (r *Runner) Run(ctx context.Context) (err error) {
	if r.services, err = newServices(r.cfg); err != nil {
		return fmt.Errorf("serve the host names of AWS for functions: %w", err)
	}
	defer r.services.close()
	server := httpguard.NewServer(RequireToken(r.cfg.Token, r))
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	sweeping, stopSweeping := context.WithCancel(ctx)
	var sweeper sync.WaitGroup
	sweeper.Go(func() { r.sweepUnused(sweeping) })
	sweeper.Go(func() { r.watchZones(sweeping) })
	err = server.Serve(r.cfg.Listener)
	stopSweeping()
	sweeper.Wait()
	r.unloadAll()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// ServeHTTP answers Lambda's Invoke API.
func (r *Runner) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	called, _, ok := lambda.ParsePath(req.URL.EscapedPath())
	if !ok {
		function.WriteError(w, http.StatusNotFound, "ResourceNotFoundException",
			"only POST /2015-03-31/functions/NAME/invocations is served")
		return
	}
	one, err := r.acquireCurrentRevision(asOwner(req.Context(), called), called)
	switch {
	case err == nil:
		defer r.releaseRevision(one)
		r.invokeIfAllowed(w, req, one)
	case req.Context().Err() != nil:
		// The client has disconnected, so no response is needed.
	case errors.Is(err, errPending):
		function.WriteError(w, http.StatusConflict, "ResourceConflictException", err.Error())
	case status.Code(err) == codes.NotFound:
		function.WriteError(w, http.StatusNotFound, "ResourceNotFoundException", "Function not found: "+called+
			": deploy it, start it with postern function serve, or name its server with postern function set")
	default:
		r.cfg.Logger.Warn("a function can't run here", "function", called, "error", err)
		function.WriteError(w, http.StatusBadGateway, "InvalidRuntimeException", err.Error())
	}
}

const (
	// refreshTimeout is the timeout for asking the cluster for the current revision of a function that is
	// already running.
	refreshTimeout = time.Second
	// loadTimeout limits the wait for a function's credentials and network when it is loaded.
	loadTimeout = 10 * time.Second
)

var errPending = errors.New("the function cannot be invoked, because it is in the state Pending")

// acquireCurrentRevision returns the running instance of a function's currently deployed revision, and loads that
// revision if necessary. ctx carries the function's account and region. The caller must pass the instance to
// releaseRevision after the call.
func (r *Runner) acquireCurrentRevision(ctx context.Context, called string) (*loadedRevision, error) {
	known := r.acquireLoaded(called)
	asked := time.Now()
	now, err := r.fetchConfiguration(ctx, called, known != nil)
	switch {
	case now.GetState() == "Pending":
		if known != nil {
			r.releaseRevision(known)
		}
		return nil, errPending
	case known == nil:
	case liveness.IsUnavailable(err):
		return known, nil
	case err == nil && now.GetRevisionId() == known.revision:
		known.applyExecution(now.GetExecution(), asked)
		// The environment of a running process can't be changed, so new credentials need new processes.
		if known.session.renewCredentials(ctx, refreshTimeout) {
			known.Restart()
		}
		return known, nil
	default:
		// Hold the old revision until the new one is loaded, because the new one takes over its session.
		defer r.releaseRevision(known)
	}
	if err != nil {
		return nil, err
	}
	// The first call loads the function for all waiting calls, so its cancellation must not affect them.
	_, err, _ = r.loading.Do(called+" "+now.GetRevisionId(), func() (any, error) {
		return nil, r.loadRevision(context.WithoutCancel(ctx), called, now.GetRevisionId())
	})
	if err != nil {
		return nil, err
	}
	loaded := r.acquireLoaded(called)
	if loaded == nil {
		// The function was replaced or deleted again in the meantime.
		return r.acquireCurrentRevision(ctx, called)
	}
	loaded.applyExecution(now.GetExecution(), asked)
	return loaded, nil
}

// fetchConfiguration asks the cluster for a function. It waits only briefly if a revision is loaded already.
func (r *Runner) fetchConfiguration(ctx context.Context, called string, isLoaded bool) (*lambdav1.FunctionConfiguration, error) {
	fetch := func(ctx context.Context) (*lambdav1.FunctionConfiguration, error) {
		return r.cluster.GetFunctionConfiguration(ctx, &lambdav1.GetFunctionConfigurationRequest{FunctionName: &called})
	}
	if isLoaded {
		return liveness.Ask(ctx, &r.revisionBreaker, refreshTimeout, fetch)
	}
	return fetch(ctx)
}

// asOwner returns a context whose calls to the cluster are made in the account and region of a function's
// ARN.
func asOwner(ctx context.Context, arn string) context.Context {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return metadata.AppendToOutgoingContext(ctx, "x-postern-account", parts[4], "x-postern-region", parts[3])
	}
	return ctx
}
