package requestfeed

import (
	"maps"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// checkLease is how long a cache check outlasts the last query that names it.
	checkLease = 5 * time.Second
	maxChecks  = 1024
	maxIDBytes = 64
)

type checkKey struct{ id, stage string }

// cacheCheck is the part of a postern.edge.v1.CacheCheck that concerns one stage.
type cacheCheck struct {
	until time.Time
	done  map[CachedMethod]bool
}

// CachedMethod identifies one cache of one method.
type CachedMethod struct {
	// Stage has the form API_ID/NAME, and Method is unique within the stage.
	Stage, Method string
	// Cache is requestclass.DoubtStageCache or requestclass.DoubtAuthorizerCache.
	Cache string
}

// CheckCaches begins or prolongs a check, which may be nil.
func (j *Journal) CheckCaches(check *edgev1.CacheCheck) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.dropExpiredChecks()
	for _, stage := range check.GetStages() {
		key := checkKey{shortCopy(check.GetId(), maxIDBytes), shortCopy(stage, maxURLBytes)}
		if j.checks[key] == nil {
			if len(j.checks) == maxChecks {
				continue
			}
			if j.checks == nil {
				j.checks = map[checkKey]*cacheCheck{}
			}
			j.checks[key] = &cacheCheck{done: map[CachedMethod]bool{}}
		}
		j.checks[key].until = time.Now().Add(checkLease)
		j.checking.Store(true)
	}
}

// ChecksCaches reports whether a check may be in progress. A nil Journal has none.
func (j *Journal) ChecksCaches() bool { return j != nil && j.checking.Load() }

// ClaimBypass reports whether a request must bypass a cache that would let it succeed. It returns true once for each check.
func (j *Journal) ClaimBypass(m CachedMethod) (claimed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.dropExpiredChecks()
	for key, check := range j.checks {
		if key.stage == m.Stage && !check.done[m] {
			check.done[m] = true
			claimed = true
		}
	}
	return claimed
}

// dropExpiredChecks requires the caller to hold j.mu.
func (j *Journal) dropExpiredChecks() {
	now := time.Now()
	maps.DeleteFunc(j.checks, func(_ checkKey, check *cacheCheck) bool { return now.After(check.until) })
	j.checking.Store(len(j.checks) > 0)
}
