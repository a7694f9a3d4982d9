package fairshare

import (
	"container/list"
	"time"
)

// A Line keeps a debt, which each wasted turn raises by debtPerWaste, and each turn of the oldest waiter lowers by one. The debt
// exceeds toleratedDebt only if more than a sixth of those turns are wasted. maxDebt limits how long it outlasts an overload.
const (
	debtPerWaste  = 6
	toleratedDebt = 3 * debtPerWaste
	maxDebt       = 16 * debtPerWaste
)

// Line decides which waiter gets the next turn. It is not safe for concurrent use, and its zero value is empty.
//
// The oldest waiter goes first. Under overload, however, the oldest waiter is the one whose client is about to give up, and
// serving only such waiters completes nothing. So while many turns are wasted, the newest waiter goes first if the oldest one has
// waited about as long as the last wasted call had.
//
// A waiter is passed over only until it has waited a tenth longer than that call. It has then shown that its client is more
// patient, and only older waiters precede it. That limit is one time, so the delays of several wasted calls cannot add up.
type Line[T any] struct {
	waiting list.List
	// wastedWait is how long the last wasted call had waited for its turn.
	wastedWait time.Duration
	debt       int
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

// Leave removes a waiter, and reports whether it was still waiting.
func (l *Line[T]) Leave(p Place) bool {
	before := l.Len()
	if p.element != nil {
		l.waiting.Remove(p.element)
	}
	return l.Len() < before
}

// LongestWait returns how long the oldest waiter has waited, or 0 if the Line is empty.
func (l *Line[T]) LongestWait() time.Duration {
	if l.Len() == 0 {
		return 0
	}
	return time.Since(l.waiting.Front().Value.(entry[T]).since)
}

// Next removes and returns the waiter whose turn it is. The Line must not be empty. waited is 0 unless that waiter was the oldest.
// If its client gives up before it has its result, the caller must pass waited to NoteWaste.
func (l *Line[T]) Next() (waiter T, waited time.Duration) {
	waited = l.LongestWait()
	mayGiveUp := l.debt > toleratedDebt && waited >= l.wastedWait/2 && waited < l.wastedWait+l.wastedWait/10
	if mayGiveUp && l.Len() > 1 {
		return l.waiting.Remove(l.waiting.Back()).(entry[T]).waiter, 0
	}
	l.debt = max(l.debt-1, 0)
	return l.waiting.Remove(l.waiting.Front()).(entry[T]).waiter, waited
}

// NoteWaste records that a turn was in vain. It ignores a call for which Next has returned no wait.
func (l *Line[T]) NoteWaste(waited time.Duration) {
	if waited > 0 {
		l.wastedWait = waited
		l.debt = min(l.debt+debtPerWaste, maxDebt)
	}
}
