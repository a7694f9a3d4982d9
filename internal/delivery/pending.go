package delivery

import "sync/atomic"

// Pending is an effect of an installed version that has not started yet. The barrier waits for it.
type Pending struct {
	// Reason must not name resources, because callers of every account can read it.
	Resource, Reason string
	// Since is the oldest version that may have caused the effect.
	Since uint64
}

// Start is an effect that starts at a known instant.
type Start struct {
	Resource, Reason string
	// At is in Unix nanoseconds.
	At int64
}

// Timetable tracks the effects that start at known instants. The zero value is empty. Pending can be called
// concurrently with one caller of Replace.
type Timetable struct {
	index uint64
	// since maps each effect to the oldest version that may have caused it.
	since atomic.Pointer[map[Start]uint64]
}

// Replace sets the effects of a newly installed version.
func (t *Timetable) Replace(index uint64, starts []Start) {
	// An instant can move, for example when the DNS clock is advanced. The effect then keeps its version.
	known := map[string]uint64{}
	for s, since := range t.load() {
		// The index falls at an Update.Rewind.
		known[s.Resource] = min(since, index+1)
	}
	next := make(map[Start]uint64, len(starts))
	for _, s := range starts {
		next[s] = t.index + 1
		if since, ok := known[s.Resource]; ok {
			next[s] = since
		}
	}
	t.since.Store(&next)
	t.index = index
}

// Pending returns the effects that start after now, in no particular order.
func (t *Timetable) Pending(now int64) (list []Pending) {
	for s, since := range t.load() {
		if s.At > now {
			list = append(list, Pending{Resource: s.Resource, Reason: s.Reason, Since: since})
		}
	}
	return list
}

func (t *Timetable) load() map[Start]uint64 {
	if m := t.since.Load(); m != nil {
		return *m
	}
	return nil
}
