package controlplane

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
)

const (
	// drainTimeout limits how long calls in flight may take at shutdown.
	drainTimeout = 10 * time.Second
	// relayTimeout replaces drainTimeout while the node is calling an AWS service for an edge. It covers the 29 seconds
	// of an integration.
	relayTimeout = 31 * time.Second
	// closeNotice is how long a stopping node keeps serving open HTTP connections, so that it can respond
	// with "Connection: close". Otherwise a request sent just as the connection closes would be lost, and
	// the client could not know whether it was processed. The node waits only if a client has sent a
	// request within that time. When the whole cluster stops, clients have no other node to move to, so the
	// shorter briefCloseNotice applies.
	closeNotice      = time.Second
	briefCloseNotice = 200 * time.Millisecond
)

var errStopping = errors.New("this node is stopping")

// shutdownState coordinates the shutdown of a node's servers. It lets calls finish, and ends the streams, which
// would never end by themselves.
type shutdownState struct {
	// ctx is cancelled when the shutdown begins.
	ctx          context.Context
	begin        context.CancelFunc
	closeAPIOnce sync.Once
	// lastRequestAt is the time of the last HTTP request, in Unix nanoseconds.
	lastRequestAt atomic.Int64
}

func newShutdownState() *shutdownState {
	c := &shutdownState{}
	c.ctx, c.begin = context.WithCancel(context.Background())
	return c
}

func (c *shutdownState) hasBegun() bool { return c.ctx.Err() != nil }

// httpMiddleware is a middleware that asks clients to close their connections once the node is stopping.
func (c *shutdownState) httpMiddleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.lastRequestAt.Store(time.Now().UnixNano())
		// HTTP/2 uses GOAWAY instead.
		if r.ProtoMajor == 1 {
			w = &connectionCloseWriter{ResponseWriter: w, shutdown: c}
		}
		next.ServeHTTP(w, r)
		c.lastRequestAt.Store(time.Now().UnixNano())
	})
}

// connectionCloseWriter adds "Connection: close" to a response that is sent after the node began to
// stop, even if the request came before.
type connectionCloseWriter struct {
	http.ResponseWriter
	shutdown *shutdownState
	sent     bool
}

func (w *connectionCloseWriter) WriteHeader(status int) {
	if !w.sent && w.shutdown.hasBegun() {
		w.Header().Set("Connection", "close")
	}
	w.sent = w.sent || status >= http.StatusOK
	w.ResponseWriter.WriteHeader(status)
}

func (w *connectionCloseWriter) Write(b []byte) (int, error) {
	if !w.sent {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *connectionCloseWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// streamInterceptor is an interceptor that cancels a stream's context when the node stops. The client then opens the
// stream at another node.
func (c *shutdownState) streamInterceptor(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	err := handler(srv, envelope.Stream(ctx, stream))
	if err != nil && c.hasBegun() {
		return status.Error(codes.Unavailable, errStopping.Error())
	}
	return err
}

// CloseAPI stops serving the AWS-compatible API, and returns when the calls in flight have finished. Run
// also does this when it stops. Call CloseAPI first on all nodes that are to stop together.
func (s *Server) CloseAPI() {
	s.shutdown.begin()
	s.shutdown.closeAPIOnce.Do(func() {
		// Refuse new connections before asking clients to close the existing ones. Otherwise a client could
		// reconnect to this node.
		netx.Refuse(s.cfg.API)
		_ = s.cfg.API.Close()
		wait := closeNotice
		if s.cfg.KeepLeadership {
			wait = briefCloseNotice
		}
		if time.Since(time.Unix(0, s.shutdown.lastRequestAt.Load())) < wait {
			time.Sleep(wait)
		}
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		var calls sync.WaitGroup
		calls.Go(func() {
			defer context.AfterFunc(ctx, s.apiGRPC.Stop)()
			s.apiGRPC.GracefulStop()
		})
		if s.http.Shutdown(ctx) != nil {
			_ = s.http.Close()
		}
		s.httpGRPC.Stop()
		calls.Wait()
	})
}

// drain shuts the node's servers down gracefully. It transfers the leadership first, because as a follower
// the node can still finish every call that it has accepted. Each write that another node forwarded to it
// is either committed, or refused with an error that makes the sender retry at the next leader.
func (s *Server) drain() {
	s.node.ExpectStop()
	ctx, cancel := context.WithTimeout(context.Background(), s.node.Timing().Duration(liveness.Relay))
	defer cancel()
	if err := s.node.HandOverLeadership(ctx); err != nil {
		s.cfg.Logger.Info("no other node took over the leadership", "component", "controlplane", "node", s.cfg.ID, "error", err)
	}
	s.shutdown.begin()
	var calls sync.WaitGroup
	calls.Go(s.CloseAPI)
	calls.Go(s.stopGRPC)
	calls.Wait()
}

// stopGRPC finishes the calls of other nodes, edges and DNS servers, and cancels the calls that take too long.
func (s *Server) stopGRPC() {
	const pollInterval = time.Second
	stopping, stopped := context.WithCancel(context.Background())
	defer stopped()
	go func() {
		defer s.grpc.Stop()
		deadline := time.Now().Add(relayTimeout)
		sched.Sleep(stopping, drainTimeout-pollInterval)
		for s.relay.InFlight() > 0 && time.Now().Before(deadline) && sched.Sleep(stopping, pollInterval) {
		}
		// The response of the last relayed call must still reach its edge.
		sched.Sleep(stopping, pollInterval)
	}()
	s.grpc.GracefulStop()
}
