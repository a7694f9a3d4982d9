package usage

import (
	"time"

	"github.com/posternhq/postern/internal/aws/quota"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Preview decides calls as its Meter does, but counts none of them. It runs the Meter's own arithmetic on copies of
// the counters.
type Preview struct{ Meter *Meter }

// Allow reports whether Meter.Allow would allow a call.
func (p Preview) Allow(key string, limit Limit, now time.Time) bool {
	t := p.throttles()
	b := t.find(key)
	if b == nil {
		b = newBucket(limit, t.Edges(), now)
	}
	return b.clone().take(limit, t.Edges(), now)
}

func (p Preview) throttles() *Throttles {
	if p.Meter.together != nil {
		return &p.Meter.together.Throttles
	}
	return &p.Meter.Throttles
}

// IsDraining reports whether calls have exceeded the rate of a limit for some time, and still use up its burst.
func (p Preview) IsDraining(key string) bool {
	b := p.throttles().find(key)
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.decline.continues
}

// QuotaLeft returns the number of calls that a client's quota still allows.
func (p Preview) QuotaLeft(client Client, q *Quota, use *edgev1.QuotaUse, now time.Time) int64 {
	own := p.periodOf(client).clone()
	first := quota.FirstDay(q.Period, q.Offset, quota.DayOf(now))
	allowed, used := q.known(use, first)
	if own.first == first {
		used = max(used, own.calls)
	}
	return max(allowed-used, 0)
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
