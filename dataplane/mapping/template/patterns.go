package template

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
)

// A template can build its patterns from a request, so the cache needs limits.
const (
	maxCachedPatterns = 64
	maxCachedLength   = 1 << 10
)

// patternCache holds the regular expressions of one template. Requests read it without a lock.
type patternCache struct {
	compiled sync.Map
	added    atomic.Int64
}

func (c *patternCache) compile(text string) (*regexp.Regexp, error) {
	if re, found := c.compiled.Load(text); found {
		return re.(*regexp.Regexp), nil
	}
	// The text may be part of a large body, which the cache must not keep alive.
	text = strings.Clone(text)
	re, err := regexp.Compile(text)
	if err != nil {
		return nil, fmt.Errorf("%w (lookaheads, lookbehinds and backreferences aren't available)", err)
	}
	if len(text) <= maxCachedLength {
		if c.added.Add(1)%maxCachedPatterns == 0 {
			c.compiled.Clear()
		}
		c.compiled.Store(text, re)
	}
	return re, nil
}
