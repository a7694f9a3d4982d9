package usage

import (
	"sync"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// reportEvery is how often an edge reports its call counts to the control plane. It reports sooner if a
	// quota is nearly used up.
	reportEvery = 2 * time.Second
	// maxReport is the number of clients in one report.
	maxReport = 1000
)

// reports queues the call counts that the control plane has not recorded yet. A report stays at the front
// of the queue until the control plane confirms it. It may be sent several times, but is counted only once.
type reports struct {
	mu       sync.Mutex
	run      string
	sequence uint64
	// queue lists the counters that have calls which are not in any report yet.
	queue  []*counter
	unsent []*edgev1.Usage
	last   time.Time // when the last report was made
}

func (r *reports) add(c *counter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, c)
}

// Wake sets the function that is called when a report becomes urgent.
func (c *Counts) Wake(f func()) { c.wake.Store(&f) }

// Report returns the usage report to send at the time now, or nil if none is due. It keeps returning the
// same report until Recorded is called for it.
func (c *Counts) Report(now time.Time) *edgev1.Usage {
	r := &c.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unsent) == 0 && (c.urgent.Load() || now.Sub(r.last) >= reportEvery) {
		// Clear the urgent flag before building the report, so that a call that is counted too late for
		// this report sets it again.
		c.urgent.Store(false)
		if r.make(); len(r.queue) > 0 {
			c.urgent.Store(true)
		}
		r.last = now
	}
	if len(r.unsent) == 0 {
		return nil
	}
	return r.unsent[0]
}

// make builds a usage report from the queued counters, if they have unreported calls. The caller holds
// r.mu.
func (r *reports) make() {
	n := min(len(r.queue), maxReport)
	if n == 0 {
		return
	}
	r.sequence++
	u := &edgev1.Usage{Run: r.run, Sequence: r.sequence}
	for _, one := range r.queue[:n] {
		u.Calls = append(u.Calls, one.drain()...)
	}
	if r.queue = r.queue[n:]; len(r.queue) == 0 {
		r.queue = nil
	}
	r.unsent = append(r.unsent, u)
}

// Recorded marks a report as committed by the control plane.
func (c *Counts) Recorded(run string, sequence uint64) {
	r := &c.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unsent) > 0 && r.unsent[0].GetRun() == run && r.unsent[0].GetSequence() == sequence {
		r.unsent = r.unsent[1:]
	}
}
