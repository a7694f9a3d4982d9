package check

import (
	"maps"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// staleEdges collects the edges that have denied requests because of their staleness bound.
type staleEdges struct {
	// bounds contains the staleness bound of each such edge, by its name.
	bounds map[string]time.Duration
}

// add processes a line. known contains the staleness bounds of all edges that have one.
func (s *staleEdges) add(l history.Line, known map[string]time.Duration) {
	var bound time.Duration
	switch {
	case l.Kind == history.Stale:
		bound = time.Duration(l.Within) * time.Microsecond
	case l.Kind == history.Invoke && l.Outcome == history.Refused:
		// Invoke requests go to an API that allows every caller, so only a stale edge refuses them.
		bound = known[l.Target]
	}
	if bound == 0 {
		return
	}
	if s.bounds == nil {
		s.bounds = map[string]time.Duration{}
	}
	s.bounds[l.Target] = bound
}

// StaleEdges returns the staleness bound of each edge that has denied requests because it exceeded that bound.
func (c *Checkers) StaleEdges() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.stale.bounds)
}
