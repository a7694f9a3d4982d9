package authorizer

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/singleflight"
)

// Answers caches the results of authorizer functions and token verifications, keyed by a hash of the
// caller's tokens. The zero value is ready for use.
type Answers struct {
	asking singleflight.Group
	mu     sync.Mutex
	kept   *simplelru.LRU[string, kept]
}

type kept struct {
	answer *Answer
	until  time.Time
}

// maxKept limits the number of cached answers, each of which takes a few kilobytes.
const maxKept = 10_000

// Of returns the answer for a caller. It calls ask unless a fresh answer is cached; concurrent calls for
// the same caller share one call of ask.
func (a *Answers) Of(p *Plan, identity []string, now time.Time, ask func() (*Answer, error)) (*Answer, error) {
	if p.ttl <= 0 {
		return ask()
	}
	key := keyOf(p, identity)
	if answer := a.find(key, now); answer != nil {
		return answer, nil
	}
	answer, err, _ := a.asking.Do(key, func() (any, error) {
		// A concurrent call may have just cached the answer.
		if answer := a.find(key, now); answer != nil {
			return answer, nil
		}
		answer, err := ask()
		if err == nil {
			a.keep(key, answer, now.Add(p.ttl))
		}
		return answer, err
	})
	return answer.(*Answer), err
}

func (a *Answers) find(key string, now time.Time) *Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		return nil
	}
	if k, ok := a.kept.Get(key); ok && now.Before(k.until) {
		return k.answer
	}
	return nil
}

func (a *Answers) keep(key string, answer *Answer, until time.Time) {
	if t := answer.Token; t != nil && t.Expires.Before(until) {
		until = t.Expires
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		// NewLRU fails only for a size that is not positive.
		a.kept, _ = simplelru.NewLRU[string, kept](maxKept, nil)
	}
	a.kept.Add(key, kept{answer, until})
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
