package resolver

import (
	"time"
)

// Span is the lifetime of a cached answer, in Unix nanoseconds of the DNS clock:
// At <= Expires <= Keep.
type Span struct {
	// At is when the name server gave the answer.
	At int64
	// Expires is when the answer's TTL runs out.
	Expires int64
	// Keep is the time until which the expired answer may be served stale. It equals Expires if that is not
	// allowed.
	Keep int64
}

// Span returns the cache lifetime of an answer. The lifetime starts at the given time and lasts for the
// TTL, within the configured bounds. For a negative answer, pass the negative TTL (RFC 2308). An answer
// with an empty lifetime is not cached.
func (o Options) Span(at int64, positive bool, ttl time.Duration) Span {
	bounds := o.NegativeTTL
	if positive {
		bounds = o.TTL
	}
	expires := at + int64(bounds.Apply(ttl))
	return Span{At: at, Expires: expires, Keep: expires + int64(o.ServeStale)}
}

// Live reports whether the cached answer is still unexpired at the time at.
func (s Span) Live(at int64) bool { return at < s.Expires }

// Old reports whether less than a tenth of the answer's lifetime is left. With
// Prefetch, a query for the answer then refreshes it.
func (s Span) Old(at int64) bool { return s.Expires-at < (s.Expires-s.At)/10 }
