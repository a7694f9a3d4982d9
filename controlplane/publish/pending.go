package publish

import (
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Schedule lists the effects of writes that the state schedules for a later time. Package delay implements it.
type Schedule interface {
	// Watch returns a function that lists the effects of the versions up to index that are still pending in v
	// or a newer View. edges and dns say which places the wait covers.
	Watch(v *state.View, index uint64, edges, dns bool) func(*state.View) []*adminv1.PendingEffect
}

const (
	// maxEffects limits the pending effects in one response.
	maxEffects = 100
	// clockPoll limits how long a wait sleeps until a scheduled effect, because the wall clock can jump.
	clockPoll = time.Second
)

// pendingAt returns the effects of the versions up to index that have not started at the place yet.
func (s *placeState) pendingAt(index uint64) (list []*syncv1.Pending) {
	for _, p := range s.pending {
		if p.GetSince() <= index {
			list = append(list, p)
		}
	}
	return list
}

// addScheduled adds the effects that are still ahead on this node's clock.
func (w *waiting) addScheduled(f *finding, v *state.View) {
	if w.b.cfg.Schedule == nil || v.Index() < w.index {
		return
	}
	if w.scheduled == nil {
		w.scheduled = w.b.cfg.Schedule.Watch(v, w.index, w.counts["edge"], w.counts["resolver"])
	}
	effects := w.scheduled(v)
	f.pending = effects[:min(len(effects), maxEffects)]
	for _, e := range f.pending {
		if e.GetLeftMs() > 0 {
			f.again = sooner(f.again, time.Duration(min(e.GetLeftMs(), clockPoll.Milliseconds()))*time.Millisecond)
		}
	}
}

// addReported adds the effects that a place reports, except for resources that are already listed.
func (f *finding) addReported(place string, reported []*syncv1.Pending) {
	for _, p := range reported {
		listed := func(e *adminv1.PendingEffect) bool { return e.GetResource() == p.GetResource() }
		if len(f.pending) < maxEffects && !slices.ContainsFunc(f.pending, listed) {
			f.pending = append(f.pending, &adminv1.PendingEffect{Resource: p.GetResource(), Reason: p.GetReason(), Place: place})
		}
	}
}
