package http1

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
)

// watchTime is how long a request may run before the server starts watching for the client to disconnect.
// Most requests finish sooner and avoid the cost of watching: a goroutine that reads the connection and has
// to be interrupted.
const watchTime = 50 * time.Millisecond

// watch ensures that the periodic check for slow requests runs while any request is active.
func (s *Server) watch() {
	if !s.watching.Load() && s.watching.CompareAndSwap(false, true) {
		s.look(map[*conn]uint64{})
	}
}

// look is the periodic check for slow requests. seen identifies the requests that were running at the
// previous check. If one of them is still running, look starts watching for its client to disconnect. It
// schedules the next check unless all connections are idle.
func (s *Server) look(seen map[*conn]uint64) {
	now := s.slow(seen)
	if len(now) == 0 {
		s.watching.Store(false)
		// Scan the connections once more after clearing s.watching. A request that began just before the
		// flag was cleared saw it set, and so did not schedule a check itself.
		if now = s.slow(nil); len(now) == 0 || !s.watching.CompareAndSwap(false, true) {
			return
		}
	}
	time.AfterFunc(watchTime, func() { s.look(now) })
}

// slow returns the request counter (conn.turn) of every connection that is serving a request. seen holds
// the counters from the previous check. If a counter is unchanged, the same request is still running, and
// slow starts watching for its client to disconnect.
func (s *Server) slow(seen map[*conn]uint64) map[*conn]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := map[*conn]uint64{}
	for c := range s.conns {
		turn := c.turn.Load()
		if !busy(turn) {
			continue
		}
		now[c] = turn
		if seen[c] == turn {
			c.watch(turn)
		}
	}
	return now
}

// watch cancels a request's context if the client closes the connection.
func (c *conn) watch(turn uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turn.Load() != turn || c.watched != nil || !c.handling {
		return
	}
	if !c.body.read() {
		// Check the socket directly, because only the handler may read the body, and the handler may never do so.
		if netx.HasPeerLeft(c.tls) {
			c.cancel()
		}
		return
	}
	done := make(chan struct{})
	c.watched = done
	_ = c.tls.SetReadDeadline(time.Time{})
	go func() {
		defer close(done)
		// Any data that arrives belongs to the next request, and stays in the buffer.
		if _, err := c.in.Peek(1); err != nil && !timedOut(err) {
			c.cancel()
		}
	}()
}

// WatchUnreadBody returns a request whose context ends when the client disconnects, even if the body is unread. By itself,
// net/http notices the disconnection of an HTTP/1 client only after the handler has read the body. The handler must serve the
// returned request, and then call stop.
func WatchUnreadBody(r *http.Request, conn net.Conn) (watched *http.Request, stop func()) {
	if r.ProtoMajor != 1 || r.ContentLength == 0 {
		return r, func() {}
	}
	ctx, cancel := context.WithCancel(r.Context())
	timer := time.AfterFunc(watchTime, func() {
		for !netx.HasPeerLeft(conn) && sched.Sleep(ctx, watchTime) {
		}
		cancel()
	})
	return r.WithContext(ctx), func() {
		timer.Stop()
		cancel()
	}
}
