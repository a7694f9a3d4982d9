package balancer

import (
	"cmp"
	"fmt"

	"github.com/posternhq/postern/internal/delivery"
)

// Pending returns the effects of the installed versions that have not started yet: listeners whose sockets
// are not bound, and targets that have not been checked since they were registered or their group changed.
func (s *Server) Pending() (list []delivery.Pending) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spawn == nil {
		for b := range s.table.Balancers() {
			list = append(list, delivery.Pending{Resource: b.GetArn(), Reason: "the load balancer is not running", Since: 1})
		}
	}
	for _, p := range s.unbound {
		list = append(list, p)
	}
	for key, t := range s.targets {
		if since := t.uncheckedSince(); since != 0 {
			list = append(list, delivery.Pending{
				Resource: fmt.Sprintf("%s:%d in %s", key.address, key.port, key.group),
				Reason:   "the target's health check is running",
				Since:    since,
			})
		}
	}
	return list
}

// rewindPending makes the pending effects hold up every version of the restored cluster to which the edge moves. The
// caller holds mu.
func (s *Server) rewindPending() {
	for address, p := range s.unbound {
		p.Since = 1
		s.unbound[address] = p
	}
	for _, t := range s.targets {
		t.mu.Lock()
		t.checking = min(t.checking, 1)
		t.unchecked = min(t.unchecked, 1)
		t.mu.Unlock()
	}
}

// uncheckedSince returns the oldest version that may have changed the target after its last completed check
// began, or 0 if there is none.
func (t *target) uncheckedSince() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.checking, t.unchecked)
}
