package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/posternhq/postern/controlplane/api/auth"
	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/controlplane/api/labhttp"
	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/console"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/debughttp"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/outage"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// These are the ALPN protocols that a node's TLS listener accepts.
const (
	alpnRaft = "postern-raft"
	alpnGRPC = "h2"
)

const (
	// handshakeTimeout bounds a TLS handshake on the node's listener.
	handshakeTimeout = 5 * time.Second
	// maxRequestBytes limits the size of an incoming gRPC request in bytes, because a request is read into
	// memory before its caller is authenticated. For the same reason, maxCalls limits the number of calls.
	// The largest legitimate request is the import of an API.
	maxRequestBytes = 8 << 20
	// maxForwardedRequestBytes is the size limit for requests between nodes. It is higher than maxRequestBytes,
	// because such a request can contain the code of a function.
	maxForwardedRequestBytes = 64 << 20
	// maxCalls limits the calls in flight on one connection.
	maxCalls = 1024
	// maxForwardedCalls limits the calls in flight on a connection between nodes, which are authenticated. It is
	// higher than the number of writes that a node handles at once, so that forwarded writes cannot use up
	// the limit and block reads.
	maxForwardedCalls = 64 << 10
	// maxHeaderBytes limits the headers of one call. Package awshttp has a lower limit, and reports it in the
	// caller's protocol.
	maxHeaderBytes = 128 << 10
	idleTimeout    = 2 * time.Minute
	// callWorkers is the number of worker goroutines in each gRPC server. Further calls get new goroutines.
	// An idle worker takes 2 KB.
	callWorkers = 32
)

// buildServers assembles the servers of the two listeners.
func (s *Server) buildServers() error {
	all := append([]grpc.ServerOption{
		grpc.MaxRecvMsgSize(maxRequestBytes),
		grpc.MaxSendMsgSize(channel.MaxMessage),
		// Reuse workers, because calls need deep stacks, which a new goroutine would have to grow first.
		grpc.NumStreamWorkers(callWorkers),
		auth.Codec(),
		grpc.ChainUnaryInterceptor(s.guard.Unary),
		grpc.ChainStreamInterceptor(s.shutdown.streamInterceptor, s.guard.Stream),
	}, s.rpc.ServerOptions()...)
	// These connection-level options apply only to the gRPC servers that accept connections themselves.
	// They do not apply to httpGRPC, which receives its requests from the HTTP server.
	connected := append(slices.Clip(all),
		grpc.InTapHandle(s.guard.Tap),
		channel.AllowPings(),
		grpc.MaxConcurrentStreams(maxCalls),
		grpc.StaticStreamWindowSize(channel.Window), grpc.StaticConnWindowSize(channel.Window),
	)
	s.grpc = grpc.NewServer(append(slices.Concat(s.node.ServerOptions(), connected),
		grpc.Creds(rpc.Secured()),
		grpc.ChainUnaryInterceptor(s.recordRefusedNodes),
		grpc.MaxConcurrentStreams(maxForwardedCalls), grpc.MaxRecvMsgSize(maxForwardedRequestBytes),
		// Use a small read buffer. A node has thousands of connected clients, and gRPC's default of 32 KB
		// per connection would take most of its memory. Write buffers are shared.
		grpc.ReadBufferSize(8<<10),
	)...)
	// This server is for operators and clients, on the listener that also serves HTTP.
	s.apiGRPC = grpc.NewServer(append(slices.Clip(connected),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout}),
	)...)
	s.httpGRPC = grpc.NewServer(all...)
	for _, g := range []*grpc.Server{s.grpc, s.apiGRPC, s.httpGRPC} {
		s.rpc.AttachTo(s.guard.Registrar(g))
		healthv1.RegisterHealthServer(g, s.contact)
		reflection.Register(g)
	}
	return s.buildHTTPServer()
}

func (s *Server) buildHTTPServer() error {
	pages := console.Config{
		Conn:             s.rpc.Conn(),
		Done:             s.shutdown.ctx,
		Proxy:            s.cfg.Proxy,
		Supervisor:       s.cfg.Supervisor,
		Undeployed:       s.listUndeployedChanges,
		PendingEdits:     s.listAPIsWithUndeployedChanges,
		Deployments:      s.newDeploymentReader,
		ScheduledEffects: s.listPendingEffects,
		Scopes:           s.listScopes,
		DryRun:           s.newDryRunConn,
		CA:               s.cfg.CA.PEM,
		Logger:           s.cfg.Logger.With("node", s.cfg.ID),
	}
	s.callFaults.View = s.node.StaleView
	s.callFaults.Started = time.Now()
	s.callFaults.Tally = s.serviceConfig.Tally
	cfg := awshttp.Config{
		CallFaults:       &s.callFaults,
		Conn:             s.rpc.Conn(),
		Logger:           s.cfg.Logger.With("node", s.cfg.ID),
		GRPC:             s.guard.TapHTTP(s.httpGRPC),
		CA:               s.cfg.CA.PEM,
		Forward:          s.forward,
		Holdings:         s.readHoldings,
		KeyOwner:         s.accountOfAccessKey,
		Admit:            s.relay.Admit,
		AnonymousDenial:  s.relay.AnonymousDenial,
		Connect:          s.cfg.Connect,
		Lab:              &labhttp.Routes{Wait: s.callAdminWait},
		Outages:          func() outage.List { return reach.Outages(s.node.StaleView()) },
		Stopping:         s.shutdown.hasBegun,
		Flows:            &s.flows,
		ObserveCall:      s.cfg.ObserveCall,
		RouteProgramCall: s.routeProgramCall,
		Extra: map[string]http.Handler{
			"/readyz/": debughttp.Readiness(s.Ready),
		},
	}
	if s.cfg.Ready != nil {
		cfg.Extra["/readyz/"] = debughttp.Readiness(s.cfg.Ready)
	}
	if s.cfg.Auth == AuthSigV4 {
		cfg.Auth = guardAuthenticator{s.guard}
		pages.Guard = s.guard
	} else {
		cfg.Lab.Supervisor = s.cfg.Supervisor
	}
	cfg.Console = console.New(pages)
	s.addEmulatorRoutes(&cfg)
	handler, err := awshttp.New(cfg)
	if err != nil {
		return err
	}
	s.gateway = handler
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	s.http = &http.Server{
		Handler:           s.shutdown.httpMiddleware(s.functionOriginMiddleware(handler)),
		Protocols:         protocols,
		TLSConfig:         s.cfg.Identity.StrangerTLS(),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.cfg.Logger.With("component", "gateway").Handler(), slog.LevelDebug),
	}
	return nil
}

// serveGRPC serves the gRPC calls of other nodes, edges and DNS servers. It returns when Server.drain stops
// the gRPC server.
func (s *Server) serveGRPC() error {
	if err := s.grpc.Serve(s.splitter.Listener(alpnGRPC)); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve gRPC: %w", err)
	}
	return nil
}

// serveAPI serves HTTP and the gRPC clients of the same listener until CloseAPI.
func (s *Server) serveAPI() error {
	var err error
	if s.cfg.apiUsesTLS() {
		err = s.http.ServeTLS(s.cfg.API, "", "")
	} else {
		api, calls := netx.SplitGRPC(s.cfg.API)
		go func() { _ = s.apiGRPC.Serve(cachedAddrListener{calls}) }()
		err = s.http.Serve(api)
	}
	if closed := s.shutdown.hasBegun() && errors.Is(err, net.ErrClosed); !closed && !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the API: %w", err)
	}
	return nil
}

// guardAuthenticator adapts auth.Guard to the interface that package awshttp expects.
type guardAuthenticator struct{ guard *auth.Guard }

func (s guardAuthenticator) AuthenticateHTTP(
	ctx context.Context,
	r *http.Request,
	body func(accessKeyID string) ([]byte, *apierr.Error),
	protocol awsv1.Protocol_Kind,
) (awshttp.Signed, *apierr.Error) {
	signed := auth.Request{Request: r, Body: body, Protocol: protocol, Stored: body == nil}
	signed.AsksFor(r.Header.Get(envelope.Consistency), r.Header.Get(envelope.MinIndex))
	c, scope, refused := s.guard.Authenticate(ctx, signed)
	if refused != nil {
		return awshttp.Signed{}, refused
	}
	return awshttp.Signed{
		Context: auth.With(ctx, c), Account: c.Account, AccessKeyID: scope.KeyID, Region: scope.Region, SigningService: scope.Service,
	}, nil
}

// cachedAddrListener is a listener whose connections format their remote address only once. Every call on a
// connection needs that string.
type cachedAddrListener struct{ net.Listener }

func (l cachedAddrListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return cachedAddrConn{conn, cachedAddr{conn.RemoteAddr(), conn.RemoteAddr().String()}}, nil
}

type cachedAddrConn struct {
	net.Conn
	address net.Addr
}

func (c cachedAddrConn) RemoteAddr() net.Addr { return c.address }
func (c cachedAddrConn) NetConn() net.Conn    { return c.Conn }

type cachedAddr struct {
	net.Addr
	text string
}

func (p cachedAddr) String() string { return p.text }
