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
	// loadPatience is the overload threshold: new calls are refused when even the fastest recent call took
	// longer than this. It is lower than the timeouts of AWS's clients.
	loadPatience = 4 * time.Second
	// loadFloor is the number of calls in flight below which a new call is always admitted. Reads and
	// writes are counted separately.
	loadFloor = 256
	// loadCeiling is the hard limit on the calls of each kind in flight, which bounds their memory.
	loadCeiling = 16 << 10
	// loadWindow is the length of the periods in which the fastest successful call is measured, to detect
	// overload.
	loadWindow = time.Second
)

// load sheds calls while this node is overloaded. There is one load for reads and one for writes. Without
// shedding, all calls would wait until their clients time out and retry.
//
// A node is keeping up as long as some calls are fast, so the measure is the fastest successful call in a
// time window. Refused calls are not counted, because they are always fast.
type load struct {
	mu       sync.Mutex
	inFlight int
	// fastest is the duration of the fastest success in the window that began at since, or 0 if there was
	// none.
	fastest time.Duration
	since   time.Time
	// before is the value of fastest for the last window that had a success.
	before time.Duration
	// answered is when the last call completed, or when the first call of a busy period began.
	answered time.Time
}

// enter admits a call and returns 0. If the node is overloaded, it rejects the call and returns how long
// the client should wait before retrying.
func (l *load) enter(now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight == 0 {
		l.answered = now
		l.fastest = 0
		l.before = 0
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

// leave records the end of a call that enter has admitted.
func (l *load) leave(began, now time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight--
	code := status.Code(err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		// Treat a plain context error as a cancellation. A service may return it without converting it to a
		// gRPC status.
		code = codes.Canceled
	}
	switch code {
	case codes.OK:
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.ResourceExhausted:
		// Ignore a call that ended without a response, because its duration says nothing about the load.
		return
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

// enter admits a call of an AWS operation. If this node is overloaded, it returns how long the client
// should wait instead. Reads and writes are tracked separately, because a slow disk delays only writes.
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
