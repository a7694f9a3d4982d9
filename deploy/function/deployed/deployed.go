// Package deployed runs the functions that are deployed to a cluster, on this machine and with its
// installed interpreters.
//
// A Runner serves Lambda's Invoke API for all these functions. It asks the cluster for a function's current
// revision at each call, so once an update has succeeded, the next call uses it. If the cluster does not
// respond, the function keeps running its last known revision: like edges, functions work without the
// control plane.
//
// Functions are kept away from real AWS accounts. A function gets only those of the user's variables that
// its interpreter needs (environment.go), and credentials that the cluster issues for its role
// (session.go). Where connections can be intercepted, it is a client in the simulated network (network.go),
// and the host names of AWS's services lead to the cluster (services.go). This prevents accidents; it is
// not a sandbox.
//
// A Runner is safe for concurrent use.
package deployed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/httpguard"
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
	// Token, if not empty, is a secret that must be the first segment of each call's path. Nodes and
	// edges check permissions before they invoke a function, and the token keeps other callers from
	// going around them. Clusters without authentication need none.
	Token  string
	Logger *slog.Logger
}

// Runner runs functions.
type Runner struct {
	cfg     Config
	cluster lambdav1.LambdaClient
	admin   adminv1.AdminClient
	loading singleflight.Group
	// services is set by Run before the first call is served.
	services *services
	// interpreters maps commands, such as python3, to values of the type interpreter.
	interpreters sync.Map

	mu sync.Mutex
	// running contains the loaded functions, by the name or ARN under which they are called.
	running map[string]*running
	all     map[*running]struct{}
	closed  bool
}

// running is one revision of a deployed function. It is guarded by Runner.mu.
type running struct {
	*function.Host
	session  *session
	network  *network
	dir      string
	revision string
	// used is the time of the last call.
	used     time.Time
	patience time.Duration
	idle     *time.Timer
}

// New returns a Runner without functions.
func New(cfg Config) *Runner {
	if cfg.Connect == nil {
		cfg.Connect = func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(cfg.Endpoint, "http://"))
		}
	}
	return &Runner{
		cfg:     cfg,
		cluster: lambdav1.NewLambdaClient(cfg.Conn),
		admin:   adminv1.NewAdminClient(cfg.Conn),
		running: map[string]*running{},
		all:     map[*running]struct{}{},
	}
}

// URL returns the base URL of the Invoke API, including the token.
func (r *Runner) URL() string {
	return strings.TrimSuffix("http://"+r.cfg.Listener.Addr().String()+"/"+r.cfg.Token, "/")
}

// Run serves until ctx ends. Then it ends all functions.
func (r *Runner) Run(ctx context.Context) (err error) {
	if r.services, err = startServices(r.cfg); err != nil {
		return fmt.Errorf("serve the host names of AWS for functions: %w", err)
	}
	defer r.services.close()
	server := httpguard.NewServer(requireToken(r.cfg.Token, r))
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err = server.Serve(r.cfg.Listener)
	r.end()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// ServeHTTP answers Lambda's Invoke API.
func (r *Runner) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	called, ok := function.Called(req)
	if !ok {
		function.Complain(w, http.StatusNotFound, "ResourceNotFoundException", "only POST /2015-03-31/functions/NAME/invocations is served")
		return
	}
	host, err := r.find(req.Context(), called)
	switch {
	case err == nil:
		host.ServeHTTP(w, req)
	case req.Context().Err() != nil:
		// The client has disconnected, so no response is needed.
	case status.Code(err) == codes.NotFound:
		function.Complain(w, http.StatusNotFound, "ResourceNotFoundException", "Function not found: "+called+
			": deploy it, start it with postern function serve, or name its server with postern function set")
	default:
		r.cfg.Logger.Warn("a function can't run here", "function", called, "error", err)
		function.Complain(w, http.StatusBadGateway, "InvalidRuntimeException", err.Error())
	}
}

const (
	// askPatience is the timeout for asking the cluster for the current revision of a function that is
	// already running.
	askPatience = time.Second
	// loadPatience limits the wait for a function's credentials and network when it is loaded.
	loadPatience = 10 * time.Second
)

// find returns the running instance of a function's currently deployed revision, and loads that revision if
// necessary.
func (r *Runner) find(ctx context.Context, called string) (*running, error) {
	ctx = asOwner(ctx, called)
	ask, cancel := ctx, func() {}
	if r.use(called, "") != nil {
		ask, cancel = context.WithTimeout(ctx, askPatience)
	}
	defer cancel()
	now, err := r.cluster.GetFunctionConfiguration(ask, &lambdav1.GetFunctionConfigurationRequest{FunctionName: &called})
	if err == nil || unreachable(err) {
		if known := r.use(called, now.GetRevisionId()); known != nil {
			// The environment of a running process can't be changed, so new credentials need new processes.
			if err == nil && known.session.renew(ctx, askPatience) {
				known.Restart()
			}
			return known, nil
		}
	}
	if err != nil {
		return nil, err
	}
	// The first call loads the function for all waiting calls, so its cancellation must not affect them.
	loaded, err, _ := r.loading.Do(called+" "+now.GetRevisionId(), func() (any, error) {
		return r.load(context.WithoutCancel(ctx), called)
	})
	if err != nil {
		return nil, err
	}
	return loaded.(*running), nil
}

// use returns the running function with the given revision, or nil. An empty revision matches any.
func (r *Runner) use(called, revision string) *running {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.running[called]
	if one == nil || revision != "" && revision != one.revision {
		return nil
	}
	one.used = time.Now()
	return one
}

func unreachable(err error) bool {
	return status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
}

// asOwner returns a context whose calls to the cluster are made in the account and region of a function's
// ARN.
func asOwner(ctx context.Context, arn string) context.Context {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return metadata.AppendToOutgoingContext(ctx, "x-postern-account", parts[4], "x-postern-region", parts[3])
	}
	return ctx
}

// load starts the currently deployed revision of a function, replacing the previous one.
func (r *Runner) load(ctx context.Context, called string) (*running, error) {
	f, err := r.cluster.GetFunction(ctx, &lambdav1.GetFunctionRequest{FunctionName: &called, WithCode: true})
	if err != nil {
		return nil, err
	}
	out := r.newStream(f.GetConfiguration())
	cfg, err := r.prepare(ctx, f, out)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(cfg.Dir)
	network, err := r.join(ctx, f.GetConfiguration(), out.warn)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	session := &session{admin: r.admin, function: f.GetConfiguration(), warn: out.warn}
	if before := r.use(called, ""); before != nil && before.session.function.GetRole() == session.function.GetRole() {
		session.credentials.Store(before.session.credentials.Load())
	}
	session.renew(ctx, loadPatience)
	cfg.Connections = &network.connections
	cfg.BaseEnv = func() []string { return append(network.variables(), session.variables()...) }
	// An ARN with eight parts ends in a version or an alias, which may have provisioned concurrency.
	if parts := strings.Split(called, ":"); len(parts) == 8 {
		of := &lambdav1.GetProvisionedConcurrencyConfigRequest{FunctionName: f.GetConfiguration().FunctionName, Qualifier: &parts[7]}
		if _, err := r.cluster.GetProvisionedConcurrencyConfig(ctx, of); err == nil {
			cfg.Env = append(cfg.Env, "AWS_LAMBDA_INITIALIZATION_TYPE=provisioned-concurrency")
		}
	}
	one := &running{
		Host:     function.New(cfg),
		session:  session,
		network:  network,
		dir:      dir,
		revision: f.GetConfiguration().GetRevisionId(),
		used:     time.Now(),
		patience: cfg.Timeout + idleTime,
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		one.release()
		return nil, function.ErrClosed
	}
	one.idle = time.AfterFunc(one.patience, func() { r.endIdle(called, one) })
	// The previous revision finishes its calls, and is stopped when it is idle.
	r.all[one] = struct{}{}
	r.running[called] = one
	return one, nil
}

// idleTime is how long a function keeps its processes without a call, in addition to the time that the last
// call may take.
const idleTime = 5 * time.Minute

func (r *Runner) endIdle(called string, one *running) {
	r.mu.Lock()
	if left := one.patience - time.Since(one.used); left > 0 {
		one.idle.Reset(left)
		r.mu.Unlock()
		return
	}
	if r.running[called] == one {
		delete(r.running, called)
	}
	delete(r.all, one)
	r.mu.Unlock()
	one.end()
}

func (one *running) end() {
	one.idle.Stop()
	one.release()
}

// release ends the function's processes and removes its files.
func (one *running) release() {
	one.Host.Close()
	one.network.leave()
	// Ignore a failure: whatever remains is in a temporary directory.
	_ = os.RemoveAll(one.dir)
}

// end stops all functions.
func (r *Runner) end() {
	r.mu.Lock()
	r.closed = true
	all := r.all
	r.running, r.all = nil, nil
	r.mu.Unlock()
	for one := range all {
		one.end()
	}
}
