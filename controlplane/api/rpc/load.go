package rpc

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// loadPatience is how long calls may take before others are refused. It is below
	// the time-outs of AWS's clients.
	loadPatience = 4 * time.Second
	// loadFloor is the number of calls of a kind that always may wait.
	loadFloor = 256
	// loadCeiling bounds them in every case, and so their memory.
	loadCeiling = 16 << 10
	// loadWindow is the time over which calls are observed.
	loadWindow = time.Second
)

// load refuses calls of one kind while this node can't keep up with them. Otherwise
// they would all wait, until their clients give up and call again.
//
// A node keeps up as long as some calls are fast: a single slow one says nothing. So
// the measure is the fastest success of a window. A refused call is fast on any node,
// and is no success.
type load struct {
	mu       sync.Mutex
	inFlight int
	fastest  time.Duration // in the window that began at since; 0 if there was none
	since    time.Time
	before   time.Duration // the same for the last window with successes
	answered time.Time     // when the last call was answered, or the first of a busy period began
}

// enter counts a call, or returns how long its client should wait before the next
// attempt.
func (l *load) enter(now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight == 0 {
		l.answered, l.fastest, l.before = now, 0, 0
	}
	l.turn(now)
	if l.inFlight >= loadFloor {
		slow := max(l.before, now.Sub(l.answered))
		if slow > loadPatience || l.inFlight >= loadCeiling {
			return max(slow, time.Second)
		}
	}
	l.inFlight++
	return 0
}

// leave ends a call that was counted.
func (l *load) leave(began, now time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight--
	code := status.Code(err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		code = codes.Canceled // a service may return the error of its context as it is
	}
	switch code {
	case codes.OK:
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.ResourceExhausted:
		return // the node gave no answer
	default:
		l.answered = now
		return
	}
	l.turn(now)
	l.answered = now
	if took := now.Sub(began); l.fastest == 0 || took < l.fastest {
		l.fastest = max(took, 1)
	}
}

func (l *load) turn(now time.Time) {
	if now.Sub(l.since) < loadWindow {
		return
	}
	if l.fastest != 0 {
		l.before = l.fastest
	}
	l.since, l.fastest = now, 0
}

// enter counts a call of AWS's operations. If this node is overloaded, it returns how long the
// client should wait instead. Reads and writes are told apart, since a slow disk slows only
// writes down.
func (s *Server) enter(m *method, now time.Time) (counted *load, wait time.Duration) {
	if m == nil || !m.aws {
		return nil, 0
	}
	l := &s.reads
	if m.write {
		l = &s.writes
	}
	if wait := l.enter(now); wait > 0 {
		return nil, wait
	}
	return l, 0
}
