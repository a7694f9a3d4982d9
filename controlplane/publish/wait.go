package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Wait returns once every registered place of the given kinds ("edges", "dns";
// none means both) shows the index, or once a place has rejected part of it.
// Index 0 stands for the newest one. The response names the places that do not
// show the index. Wait calls progress, unless it is nil, with the places that
// still block. An error means that there is no result: ctx ended, or this node
// stopped leading.
func (b *Barrier) Wait(
	ctx context.Context, index uint64, kinds []string, progress func(*adminv1.WaitResponse),
) (*adminv1.WaitResponse, error) {
	counts, err := countedKinds(kinds)
	if err != nil {
		return nil, err
	}
	election := b.leadership()
	if election == 0 {
		return nil, ErrNotLeader
	}
	v, err := b.cfg.View(ctx)
	if err != nil {
		return nil, err
	}
	index = cmp.Or(index, v.Index())
	w := &waiting{b: b, election: election, index: index, counts: counts, began: b.cfg.Sched.Now()}
	w.consider(v)
	// said is the number of blocking places at the last call of progress.
	said := -1
	var reportedAt time.Time
	for {
		// Get the channel before looking, to miss no change.
		stored := b.cfg.Store.Watch()
		newer := b.cfg.Store.View()
		if newer.Index() > v.Index() {
			if _, any := changedPlaces(newer, v.Index()); any {
				w.consider(newer)
			}
			v = newer
		}
		found, err := w.look(v)
		if err != nil {
			return w.response(found), err
		}
		if found.done {
			return w.response(found), nil
		}
		if progress != nil && said != len(found.blocking) {
			if since := b.cfg.Sched.Now().Sub(reportedAt); since >= progressEvery {
				progress(w.response(found))
				said, reportedAt = len(found.blocking), b.cfg.Sched.Now()
			} else {
				found.again = sooner(found.again, progressEvery-since)
			}
		}
		alarm := sched.Forever
		if found.again > 0 {
			alarm = found.again
		}
		if b.cfg.Sched.Wait(ctx, alarm, found.changed, stored) == sched.Ended {
			return w.response(found), ctx.Err()
		}
	}
}

func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b < a {
		return b
	}
	return a
}

// countedKinds converts the kinds that Wait accepts, such as "edges" and "dns", to the set of place kinds
// to wait for.
func countedKinds(names []string) (map[string]bool, error) {
	kinds := map[string]bool{}
	for _, name := range names {
		switch name {
		case "edge", "edges":
			kinds["edge"] = true
		case "dns":
			kinds["authority"], kinds["resolver"] = true, true
		default:
			return nil, fmt.Errorf("unknown kind of places %q: must be edges or dns", name)
		}
	}
	if len(kinds) == 0 {
		kinds["edge"], kinds["authority"], kinds["resolver"] = true, true, true
	}
	return kinds, nil
}

// waiting is the state of one Wait. Acknowledged versions never decrease, so a
// place that has shown the version is not checked again until the set of places changes.
type waiting struct {
	b        *Barrier
	election uint64
	index    uint64
	counts   map[string]bool
	began    time.Time

	total int
	all   []*statev1.Place
	// open holds the places that had not shown the version at the last check.
	open []*statev1.Place
}

// consider resets the list of places to wait for to the places that are registered in v.
func (w *waiting) consider(v *state.View) {
	w.total, w.open = 0, w.open[:0]
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if w.counts[r.GetPlace().GetKind()] {
			w.open = append(w.open, r.GetPlace())
		}
	}
	w.total, w.all = len(w.open), slices.Clone(w.open)
}

// finding is the result of one check of the open places.
type finding struct {
	done, reached bool
	// blocking holds the places that prevent the version from being reached.
	blocking []*statev1.Place
	// changed is closed at the next change.
	changed <-chan struct{}
	// again is the time until the result may change without a report, or 0 if it cannot.
	again time.Duration
}

// look checks which of the remaining places serve the version by now.
func (w *waiting) look(v *state.View) (finding, error) {
	b := w.b
	now := b.cfg.Sched.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	f := finding{changed: b.changed}
	if !b.holds(w.election) {
		return f, ErrNotLeader
	}
	var rejecting []*statev1.Place
	open := w.open[:0]
	for _, p := range w.open {
		verdict, left := b.judge(p, w.index, w.began, now)
		switch verdict {
		case shows:
			continue
		case denies:
			// This edge refuses all requests, so it does not block the wait. Keep checking it, because it
			// may reconnect with an older version during the wait.
		case blocks:
			f.blocking = append(f.blocking, p)
			if left > 0 {
				f.again = sooner(f.again, left)
			}
		case rejects:
			rejecting = append(rejecting, p)
		}
		open = append(open, p)
	}
	w.open = open
	switch {
	case len(rejecting) > 0:
		f.done, f.blocking = true, rejecting
	case len(f.blocking) == 0 && v.Index() >= w.index:
		// A version that does not exist yet can't be reached, even if no place blocks.
		f.done, f.reached = true, true
	}
	return f, nil
}

// response converts a finding to a WaitResponse.
func (w *waiting) response(f finding) *adminv1.WaitResponse {
	now := w.b.cfg.Sched.Now()
	resp := &adminv1.WaitResponse{
		Index: w.index, Reached: f.reached, Done: f.done, Total: uint32(w.total), WaitedMs: now.Sub(w.began).Milliseconds(),
	}
	w.b.mu.Lock()
	defer w.b.mu.Unlock()
	for _, p := range f.blocking {
		resp.Blocking = append(resp.Blocking, w.b.describe(p, now))
	}
	if !f.reached {
		return resp
	}
	for _, p := range w.all {
		if d := w.b.describe(p, now); d.GetState() == "degraded" {
			resp.Degraded = append(resp.Degraded, d)
		}
	}
	return resp
}
