// Package stagecache stores the responses of API stages that have caching enabled. Callers decide what is
// cached and for how long. The package is safe for concurrent use.
//
// A stage's cache exists as long as the stage has caching enabled. It survives updates of the edge's
// configuration.
package stagecache

import (
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/posternhq/postern/internal/clock"
)

const (
	// MaxEntry is the largest response that AWS's caches take, in bytes.
	MaxEntry = 1 << 20
	// memoryOfGB is how many bytes of memory an edge allows for each GB of a stage's cacheClusterSize. It
	// is far less than a GB, because each edge holds only a share of the cache, on a machine that also runs
	// other programs.
	memoryOfGB = 64 << 20
	// maxMemory bounds all caches of an edge together.
	maxMemory = 1 << 30
	// overhead estimates the memory that an entry uses in addition to its content.
	overhead = 512
)

// Stage identifies the response cache of an API stage and holds its settings. When a field changes, the
// cache is emptied.
type Stage struct {
	// Key names the stage as API/STAGE.
	Key string
	// Limit is the largest size of the cache, in bytes.
	Limit int64
	// Flushes counts how many times the stage's cache has been flushed.
	Flushes uint64
}

// Size returns how many bytes of memory an edge allows for a stage's cacheClusterSize, which is in GB, such
// as "0.5" or "6.1".
func Size(clusterSize string) int64 {
	gb, err := strconv.ParseFloat(clusterSize, 64)
	if err != nil || gb <= 0 {
		return 0
	}
	return min(int64(gb*memoryOfGB), maxMemory)
}

// Response is a cached response. It is immutable.
type Response struct {
	Status int
	Header map[string][]string
	Body   []byte
	// Since and Until are the start and the end of the TTL.
	Since, Until time.Time
	// Version is the version of the configuration that produced the response.
	Version uint64
	// BackendStatus is the status before an integration response has replaced it, or 0.
	BackendStatus int

	size int64
}

// Caches holds the caches of all stages. The zero value is ready for use.
type Caches struct {
	mu     sync.Mutex
	stages map[string]*cache
	size   int64
}

type cache struct {
	Stage
	size    int64
	entries *simplelru.LRU[string, *Response]
}

// Get returns the response with this key, nil if there is none.
func (c *Caches) Get(s *Stage, key string, now time.Time) *Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.of(s)
	if in == nil {
		return nil
	}
	r, ok := in.entries.Get(key)
	if !ok {
		return nil
	}
	if !now.Before(r.Until) || clock.WentBack(r.Since, now) {
		in.entries.Remove(key)
		return nil
	}
	return r
}

// Put stores a response, replacing any previous one. If the cache is full, it evicts the least recently
// used entries.
func (c *Caches) Put(s *Stage, key string, r *Response) {
	r.size = int64(len(key)+len(r.Body)) + overhead
	for name, values := range r.Header {
		for _, v := range values {
			r.size += int64(len(name) + len(v))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.of(s)
	if in == nil || r.size > in.Limit {
		return
	}
	in.entries.Remove(key)
	in.entries.Add(key, r)
	in.size += r.size
	c.size += r.size
	for in.size > in.Limit {
		in.entries.RemoveOldest()
	}
	// Evict this stage's own entries before those of other stages.
	for c.size > maxMemory && in.entries.Len() > 1 {
		in.entries.RemoveOldest()
	}
	for _, other := range c.stages {
		for c.size > maxMemory && other.entries.Len() > 0 && other != in {
			other.entries.RemoveOldest()
		}
	}
}

// of returns the cache of a stage. It empties the cache first if the stage was flushed or resized since the
// cache was last used. It returns nil if s predates the last flush, as it does for a request that began
// before the flush. The caller holds c.mu.
func (c *Caches) of(s *Stage) *cache {
	in := c.stages[s.Key]
	switch {
	case in != nil && in.Stage == *s:
		return in
	case in != nil && s.Flushes < in.Flushes:
		return nil
	case in != nil:
		in.entries.Purge()
	case c.stages == nil:
		c.stages = map[string]*cache{}
	}
	in = &cache{Stage: *s}
	// The cache is limited by its size in bytes, so the limit on the number of entries is disabled.
	in.entries, _ = simplelru.NewLRU(math.MaxInt, func(_ string, r *Response) {
		in.size -= r.size
		c.size -= r.size
	})
	c.stages[s.Key] = in
	return in
}

// Keep drops the caches of stages whose cache was removed or changed. current returns a stage's current
// cache, or nil if it has none.
func (c *Caches) Keep(current func(key string) *Stage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, in := range c.stages {
		if s := current(key); s == nil || *s != in.Stage {
			in.entries.Purge()
			delete(c.stages, key)
		}
	}
}

// Bytes returns the memory that all caches take.
func (c *Caches) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.size
}
