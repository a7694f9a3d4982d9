package dnsprop

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
)

// tracker computes the version that each name server and resolver can acknowledge. That is the snapshot's
// version, capped just below the first DNS change that is not yet visible at that server.
//
// Once all name servers serve a change and no cache has an older answer, the change stays visible, so the
// tracker drops it. The cost of an evaluation thus depends only on the changes that are still propagating.
// With the dns-reorder fault, an older change can overwrite a newer one, so the newer one is dropped only
// after all older changes.
type tracker struct {
	index uint64
	// propagating holds the DNS changes that are still propagating, sorted by log index and ID.
	propagating []*trackedChange
	// versions holds the versions of the authorities, the public resolver (which covers all VPC resolvers)
	// and the named resolvers, in that order.
	versions []uint64
	// limits caches the highest version that each name server and resolver can acknowledge, considering
	// only the first t.known changes in propagating. The cache is valid for DNS times from t.since until
	// t.next.
	limits []uint64
	// known is the number of changes at the start of propagating that limits already accounts for. Setting it
	// to 0 invalidates limits.
	known       int
	since, next int64
}

// trackedChange is a change that is still propagating: it is not yet visible at some authority or resolver.
type trackedChange struct {
	change *zone.Change
	// clearAt holds, for each resolver, the earliest time at which its caches may be free of answers older
	// than the change. It starts as the time at which all name servers have the change, and then becomes
	// the expiry of the last outdated answer.
	clearAt []int64
	// timed means that the change arrived while this server was running, so its propagation
	// time can be measured.
	timed bool
	shown [propagation.Authorities]bool
	// cleared records, for each resolver, that its caches no longer hold any answer older than the change.
	cleared []bool
}

func compareChanges(a *trackedChange, c *zone.Change) int {
	return zone.Version{Change: a.change}.Compare(zone.Version{Change: c})
}

// track starts tracking a change, or updates its schedule after it was sent again. timed says whether to
// record its propagation time in the metrics.
func (t *tracker) track(c *zone.Change, timed bool) {
	resolvers := len(t.versions) - propagation.Authorities
	u := &trackedChange{change: c, clearAt: slices.Repeat([]int64{c.Insync()}, resolvers), cleared: make([]bool, resolvers), timed: timed}
	i, found := slices.BinarySearchFunc(t.propagating, c, compareChanges)
	if i < t.known {
		t.known = 0
	}
	if found {
		u.shown, u.cleared = t.propagating[i].shown, t.propagating[i].cleared
		t.propagating[i] = u
		return
	}
	t.propagating = slices.Insert(t.propagating, i, u)
}

// isTracking reports whether the tracker still tracks a change, because the change is not yet visible
// everywhere.
func (t *tracker) isTracking(c *zone.Change) bool {
	_, found := slices.BinarySearchFunc(t.propagating, c, compareChanges)
	return found
}

func (t *tracker) untrack(c *zone.Change) {
	if i, found := slices.BinarySearchFunc(t.propagating, c, compareChanges); found {
		t.propagating, t.known = slices.Delete(t.propagating, i, i+1), 0
	}
}

// updateVersions updates t.versions for the DNS time at. set must contain the changes that are still propagating.
// stale returns until when a resolver's caches may hold answers that predate a change. updateVersions returns the
// next time at which a version may change without new input, or zone.Never if there is none. Calls before
// that time examine only new changes.
func (t *tracker) updateVersions(
	set *zone.Set, at int64,
	stale func(resolver int, c *zone.Change, at int64) int64,
	programming *prometheus.HistogramVec,
) (next int64) {
	if at < t.since {
		// The clock was set back, so the expiry times of cached answers must be read again.
		for _, u := range t.propagating {
			u.clearAt = slices.Repeat([]int64{u.change.Insync()}, len(u.clearAt))
		}
	}
	if t.known == 0 || at < t.since || at >= t.next {
		t.known, t.next = 0, zone.Never
		t.limits = slices.Repeat([]uint64{math.MaxUint64}, len(t.versions))
	}
	t.since = at
	authorities, resolvers := t.limits[:propagation.Authorities], t.limits[propagation.Authorities:]
	left, reordered := t.propagating[:t.known], false
	for _, u := range t.propagating[t.known:] {
		overtaken := false
		for a := range authorities {
			if shownAt := u.change.ShownAt(a); shownAt > at {
				authorities[a] = min(authorities[a], u.change.Index-1)
				t.next = min(t.next, shownAt)
				continue
			} else if !u.shown[a] {
				u.shown[a] = true
				u.recordPropagationTime(programming, "authority", shownAt)
			}
			if settledAt := u.change.SettledAt(a); settledAt > at && !set.Shows(u.change, a, at) {
				overtaken = true
				authorities[a] = min(authorities[a], u.change.Index-1)
				t.next = min(t.next, settledAt)
			}
		}
		// Keep tracking a reordered change while any older change is still underway, because the older change
		// could overwrite it at an authority.
		last := !overtaken && (!u.change.Reordered() || len(left) == 0)
		through := last
		for r := range resolvers {
			if u.cleared[r] {
				continue
			}
			if u.clearAt[r] <= at {
				u.clearAt[r] = max(u.clearAt[r], stale(r, u.change, at))
			}
			switch {
			case u.clearAt[r] > at:
				t.next = min(t.next, u.clearAt[r])
				fallthrough
			case overtaken:
				resolvers[r] = min(resolvers[r], u.change.Index-1)
				through = false
			case last:
				u.cleared[r] = true
				u.recordPropagationTime(programming, "resolver", at)
			}
		}
		if through {
			continue
		}
		left = append(left, u)
		reordered = reordered || u.change.Reordered()
	}
	clear(t.propagating[len(left):])
	t.propagating, t.known = left, len(left)
	if reordered {
		// Invalidate the cached t.limits. With the dns-reorder fault, an older change that arrives later
		// can hide this change again.
		t.known = 0
	}
	for p, limit := range t.limits {
		t.versions[p] = max(t.versions[p], min(t.index, limit))
	}
	return t.next
}

func (u *trackedChange) recordPropagationTime(programming *prometheus.HistogramVec, kind string, at int64) {
	if u.timed {
		programming.WithLabelValues(kind).Observe(float64(max(at-u.change.Committed, 0)) / 1e9)
	}
}
