package usertraffic

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

// CacheUse says when the successful requests to one method came from one cache, and when they did not.
type CacheUse struct {
	// Cache is requestclass.DoubtStageCache or requestclass.DoubtAuthorizerCache.
	Cache string
	// Route has the form "GET /prod/pets".
	Route string
	// Hits and Misses contain the start times of requests, thinned out to one for each cacheResolution.
	Hits, Misses []time.Time
}

const cacheResolution = 250 * time.Millisecond

// AnsweredAlone reports whether the method had requests in a period, and the cache answered all of them.
func (u CacheUse) AnsweredAlone(period Period) bool {
	return slices.ContainsFunc(u.Hits, period.Contains) && !slices.ContainsFunc(u.Misses, period.Contains)
}

type cacheKey struct {
	method apiMethod
	cache  string
}

// addReserves records the caches and limits that a successful request has relied on.
func (c *Collector) addReserves(l history.Line, began time.Time) {
	if l.Outcome != history.OK {
		c.usage.AddFailure(l.Reserves)
		return
	}
	if !l.FromGate {
		c.usage.Add(l.Reserves)
	}
	method := apiMethod{api: l.Key, route: l.Value}
	c.addCacheUse(cacheKey{method, requestclass.DoubtStageCache}, l.Reserves.StageCache, began)
	c.addCacheUse(cacheKey{method, requestclass.DoubtAuthorizerCache}, l.Reserves.AuthorizerCache, began)
}

func (c *Collector) addCacheUse(key cacheKey, hit bool, began time.Time) {
	use := c.caches[key]
	if use == nil {
		use = &CacheUse{Cache: key.cache, Route: key.method.route}
		c.caches[key] = use
	}
	times := &use.Misses
	if hit {
		times = &use.Hits
	}
	if n := len(*times); n == 0 || began.Sub((*times)[n-1]) >= cacheResolution {
		*times = append(*times, began)
	}
}

// cacheUses returns the caches that have had a hit, for a history that began at epoch.
func (c *Collector) cacheUses(epoch time.Time) (uses []CacheUse) {
	for use := range maps.Values(c.caches) {
		if len(use.Hits) > 0 {
			uses = append(uses, CacheUse{use.Cache, use.Route, absoluteTimes(epoch, use.Hits), absoluteTimes(epoch, use.Misses)})
		}
	}
	slices.SortFunc(uses, func(a, b CacheUse) int { return strings.Compare(a.Route+a.Cache, b.Route+b.Cache) })
	return uses
}

func absoluteTimes(epoch time.Time, offsets []time.Time) (times []time.Time) {
	for _, offset := range offsets {
		times = append(times, epoch.Add(offset.Sub(time.Time{})))
	}
	return times
}
