package resolver

import (
	"time"
)

// Span is the lifetime of a cached answer, in Unix nanoseconds of the DNS clock:
// At <= Expires <= Keep.
type Span struct {
	At      int64 // when the answer was given
	Expires int64 // when it expires
	Keep    int64 // until when it may be served stale; equal to Expires if never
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

// Live reports whether the answer may be given.
func (s Span) Live(at int64) bool { return at < s.Expires }

// Old reports whether less than a tenth of the answer's lifetime is left. With
// Prefetch, a query for the answer then refreshes it.
func (s Span) Old(at int64) bool { return s.Expires-at < (s.Expires-s.At)/10 }
