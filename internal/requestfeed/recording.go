package requestfeed

import (
	"crypto/rand"
	"slices"
	"sync/atomic"
)

// capacity is the number of unread entries at which a recording stops.
const capacity = 1 << 16

// recording stores numbered entries while somebody reads them. Its owner's lock guards all fields but active.
type recording[T any] struct {
	active  atomic.Bool
	session string
	// first is the number of entries[0], and unread counts the entries since the last read.
	first   int
	unread  int
	entries []T
}

func (r *recording[T]) add(entry T) {
	if r.unread == capacity {
		r.active.Store(false)
		r.entries = nil
		return
	}
	if len(r.entries) == 2*capacity {
		r.entries = slices.Delete(r.entries, 0, capacity)
		r.first += capacity
	}
	r.entries = append(r.entries, entry)
	r.unread++
}

// read returns the entries from a position on, and the position after them. It returns no entries for another session.
func (r *recording[T]) read(session string, next int) (entries []T, current string, end int) {
	// Begin a new session also if a second reader has fallen behind, so that this reader notices its loss.
	if !r.active.Load() || session == r.session && next < r.first {
		r.session = rand.Text()
		r.active.Store(true)
	}
	r.unread = 0
	end = r.first + len(r.entries)
	if session == r.session && next <= end {
		entries = slices.Clone(r.entries[next-r.first:])
	}
	return entries, r.session, end
}
