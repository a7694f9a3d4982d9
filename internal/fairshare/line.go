package fairshare

import (
	"container/list"
	"time"
)

const (
	// failuresInOverload is how many calls in a row must fail before a Line changes its order.
	failuresInOverload = 16
	// successesAfterOverload is by how many the successes must then outnumber the failures to restore the order.
	successesAfterOverload = 100
)

// Line decides which waiter gets the next turn. It is not safe for concurrent use, and its zero value is empty.
//
// The oldest waiter goes first for as long as that order completes calls. Under overload, however, each turn goes to a client that
// is about to give up. So after many failures in a row, the newest waiter goes first, until most calls succeed again. A call fails
// if its client gives up at the front of the Line, or after it has got its turn there.
//
// Even under overload, a waiter is passed over only until it has waited a tenth longer than the last failed call. From that time
// on, only older waiters precede it. That limit is one time, so the delays of several failures cannot add up.
type Line[T any] struct {
	waiting list.List
	// failures counts the failed calls since the last success, and failedWait is how long the last of those calls had waited.
	failures   int
	failedWait time.Duration
	// neededSuccesses is positive during an overload.
	neededSuccesses int
	// excused is how many failures are ignored after an overload. Its last waiters may fail because they were passed over, which
	// must not begin the next overload.
	excused int
}

type entry[T any] struct {
	waiter T
	since  time.Time
}

// Place is the position of a waiter in a Line.
type Place struct{ element *list.Element }

// Len returns the number of waiters.
func (l *Line[T]) Len() int { return l.waiting.Len() }

// Join adds a waiter.
func (l *Line[T]) Join(waiter T) Place {
	return Place{l.waiting.PushBack(entry[T]{waiter, time.Now()})}
}

// Leave removes a waiter that gives up, and reports whether it was still waiting.
func (l *Line[T]) Leave(p Place) bool {
	before := l.Len()
	if p.element != nil {
		l.waiting.Remove(p.element)
	}
	if l.Len() == before {
		return false
	}
	if waited := time.Since(p.element.Value.(entry[T]).since); !l.outlasts(waited) {
		l.NoteFailure(waited)
	}
	return true
}

// LongestWait returns how long the oldest waiter has waited, or 0 if the Line is empty.
func (l *Line[T]) LongestWait() time.Duration {
	if l.Len() == 0 {
		return 0
	}
	return time.Since(l.waiting.Front().Value.(entry[T]).since)
}

// outlasts reports whether the oldest waiter has exceeded a wait by a tenth. The margin allows for clients with the same timeout
// whose requests took different times to arrive.
func (l *Line[T]) outlasts(wait time.Duration) bool {
	return l.LongestWait() >= wait+wait/10
}

// Next removes and returns the waiter whose turn it is. The Line must not be empty. waited is 0 if that waiter has passed others.
// When the call ends, the caller must call NoteSuccess, or pass waited to NoteFailure.
func (l *Line[T]) Next() (waiter T, waited time.Duration) {
	waited = l.LongestWait()
	isAboutToGiveUp := waited >= l.failedWait/2 && !l.outlasts(l.failedWait)
	if l.neededSuccesses > 0 && isAboutToGiveUp {
		return l.waiting.Remove(l.waiting.Back()).(entry[T]).waiter, 0
	}
	return l.waiting.Remove(l.waiting.Front()).(entry[T]).waiter, waited
}

// NoteSuccess records that a client has waited for its result.
func (l *Line[T]) NoteSuccess() {
	l.failures = 0
	if l.neededSuccesses > 0 {
		l.neededSuccesses--
		l.excused = min(l.Len(), successesAfterOverload)
	}
}

// NoteFailure records that a client has left before its result. It ignores a call without a wait, which no order could have saved.
func (l *Line[T]) NoteFailure(waited time.Duration) {
	if waited == 0 {
		return
	}
	l.failedWait = waited
	switch {
	case l.neededSuccesses > 0:
		l.neededSuccesses = min(l.neededSuccesses+1, successesAfterOverload)
	case l.excused > 0:
		l.excused--
	default:
		l.failures++
		if l.failures == failuresInOverload {
			l.neededSuccesses = successesAfterOverload
		}
	}
}
