package listen

import (
	"context"
	"sync"
	"time"
)

const (
	// partTime is how long a connection must be idle before a stopping server closes it.
	partTime = 500 * time.Millisecond
	// partLimit is how long a steady stream of responses can delay the closing of idle connections.
	partLimit = 5 * time.Second
	// noticeTime is how long a server drains before it logs why it has not stopped yet.
	noticeTime = 2 * time.Second
)

// Draining reports whether the server is shutting down. Responses then tell their clients to close the
// connection.
func (s *Server) Draining() bool { return s.draining.Load() }

// Quiet returns a channel that is closed once a stopping server has closed its listeners, and has given the clients of
// open connections time to send their last requests.
func (s *Server) Quiet() <-chan struct{} { return s.quiet }

// drain closes the listeners, and returns when the last request has finished. After Config.DrainTimeout, it closes the
// remaining connections.
func (s *Server) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.DrainTimeout)
	defer cancel()
	notice := time.AfterFunc(noticeTime, func() {
		s.cfg.Logger.Info("waiting for requests in flight", "connections", s.conns.Load(), "limit", s.cfg.DrainTimeout)
	})
	defer notice.Stop()

	s.draining.Store(true)
	s.closeListeners()
	s.part(ctx)
	close(s.quiet)

	// All three servers must stop taking requests now. A request that began later could be cut off at the limit.
	var servers sync.WaitGroup
	servers.Go(func() { _ = s.h2.Shutdown(ctx) })
	s.http.SetKeepAlivesEnabled(false)
	// The fast server can hand a connection to s.http until its last connection has closed. Shutdown fails if ctx ends.
	_ = s.plain.Shutdown(ctx)
	_ = s.http.Shutdown(ctx)
	servers.Wait()

	if open := s.conns.Load(); open > 0 && ctx.Err() != nil {
		s.cfg.Logger.Warn("closing connections whose requests have outlasted --drain-timeout",
			"connections", open, "limit", s.cfg.DrainTimeout)
	}
	s.plain.Close()
	s.http.Close()
	s.h2.Close()
}

// part delays the shutdown, so that each active client gets a response that announces the closing of its
// connection. Without that notice, a client may send a request just as the connection closes, and can't
// know whether the request took effect.
func (s *Server) part(ctx context.Context) {
	begin := time.Now()
	last := begin
	for s.conns.Load() > 0 && time.Since(last) < partTime && time.Since(begin) < partLimit && ctx.Err() == nil {
		time.Sleep(quietTime / 5)
		if at := time.Unix(0, s.answered.Load()); at.After(last) {
			last = at
		}
	}
}
