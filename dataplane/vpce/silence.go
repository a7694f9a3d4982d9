package vpce

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// A refused client's connection is held open without a response for 130 seconds, to imitate dropped
// packets. That is about how long Linux retries a dropped SYN (tcp_syn_retries 6) before it reports a
// timeout.
const (
	silenceLife = 130 * time.Second
	silenceMax  = 2048
)

// Silence imitates a firewall that drops packets: it holds the connections of refused clients open without
// responding. It closes each connection after 130 seconds, and closes the oldest early if there are more
// than 2048.
//
// A real client keeps resending a dropped SYN, and connects as soon as the firewall admits it. Silence
// imitates that too, by checking the held connections again every second and whenever Retry is called. A new
// client can therefore connect to an edge that has not yet heard of the client.
//
// The zero value is ready for use, but connections time out only while Run is running.
type Silence struct {
	mu     sync.Mutex
	held   []*heldConn // oldest first
	closed bool
}

type heldConn struct {
	conn  net.Conn
	until time.Time
	// retry checks whether the client is admitted by now. If so, it returns a function that serves the
	// connection, and otherwise nil. retry itself is nil for a connection that is refused for good.
	retry func() (serve func())
}

// Take takes over a connection. The caller must not use it again.
func (s *Silence) Take(conn net.Conn) { s.hold(conn, nil) }

func (s *Silence) hold(conn net.Conn, retry func() (serve func())) {
	s.mu.Lock()
	var drop net.Conn
	switch {
	case s.closed:
		drop = conn
	default:
		if len(s.held) >= silenceMax {
			drop = s.held[0].conn
			s.held[0] = nil
			s.held = s.held[1:]
		}
		s.held = append(s.held, &heldConn{conn, time.Now().Add(silenceLife), retry})
	}
	s.mu.Unlock()
	if drop != nil {
		drop.Close()
	}
}

// Retry hands the connections whose clients are admitted by now back to their listeners.
func (s *Silence) Retry() {
	s.mu.Lock()
	held := slices.Clone(s.held)
	s.mu.Unlock()
	for _, h := range held {
		if h.retry == nil {
			continue
		}
		if serve := h.retry(); serve != nil && s.release(h) {
			serve()
		}
	}
}

// release stops holding a connection. It returns false if the connection has been closed or released already.
func (s *Silence) release(h *heldConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.held, h)
	if i < 0 {
		return false
	}
	s.held = slices.Delete(s.held, i, i+1)
	return true
}

// Len returns the number of connections that are held.
func (s *Silence) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held)
}

// Run closes connections when their time is up, and all of them when ctx ends.
func (s *Silence) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			s.mu.Lock()
			s.closed = true
			left := s.held
			s.held = nil
			s.mu.Unlock()
			for _, h := range left {
				h.conn.Close()
			}
			return nil
		case now := <-tick.C:
			for _, conn := range s.expired(now) {
				conn.Close()
			}
			s.Retry()
		}
	}
}

func (s *Silence) expired(now time.Time) (conns []net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.held) > 0 && !now.Before(s.held[0].until) {
		conns = append(conns, s.held[0].conn)
		s.held[0] = nil
		s.held = s.held[1:]
	}
	return conns
}
