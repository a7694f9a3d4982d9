package vpce

import (
	"context"
	"net"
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
// than 2048. The zero value is ready for use, but connections time out only while Run is running.
type Silence struct {
	mu     sync.Mutex
	held   []heldConn // oldest first
	closed bool
}

type heldConn struct {
	conn  net.Conn
	until time.Time
}

// Take takes over a connection. The caller must not use it again.
func (s *Silence) Take(conn net.Conn) {
	s.mu.Lock()
	var drop net.Conn
	switch {
	case s.closed:
		drop = conn
	default:
		if len(s.held) >= silenceMax {
			drop = s.held[0].conn
			s.held[0] = heldConn{}
			s.held = s.held[1:]
		}
		s.held = append(s.held, heldConn{conn, time.Now().Add(silenceLife)})
	}
	s.mu.Unlock()
	if drop != nil {
		drop.Close()
	}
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
		}
	}
}

func (s *Silence) expired(now time.Time) (conns []net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.held) > 0 && !now.Before(s.held[0].until) {
		conns = append(conns, s.held[0].conn)
		s.held[0] = heldConn{}
		s.held = s.held[1:]
	}
	return conns
}
