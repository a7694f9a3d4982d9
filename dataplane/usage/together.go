package usage

import (
	"sync"
	"time"
)

// Together holds the counters that the edges of one process share. Limits are then exact, regardless of
// which edge receives a call. The zero value is ready for use.
type Together struct {
	Throttles
	mu      sync.Mutex
	periods map[Client]*period
}

// period counts one client's calls in the current quota period (a day, week or month).
type period struct {
	mu sync.Mutex
	// first is the first day of the period.
	first int32
	calls int64
}

// of returns the client's call counter that the edges of this process share. If t is nil, it returns a
// counter for this edge alone.
func (t *Together) of(client Client) *period {
	if t == nil {
		return &period{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.periods[client]
	if p == nil {
		if t.periods == nil {
			t.periods = map[Client]*period{}
		}
		p = &period{}
		t.periods[client] = p
	}
	return p
}

// Join makes the edge share its counters with other edges. It must be called before the edge's first
// request.
func (m *Meter) Join(t *Together) { m.together = t }

// Allow is like Throttles.Allow. If the edge has joined other edges (see Join), it uses their shared token
// buckets.
func (m *Meter) Allow(key string, limit Limit, now time.Time) bool {
	if m.together != nil {
		return m.together.Allow(key, limit, now)
	}
	return m.Throttles.Allow(key, limit, now)
}

// Keep is like Throttles.Keep. If the edge has joined other edges (see Join), it applies to their shared
// token buckets.
func (m *Meter) Keep(exists func(id string) bool) {
	if m.together != nil {
		m.together.Keep(exists)
		return
	}
	m.Throttles.Keep(exists)
}
