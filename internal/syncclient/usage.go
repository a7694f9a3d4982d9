package syncclient

import (
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Usage is the source of an edge's usage reports. Reports are sent with the heartbeats, or immediately
// after the function passed to Wake is called.
type Usage interface {
	// Share sets the number of edges that share the limits.
	Share(edges int) error
	// Report returns the report to send at the time now, nil if none is due. It returns
	// the same one until Recorded is called for it.
	Report(now time.Time) *edgev1.Usage
	Recorded(run string, sequence uint64)
	// Wake sets the function to call when a report becomes urgent.
	Wake(func())
}

// wake wakes the open stream's sending goroutine, so that it sends an urgent usage report without waiting
// for the next heartbeat.
func (c *Client) wake() {
	c.mu.Lock()
	s := c.stream
	c.mu.Unlock()
	if s != nil {
		s.poke()
	}
}

// share passes the number of edges to Config.Usage. A server that sends this number also accepts usage
// reports.
func (s *stream) share(edges uint32) {
	if edges == 0 || s.c.cfg.Usage == nil {
		return
	}
	if !s.counts.Swap(true) {
		s.poke()
	}
	if err := s.c.cfg.Usage.Share(int(edges)); err != nil {
		s.c.cfg.Logger.Warn("can't save the number of edges that share the rate limits", "error", err)
	}
}

// report returns the report that is due, unless this stream has sent it.
func (s *stream) report() []*syncv1.SubscribeRequest {
	if !s.counts.Load() {
		return nil
	}
	u := s.c.cfg.Usage.Report(s.c.cfg.Sched.Now())
	if u == nil || u == s.reported {
		return nil
	}
	s.reported = u
	return []*syncv1.SubscribeRequest{{Message: &syncv1.SubscribeRequest_Usage{Usage: u}}}
}

func (s *stream) recorded(m *syncv1.Recorded) {
	if s.c.cfg.Usage != nil {
		s.c.cfg.Usage.Recorded(m.GetRun(), m.GetSequence())
		// Wake the sending goroutine, because the next usage report may already be due.
		s.poke()
	}
}
