package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Wait blocks until every registered place (edge, name server or resolver) serves the version index and no
// effect of that version is pending, or until a place has rejected part of the version. Index 0 means the
// newest version. The kinds "edges" and "dns" select which places count; the default is both.
//
// The response names the places that do not serve the version. While waiting, Wait passes those places to
// progress, unless it is nil. An error means that ctx ended or that this node stopped leading.
func (b *Barrier) Wait(
	ctx context.Context, index uint64, kinds []string, progress func(*adminv1.WaitResponse),
) (*adminv1.WaitResponse, error) {
	counts, err := parsePlaceKinds(kinds)
	if err != nil {
		return nil, err
	}
	election := b.currentElection()
	if election == 0 {
		return nil, ErrNotLeader
	}
	v, err := b.cfg.View(ctx)
	if err != nil {
		return nil, err
	}
	if b.cfg.BeforeWait != nil {
		if err := b.cfg.BeforeWait(ctx); err != nil {
			return nil, err
		}
	}
	index = cmp.Or(index, v.Index())
	w := &waiter{b: b, election: election, index: index, kinds: counts, began: b.cfg.Sched.Now()}
	w.resetPlaces(v)
	// said is the number of lagging edges and DNS servers that was last passed to progress.
	said := -1
	var reportedAt time.Time
	for {
		// Get the watch channel before reading the state, so that no change in between is missed.
		stored := b.cfg.Store.Watch()
		newer := b.cfg.Store.View()
		if newer.Index() > v.Index() {
			if _, any := changedPlaces(newer, v.Index()); any {
				w.resetPlaces(newer)
			}
			v = newer
		}
		found, err := w.checkPlaces(v)
		if err != nil {
			return w.response(found), err
		}
		if found.done {
			return w.response(found), nil
		}
		if progress != nil && said != len(found.blocking) {
			// Report at once when the last place has arrived, because some callers do not wait for effects.
			if since := b.cfg.Sched.Now().Sub(reportedAt); since >= progressInterval || len(found.blocking) == 0 {
				progress(w.response(found))
				said, reportedAt = len(found.blocking), b.cfg.Sched.Now()
			} else {
				found.recheckAfter = minTimeout(found.recheckAfter, progressInterval-since)
			}
		}
		alarm := sched.Forever
		if found.recheckAfter > 0 {
			alarm = found.recheckAfter
		}
		if b.cfg.Sched.Wait(ctx, alarm, found.changed, stored) == sched.Ended {
			return w.response(found), ctx.Err()
		}
	}
}

func minTimeout(a, b time.Duration) time.Duration {
	if a == 0 || b < a {
		return b
	}
	return a
}

// parsePlaceKinds expands the names that Wait accepts to a set of kinds: "edges" selects edges, and "dns"
// selects name servers and resolvers.
func parsePlaceKinds(names []string) (map[string]bool, error) {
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

// waiter is the state of one Wait call. Once an edge or DNS server has acknowledged the version, it is not
// checked again, because acknowledged versions never decrease. A change to the registrations restarts the
// checks.
type waiter struct {
	b        *Barrier
	election uint64
	index    uint64
	kinds    map[string]bool
	began    time.Time

	total int
	all   []*statev1.Place
	// remaining holds the edges, name servers and resolvers that did not serve the version yet at the last
	// check.
	remaining []*statev1.Place
	// scheduled is the result of Schedule.Watch. It is nil until the version exists.
	scheduled func(*state.View) []*adminv1.PendingEffect
}

// resetPlaces resets the list of edges, name servers and resolvers to wait for, using the registrations in v.
func (w *waiter) resetPlaces(v *state.View) {
	w.total, w.remaining = 0, w.remaining[:0]
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if w.kinds[r.GetPlace().GetKind()] {
			w.remaining = append(w.remaining, r.GetPlace())
		}
	}
	w.total, w.all = len(w.remaining), slices.Clone(w.remaining)
}

// waitStatus is the result of checking once which edges and DNS servers a Wait is still waiting for.
type waitStatus struct {
	done, reached bool
	// blocking holds the edges, name servers and resolvers that the Wait must keep waiting for.
	blocking []*statev1.Place
	// pending holds the effects that have not started yet.
	pending []*adminv1.PendingEffect
	// changed is closed at the next change.
	changed <-chan struct{}
	// recheckAfter is how soon a timeout could change the result, or 0 if only a new report can change it.
	recheckAfter time.Duration
}

// checkPlaces checks which of the remaining edges, name servers and resolvers serve the version by now.
func (w *waiter) checkPlaces(v *state.View) (waitStatus, error) {
	var f waitStatus
	w.addScheduledEffects(&f, v)
	b := w.b
	now := b.cfg.Sched.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	f.changed = b.changed
	if !b.stillLeads(w.election) {
		return f, ErrNotLeader
	}
	var rejecting []*statev1.Place
	open := w.remaining[:0]
	for _, p := range w.remaining {
		verdict, left := b.evaluatePlace(p, w.index, w.began, now)
		switch verdict {
		case verdictServing:
			continue
		case verdictFailedClosed:
			// This edge has been out of contact for so long that it denies all requests, so it does not
			// block the wait. Keep checking it, because it may reconnect with an older version during the
			// wait.
		case verdictBlocking:
			if s := b.stateOfPlace(p); s != nil && s.cleanIndex >= w.index && !b.isUnreachable(s, now) {
				f.addReportedEffects(p.GetId(), s.pendingEffectsUpTo(w.index))
				f.recheckAfter = minTimeout(f.recheckAfter, w.b.cfg.Timing.Duration(liveness.Relay))
			} else {
				f.blocking = append(f.blocking, p)
			}
			if left > 0 {
				f.recheckAfter = minTimeout(f.recheckAfter, left)
			}
		case verdictRejected:
			rejecting = append(rejecting, p)
		}
		open = append(open, p)
	}
	w.remaining = open
	switch {
	case len(rejecting) > 0:
		f.done, f.blocking = true, rejecting
	case len(f.blocking) == 0 && len(f.pending) == 0 && v.Index() >= w.index:
		// Succeed only if the version exists. A future version has not been reached, even if there is no
		// edge or DNS server to wait for.
		f.done, f.reached = true, true
	}
	return f, nil
}

// response converts a finding to a WaitResponse.
func (w *waiter) response(f waitStatus) *adminv1.WaitResponse {
	now := w.b.cfg.Sched.Now()
	resp := &adminv1.WaitResponse{
		Index: w.index, Reached: f.reached, Done: f.done, Total: uint32(w.total), WaitedMs: now.Sub(w.began).Milliseconds(),
		Pending: f.pending,
	}
	w.b.mu.Lock()
	defer w.b.mu.Unlock()
	for _, p := range f.blocking {
		resp.Blocking = append(resp.Blocking, w.b.describePlace(p, now))
	}
	if !f.reached {
		return resp
	}
	for _, p := range w.all {
		if d := w.b.describePlace(p, now); d.GetState() == "degraded" {
			resp.Degraded = append(resp.Degraded, d)
		}
	}
	return resp
}
