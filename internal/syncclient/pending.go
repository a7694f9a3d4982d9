package syncclient

import (
	"cmp"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/delivery"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// maxPending limits the effects in one message. The oldest effect alone decides which waits can end.
	maxPending = 16
	// pendingPoll is how often a stream checks whether the effects that it has reported are still pending.
	pendingPoll = 25 * time.Millisecond
)

// pending returns the oldest effects that have not started yet.
func (c *Client) pending() []delivery.Pending {
	var list []delivery.Pending
	// A process with a staleness bound serves no cached version until a leader has confirmed that version.
	if since := c.outdatedSince.Load(); since != 0 && c.bound() == 0 {
		list = append(list, delivery.Pending{Resource: c.cfg.Carrier, Reason: errCacheOutdated.Error(), Since: since})
	}
	// The cluster may remember later versions of an earlier run, which could not delete its cache.
	if since := c.unconfirmedSince.Load(); since != 0 {
		list = append(list, delivery.Pending{Resource: c.cfg.Carrier, Reason: "is catching up after a restart", Since: since})
	}
	if c.cfg.Pending != nil {
		list = append(list, c.cfg.Pending()...)
	}
	slices.SortFunc(list, func(a, b delivery.Pending) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Reason, b.Reason))
	})
	list = slices.Compact(list)
	return list[:min(len(list), maxPending)]
}

// reportPending returns the pending effects for an Ack or Nack. The caller must read the message's versions
// first, so that the list covers those versions.
func (s *stream) reportPending() (list []*syncv1.Pending) {
	s.pending = s.c.pending()
	for _, p := range s.pending {
		list = append(list, &syncv1.Pending{Resource: p.Resource, Reason: p.Reason, Since: p.Since})
	}
	return list
}

// pendingChanged reports whether the control plane is waiting for an outdated list of effects.
func (s *stream) pendingChanged() bool {
	return len(s.pending) > 0 && !slices.Equal(s.pending, s.c.pending())
}
