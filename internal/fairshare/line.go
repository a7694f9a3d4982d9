package fairshare

import (
	"container/list"
	"time"
)

const (
	// failuresInOverload is the number of consecutive failures after which a Line switches from FIFO to LIFO.
	failuresInOverload = 16
	// successesAfterOverload is the lead of successes over failures at which a Line returns to FIFO.
	successesAfterOverload = 100
)

// Line is a FIFO queue that switches to LIFO under overload. It is not safe for concurrent use, and its zero value is empty.
//
// A long FIFO queue serves each client just before that client times out, so the work is wasted. For example, if clients time
// out after 3 seconds and the queue is 3 seconds long, no call succeeds. After failuresInOverload consecutive failures, a Line
// therefore serves the newest waiter first, until most calls succeed again. A call fails if its client disconnects at the front
// of the queue, or after it was served from there.
//
// LIFO does not starve a client with a longer timeout. Once a waiter has waited 10% longer than the last failed call, no newer
// waiter passes it.
type Line[T any] struct {
	waiting list.List
	// failures counts the failed calls since the last success, and failedWait is how long the last of those calls had waited.
	failures   int
	failedWait time.Duration
	// neededSuccesses is how many more successes will end the overload. It is 0 in FIFO order.
	neededSuccesses int
	// ignoredFailures is how many failures are still ignored after an overload. The waiters that LIFO has passed over may fail
	// afterwards, and must not start another overload.
	ignoredFailures int
}

type entry[T any] struct {
	waiter T
	since  time.Time
}

// Position is the position of a waiter in a Line.
type Position struct{ element *list.Element }

// Len returns the number of waiters.
func (l *Line[T]) Len() int { return l.waiting.Len() }

// Join adds a waiter.
func (l *Line[T]) Join(waiter T) Position {
	return Position{l.waiting.PushBack(entry[T]{waiter, time.Now()})}
}

// Leave removes a waiter whose client has disconnected, and reports whether that waiter was still in the queue.
func (l *Line[T]) Leave(p Position) bool {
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

// outlasts reports whether the oldest waiter has waited 10% longer than wait. The margin allows for clients with the same
// timeout whose requests took different times to arrive.
func (l *Line[T]) outlasts(wait time.Duration) bool {
	return l.LongestWait() >= wait+wait/10
}

// Next removes and returns the waiter to serve next. The Line must not be empty. waited is that waiter's time in the queue, or
// 0 if it has passed older waiters. When the call ends, the caller must call NoteSuccess, or pass waited to NoteFailure.
func (l *Line[T]) Next() (waiter T, waited time.Duration) {
	waited = l.LongestWait()
	isAboutToGiveUp := waited >= l.failedWait/2 && !l.outlasts(l.failedWait)
	if l.neededSuccesses > 0 && isAboutToGiveUp {
		return l.waiting.Remove(l.waiting.Back()).(entry[T]).waiter, 0
	}
	return l.waiting.Remove(l.waiting.Front()).(entry[T]).waiter, waited
}

// NoteSuccess records that a call has completed while its client was still connected.
func (l *Line[T]) NoteSuccess() {
	l.failures = 0
	if l.neededSuccesses > 0 {
		l.neededSuccesses--
		l.ignoredFailures = min(l.Len(), successesAfterOverload)
	}
}

// NoteFailure records that a client has disconnected before its result. It ignores a call that has not waited, because no order
// of the queue could have saved that call.
func (l *Line[T]) NoteFailure(waited time.Duration) {
	if waited == 0 {
		return
	}
	l.failedWait = waited
	switch {
	case l.neededSuccesses > 0:
		l.neededSuccesses = min(l.neededSuccesses+1, successesAfterOverload)
	case l.ignoredFailures > 0:
		l.ignoredFailures--
	default:
		l.failures++
		if l.failures == failuresInOverload {
			l.neededSuccesses = successesAfterOverload
		}
	}
}
