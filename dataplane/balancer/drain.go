package balancer

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
)

// A stopping edge closes its listeners in the order in which a request passes them, so that no request in flight finds
// its next hop closed: first the load balancers in front of endpoints (CloseFront), then the endpoints, and then the
// remaining load balancers, which VPC links may need (Run).

const (
	// partTime is how long a connection must be idle before a stopping server closes it. A client that is using the
	// connection thus learns of the end from a response, and sends no request into a closing connection.
	partTime = 500 * time.Millisecond
	// dialTime is how long a closing listener waits for the connections that requests in flight are just opening.
	dialTime = 50 * time.Millisecond
	// drainPoll is the interval at which a stopping server looks at its connections.
	drainPoll = 20 * time.Millisecond
)

// drainState is the progress of a Server's shutdown.
type drainState struct {
	// begun is canceled when the shutdown begins, and closed when no listener is left.
	begun, closed context.Context
	begin, close  context.CancelFunc
	// deadline is when the remaining connections are closed. It is set before begun is canceled.
	deadline time.Time
	// retired contains the addresses whose listeners have been closed for good.
	retired sync.Map
}

// CloseFront begins the shutdown. It closes the listeners of the load balancers that forward to endpoints, and returns
// when their clients have had time to send their last requests.
func (s *Server) CloseFront() {
	if s.retire(s.current.Load().leadsToEndpoint) && s.connections.Load() > 0 {
		time.Sleep(partTime)
	}
}

// drain closes all listeners, and returns when no connection is left or Config.DrainTimeout has passed. Until then,
// new configurations and health checks still apply.
func (s *Server) drain() {
	s.retire(func(*entrance) bool { return true })
	s.stop.close()
	for s.connections.Load() > 0 && time.Now().Before(s.stop.deadline) {
		time.Sleep(drainPoll)
	}
	if open := s.connections.Load(); open > 0 {
		s.cfg.Logger.Warn("closing connections of load balancers that have outlasted --drain-timeout",
			"connections", open, "limit", s.cfg.DrainTimeout)
	}
}

// retire closes the listeners of the selected entrances, and reports whether there were any.
func (s *Server) retire(selected func(*entrance) bool) bool {
	s.mu.Lock()
	if s.stop.begun.Err() == nil {
		s.stop.deadline = time.Now().Add(s.cfg.DrainTimeout)
		s.stop.begin()
	}
	sockets := map[string]net.Listener{}
	for address, e := range s.current.Load().entrances {
		if socket := s.sockets[address]; socket != nil && selected(e) {
			sockets[address] = socket
			delete(s.sockets, address)
		}
	}
	s.mu.Unlock()

	var closing sync.WaitGroup
	for address, socket := range sockets {
		closing.Go(func() {
			time.Sleep(dialTime)
			netx.Refuse(socket)
			socket.Close()
			s.stop.retired.Store(address, true)
		})
	}
	closing.Wait()
	return len(sockets) > 0
}

// isRetired reports whether the shutdown has closed the listener at an address.
func (s *Server) isRetired(socket string) bool {
	if s.stop.begun.Err() == nil {
		return false
	}
	_, retired := s.stop.retired.Load(socket)
	return retired || s.stop.closed.Err() != nil
}

// leadsToEndpoint reports whether an entrance's load balancer has a VPC endpoint among its targets.
func (c *configuration) leadsToEndpoint(e *entrance) bool {
	for _, g := range e.balancer.groups {
		for _, m := range g.members {
			if c.table.IsEndpoint(e.Entrance, m.Target) {
				return true
			}
		}
	}
	return false
}

// whileRetired calls check repeatedly once the listener at an address is retired, until release is called. The argument
// of check is the time since the first call.
func (s *Server) whileRetired(socket string, check func(elapsed time.Duration)) (release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	unregister := context.AfterFunc(s.stop.begun, func() {
		for !s.isRetired(socket) {
			if !sched.Sleep(ctx, drainPoll) {
				return
			}
		}
		began := time.Now()
		for sched.Sleep(ctx, drainPoll) {
			check(time.Since(began))
		}
	})
	return func() {
		unregister()
		cancel()
	}
}

// drainHTTP makes the server of one connection to an application load balancer close that connection after the
// requests in flight, once the listener is retired.
func (s *Server) drainHTTP(ctx context.Context, server *http.Server, c client) (release func()) {
	http2 := c.negotiatedProtocol() == "h2"
	return s.whileRetired(c.socket, func(elapsed time.Duration) {
		switch {
		case elapsed < partTime:
		case http2:
			// Shutdown sends GOAWAY, and returns when the connection has ended.
			_ = server.Shutdown(ctx)
		default:
			// Each call closes the connection if it is idle.
			server.SetKeepAlivesEnabled(false)
		}
	})
}
