package fairshare

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// workSpace limits the total size of the large inputs in progress. A computation needs a multiple of its input's size.
const workSpace = 24 << 20

// space divides workSpace among the holders. A holder's further inputs must leave a reserve, by the rule of Limit, and the
// holder with the least space goes first. So a small input does not wait for another holder, and a large input waits only
// for computations that are in progress. The zero value is ready for use.
type space struct {
	mu      sync.Mutex
	used    int64
	held    map[string]int64
	waiting []*reservation
}

type reservation struct {
	holder  string
	size    int64
	granted chan struct{}
}

// acquire waits until a holder has size more bytes, or until ctx ends.
func (s *space) acquire(ctx context.Context, holder string, size int64) error {
	r := &reservation{holder: holder, size: size, granted: make(chan struct{})}
	s.mu.Lock()
	s.waiting = append(s.waiting, r)
	s.grant()
	s.mu.Unlock()
	select {
	case <-r.granted:
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiting, r); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	} else {
		s.add(holder, -size)
	}
	s.grant()
	return ctx.Err()
}

func (s *space) release(holder string, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(holder, -size)
	s.grant()
}

// grant serves the waiters for as long as the first one fits. The caller holds mu.
func (s *space) grant() {
	for len(s.waiting) > 0 {
		first := slices.MinFunc(s.waiting, s.compare)
		held, free := s.held[first.holder], workSpace-s.used-first.size
		if free < 0 || held > 0 && held+first.size > heldPerFree*free {
			return
		}
		s.waiting = slices.DeleteFunc(s.waiting, func(r *reservation) bool { return r == first })
		s.add(first.holder, first.size)
		close(first.granted)
	}
}

// compare orders two waiters. Those of one holder compare equal, so that its large inputs do not starve.
func (s *space) compare(a, b *reservation) int {
	if a.holder == b.holder {
		return 0
	}
	return cmp.Or(cmp.Compare(s.held[a.holder], s.held[b.holder]), cmp.Compare(a.size, b.size))
}

// add changes a holder's bytes. The caller holds mu.
func (s *space) add(holder string, size int64) {
	if s.held == nil {
		s.held = map[string]int64{}
	}
	s.used += size
	s.held[holder] += size
	if s.held[holder] == 0 {
		delete(s.held, holder)
	}
}
