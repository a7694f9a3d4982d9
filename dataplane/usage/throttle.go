package usage

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Limit is a token bucket rate limit. It allows Rate calls per second, with bursts of up to Burst calls,
// summed over all edges.
type Limit struct {
	Rate  float64
	Burst int
}

// Throttles limits the rate of calls, by method or by client. The zero value is ready for use.
type Throttles struct {
	mu sync.RWMutex
	// apis holds the token buckets, first by the ID of the API or usage plan, and then by the full key that
	// is passed to Allow.
	apis map[string]map[string]*bucket
	// edges is the number of edges that share the limits, or 0 if it is unknown.
	edges atomic.Int64
	// sweepAt is the number of APIs at which Keep next looks for deleted APIs.
	sweepAt int
}

// Share sets the number of edges that share the limits. Until it is called, this edge allows the full
// limits.
func (t *Throttles) Share(edges int) { t.edges.Store(int64(edges)) }

// Edges returns the number of edges that share the limits, or 0 if it is unknown.
func (t *Throttles) Edges() int { return int(t.edges.Load()) }

// Allow counts a call at the time now, and reports whether it is within the limit. key identifies the token
// bucket. It must begin with "ID/", where ID identifies the API or usage plan that has the limit.
func (t *Throttles) Allow(key string, limit Limit, now time.Time) bool {
	b := t.find(key)
	if b == nil {
		b = t.add(key, limit, now)
	}
	return b.take(limit, t.Edges(), now)
}

// find returns the bucket with a key, or nil.
func (t *Throttles) find(key string) *bucket {
	api, _, _ := strings.Cut(key, "/")
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.apis[api][key]
}

func (t *Throttles) add(key string, limit Limit, now time.Time) *bucket {
	api, _, _ := strings.Cut(key, "/")
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.apis[api] == nil {
		if t.apis == nil {
			t.apis = map[string]map[string]*bucket{}
		}
		t.apis[api] = map[string]*bucket{}
	}
	b := t.apis[api][key]
	if b == nil {
		b = newBucket(limit, t.Edges(), now)
		t.apis[api][key] = b
	}
	return b
}

// minSweep is the number of APIs below which sweeping for deleted APIs is not worthwhile.
const minSweep = 64

// Keep frees the token buckets of the APIs and usage plans that no longer exist. It does not affect any
// limit, because IDs are never reused. It is cheap enough to call on every configuration change, because it
// scans the buckets only when the number of APIs has doubled since the last scan.
func (t *Throttles) Keep(exists func(id string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.apis) < max(t.sweepAt, minSweep) {
		return
	}
	for api := range t.apis {
		if !exists(api) {
			delete(t.apis, api)
		}
	}
	t.sweepAt = 2 * len(t.apis)
}
