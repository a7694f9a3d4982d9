package usage

import (
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/quota"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Preview decides calls as its Meter does, but counts none of them. It runs the Meter's own arithmetic on copies of
// the counters.
type Preview struct{ Meter *Meter }

// Allow reports whether Meter.Allow would allow a call.
func (p Preview) Allow(key string, limit Limit, now time.Time) bool {
	t := &p.Meter.Throttles
	if p.Meter.together != nil {
		t = &p.Meter.together.Throttles
	}
	api, _, _ := strings.Cut(key, "/")
	t.mu.RLock()
	b := t.apis[api][key]
	t.mu.RUnlock()
	if b == nil {
		b = newBucket(limit, t.Edges(), now)
	}
	return b.clone().take(limit, t.Edges(), now)
}

// Take reports whether Meter.Take would allow a call.
func (p Preview) Take(client Client, q *Quota, use *edgev1.QuotaUse, now time.Time) bool {
	copied := counter{client: client, own: p.periodOf(client).clone()}
	ok, _, _ := copied.take(q, use, p.Meter.Edges(), quota.DayOf(now))
	return ok
}

// periodOf returns the count of a client's calls, or nil if the client has not called.
func (p Preview) periodOf(client Client) *period {
	if t := p.Meter.together; t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.periods[client]
	}
	c := &p.Meter.Counts
	c.mu.RLock()
	defer c.mu.RUnlock()
	if one := c.clients[client]; one != nil {
		return one.own
	}
	return nil
}

func (b *bucket) clone() *bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	return &bucket{tokens: b.tokens, at: b.at, limit: b.limit, rate: b.rate, size: b.size}
}

// clone returns a copy of p, or an empty period if p is nil.
func (p *period) clone() *period {
	if p == nil {
		return &period{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return &period{first: p.first, calls: p.calls}
}
