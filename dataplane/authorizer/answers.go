package authorizer

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/singleflight"

	"github.com/posternhq/postern/internal/clock"
)

// Answers caches the results of authorizer functions and token verifications, keyed by a hash of the
// caller's tokens. The zero value is ready for use.
type Answers struct {
	asking singleflight.Group
	mu     sync.Mutex
	kept   *simplelru.LRU[string, kept]
}

type kept struct {
	answer       *Answer
	since, until time.Time
	// version is the version of the configuration under which the answer was obtained.
	version uint64
}

// Freshness says which cached answers a request may use.
type Freshness struct {
	Now time.Time
	// Version is the version of the configuration that decides the request. Answers that were obtained under
	// a version older than MinVersion are not used.
	Version, MinVersion uint64
	// Renew is true if no cached answer may be used.
	Renew bool
}

// maxKept limits the number of cached answers, each of which takes a few kilobytes.
const maxKept = 10_000

// Of returns the authorizer's result for a caller. It calls ask unless a fresh result is cached. Concurrent calls for the same
// caller share one call of ask, so ask must continue if one client disconnects.
func (a *Answers) Of(p *Plan, identity []string, f Freshness, ask func() (*Answer, error)) (*Answer, error) {
	if !p.IsCached() {
		return ask()
	}
	key := keyOf(p, identity)
	if answer := a.find(key, f); answer != nil {
		return answer, nil
	}
	flight := key
	if f.MinVersion > 0 {
		// Do not share a call that began under an older version.
		flight += strconv.FormatUint(f.Version, 10)
	}
	answer, err, _ := a.asking.Do(flight, func() (any, error) {
		// A concurrent call may have just cached the answer.
		if answer := a.find(key, f); answer != nil {
			return answer, nil
		}
		answer, err := ask()
		if err == nil {
			a.keep(key, kept{answer: answer, since: f.Now, until: f.Now.Add(p.ttl), version: f.Version})
		}
		return answer, err
	})
	return answer.(*Answer), err
}

// IsCached reports whether the authorizer's answers are cached.
func (p *Plan) IsCached() bool { return p.ttl > 0 }

// Has reports whether Of would return a cached answer. It does not count as a use of that answer.
func (a *Answers) Has(p *Plan, identity []string, f Freshness) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !p.IsCached() || a.kept == nil {
		return false
	}
	k, ok := a.kept.Peek(keyOf(p, identity))
	return ok && k.isFresh(f)
}

func (k kept) isFresh(f Freshness) bool {
	return !f.Renew && f.Now.Before(k.until) && !clock.WentBack(k.since, f.Now) && k.version >= f.MinVersion
}

func (a *Answers) find(key string, f Freshness) *Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		return nil
	}
	if k, ok := a.kept.Get(key); ok && k.isFresh(f) {
		return k.answer
	}
	return nil
}

func (a *Answers) keep(key string, k kept) {
	if t := k.answer.Token; t != nil && t.Expires.Before(k.until) {
		k.until = t.Expires
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		// NewLRU fails only for a size that is not positive.
		a.kept, _ = simplelru.NewLRU[string, kept](maxKept, nil)
	}
	a.kept.Add(key, k)
}

func keyOf(p *Plan, identity []string) string {
	h := sha256.New()
	for _, part := range append([]string{p.key}, identity...) {
		// Writing to a hash never fails.
		_ = binary.Write(h, binary.BigEndian, uint64(len(part)))
		_, _ = h.Write([]byte(part))
	}
	return string(h.Sum(nil))
}
