package usage

import (
	"sync"
	"time"

	"github.com/posternhq/postern/internal/clock"
)

// bucket is a token bucket that holds this edge's share of a limit. Tokens are fractional, so that a share
// of 2.5 is not rounded down to 2.
type bucket struct {
	mu     sync.Mutex
	tokens float64
	at     time.Time
	// limit is the limit for all edges together, as it was when the bucket was last refilled. rate and size
	// are this edge's share of that limit's rate and burst.
	limit      Limit
	rate, size float64
	decline    decline
}

// minDecline is how long a bucket must lose tokens before the calls count as a steady excess, and not as a spike.
const minDecline = time.Second

// decline follows the loss of a bucket's tokens. A new decline begins whenever the bucket has recovered.
type decline struct {
	since         time.Time
	start, lowest float64
	// continues is true if the latest call found fewer tokens than all earlier calls of a long decline.
	continues bool
}

// observe records the tokens that a call has found in a bucket with the given rate.
func (d *decline) observe(tokens, rate float64, now time.Time) {
	if tokens >= min(d.start, d.lowest+1+rate*minDecline.Seconds()) {
		*d = decline{since: now, start: tokens, lowest: tokens}
		return
	}
	d.continues = tokens < d.lowest && tokens <= d.start-1 && now.Sub(d.since) >= minDecline
	d.lowest = min(d.lowest, tokens)
}

func newBucket(limit Limit, edges int, now time.Time) *bucket {
	rate, size := limit.share(edges)
	return &bucket{tokens: size, at: now, limit: limit, rate: rate, size: size}
}

// share returns one edge's share of the rate and burst. A burst below 1 would block every call, so each
// edge gets at least 1, unless the limit itself is 0.
func (l Limit) share(edges int) (rate, size float64) {
	n := float64(max(edges, 1))
	rate, size = l.Rate/n, float64(l.Burst)
	if l.Burst > 0 {
		size = max(1, size/n)
	}
	return rate, size
}

// take takes a token from the bucket if one is available. If the limit or the number of edges has changed,
// the bucket keeps its tokens, up to its new size. The time of that change is unknown, so the bucket
// refills at the new rate for the whole time since the previous call. That way, no call is refused at the
// old rate after a limit was raised.
func (b *bucket) take(limit Limit, edges int, now time.Time) bool {
	rate, size := limit.share(edges)
	b.mu.Lock()
	defer b.mu.Unlock()
	if limit != b.limit {
		b.limit = limit
		b.rate = rate
		b.size = size
	}
	if d := now.Sub(b.at); d > 0 {
		b.tokens = min(b.size, b.tokens+d.Seconds()*b.rate)
		b.at = now
	} else if clock.WentBack(b.at, now) {
		b.at = now
	}
	b.rate = rate
	b.size = size
	b.tokens = min(b.tokens, size)
	b.decline.observe(b.tokens, rate, now)
	// Allow for floating-point rounding errors.
	const precision = 1e-9
	if b.tokens < 1-precision {
		return false
	}
	b.tokens--
	return true
}
