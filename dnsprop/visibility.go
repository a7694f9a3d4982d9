package dnsprop

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
)

// tracker computes the version of each place: the snapshot's index, capped just below the first change that
// the place does not show yet.
//
// A place that has shown a change continues to show it, and once a cache has no answers older than an
// INSYNC change, it cannot get any again. A change therefore leaves the tracker permanently, and the cost
// of an evaluation depends only on the changes in flight. A reordered change, which an older change can
// temporarily replace, leaves after all older changes.
type tracker struct {
	index uint64
	// underway is sorted by the index and ID of the change.
	underway []*underway
	// versions holds the versions of the authorities, the public resolver (which covers all VPC resolvers)
	// and the named resolvers, in that order.
	versions []uint64
	// limits caches the highest version that the first changes in underway allow each place. It is valid
	// from the instant since until next.
	limits []uint64
	// known is the number of changes that limits covers.
	known       int
	since, next int64
}

// underway is a change that some place does not show yet.
type underway struct {
	change *zone.Change
	// clearAt is, for each resolver, the earliest instant at which it may have no older
	// answer left: at first the INSYNC of the change, then the expiry of the last stale
	// answer.
	clearAt []int64
	// timed means that the change arrived while this server was running, so its propagation
	// time can be measured.
	timed bool
	shown [propagation.Authorities]bool
	// cleared has one entry per resolver.
	cleared []bool
}

func order(a *underway, c *zone.Change) int {
	return zone.Version{Change: a.change}.Compare(zone.Version{Change: c})
}

// put adds a change, or replaces it after a new attempt.
func (t *tracker) put(c *zone.Change, timed bool) {
	resolvers := len(t.versions) - propagation.Authorities
	u := &underway{change: c, clearAt: slices.Repeat([]int64{c.Insync()}, resolvers), cleared: make([]bool, resolvers), timed: timed}
	i, found := slices.BinarySearchFunc(t.underway, c, order)
	if i < t.known {
		t.known = 0
	}
	if found {
		u.shown, u.cleared = t.underway[i].shown, t.underway[i].cleared
		t.underway[i] = u
		return
	}
	t.underway = slices.Insert(t.underway, i, u)
}

// follows reports whether some place does not show a change yet.
func (t *tracker) follows(c *zone.Change) bool {
	_, found := slices.BinarySearchFunc(t.underway, c, order)
	return found
}

func (t *tracker) remove(c *zone.Change) {
	if i, found := slices.BinarySearchFunc(t.underway, c, order); found {
		t.underway, t.known = slices.Delete(t.underway, i, i+1), 0
	}
}

// evaluate updates the versions to an instant of a Set that contains the changes in
// flight. stale is resolver.Stale over all caches of a resolver. evaluate returns the
// next instant at which something changes by itself, zone.Never if there is none. Until
// then, it visits only changes that are new.
func (t *tracker) evaluate(
	set *zone.Set, at int64,
	stale func(resolver int, c *zone.Change, at int64) int64,
	programming *prometheus.HistogramVec,
) (next int64) {
	if t.known == 0 || at < t.since || at >= t.next {
		t.known, t.next = 0, zone.Never
		t.limits = slices.Repeat([]uint64{math.MaxUint64}, len(t.versions))
	}
	t.since = at
	authorities, resolvers := t.limits[:propagation.Authorities], t.limits[propagation.Authorities:]
	left, reordered := t.underway[:t.known], false
	for _, u := range t.underway[t.known:] {
		overtaken := false
		for a := range authorities {
			if shownAt := u.change.ShownAt(a); shownAt > at {
				authorities[a] = min(authorities[a], u.change.Index-1)
				t.next = min(t.next, shownAt)
				continue
			} else if !u.shown[a] {
				u.shown[a] = true
				u.observe(programming, "authority", shownAt)
			}
			if settledAt := u.change.SettledAt(a); settledAt > at && !set.Shows(u.change, a, at) {
				overtaken = true
				authorities[a] = min(authorities[a], u.change.Index-1)
				t.next = min(t.next, settledAt)
			}
		}
		// A reordered change stays until no older one can replace it.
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
				u.observe(programming, "resolver", at)
			}
		}
		if through {
			continue
		}
		left = append(left, u)
		reordered = reordered || u.change.Reordered()
	}
	clear(t.underway[len(left):])
	t.underway, t.known = left, len(left)
	if reordered {
		// Whether this change shows depends on other changes, so the cached limits are invalid.
		t.known = 0
	}
	for p, limit := range t.limits {
		t.versions[p] = max(t.versions[p], min(t.index, limit))
	}
	return t.next
}

func (u *underway) observe(programming *prometheus.HistogramVec, kind string, at int64) {
	if u.timed {
		programming.WithLabelValues(kind).Observe(float64(max(at-u.change.Committed, 0)) / 1e9)
	}
}
