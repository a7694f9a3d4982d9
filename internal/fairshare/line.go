package fairshare

import "container/list"

// After a wasted turn, minPicks of the newest waiters go first. That is all the delay that a client who gives up can cause. The
// number doubles up to maxPicks while every attempt to serve the oldest waiter is wasted, which bounds the share of such turns.
const (
	minPicks = 8
	maxPicks = 64
)

// Line decides which waiter gets the next turn. It is not safe for concurrent use, and its zero value is empty.
//
// The oldest waiter goes first, so nobody starves. Under overload, however, the oldest waiter is the one whose client is about
// to give up, and serving only such waiters completes nothing. So each time that a result for the oldest waiter comes too
// late, a few of the newest waiters go first. A client that gives up while it waits has cost nothing, and changes nothing.
type Line[T any] struct {
	waiting list.List
	// newestFirst is the number of turns that still go to the newest waiter.
	newestFirst int
	// picks is the number of turns that the last waste has added, and oldestServed counts the oldest waiters since then.
	picks, oldestServed int
}

// Place is the position of a waiter in a Line.
type Place struct{ element *list.Element }

// Len returns the number of waiters.
func (l *Line[T]) Len() int { return l.waiting.Len() }

// Join adds a waiter.
func (l *Line[T]) Join(waiter T) Place { return Place{l.waiting.PushBack(waiter)} }

// Leave removes a waiter, and reports whether it was still waiting.
func (l *Line[T]) Leave(p Place) bool {
	before := l.Len()
	if p.element != nil {
		l.waiting.Remove(p.element)
	}
	return l.Len() < before
}

// Oldest returns the waiter that has waited longest. The Line must not be empty.
func (l *Line[T]) Oldest() T { return l.waiting.Front().Value.(T) }

// Next removes and returns the waiter whose turn it is. The Line must not be empty. If isOldest is true, and the waiter's
// client gives up before it has its result, the caller must call NoteWaste.
func (l *Line[T]) Next() (waiter T, isOldest bool) {
	if l.newestFirst == 0 || l.Len() == 1 {
		l.newestFirst = 0
		l.oldestServed++
		return l.waiting.Remove(l.waiting.Front()).(T), true
	}
	l.newestFirst--
	return l.waiting.Remove(l.waiting.Back()).(T), false
}

// NoteWaste records that the oldest waiter's turn was in vain. slots is the number of turns that run at a time.
func (l *Line[T]) NoteWaste(slots int) {
	if l.oldestServed > 2*slots {
		l.picks = 0
	}
	if l.oldestServed > 0 {
		l.picks = min(max(2*l.picks, minPicks), maxPicks)
	}
	l.oldestServed = 0
	// The limit keeps a backend that fails many calls at once from starving the oldest waiters.
	l.newestFirst = min(l.newestFirst+l.picks, 2*slots*l.picks)
}
