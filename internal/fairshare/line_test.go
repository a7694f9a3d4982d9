package fairshare

import (
	"testing"
	"testing/synctest"
	"time"
)

// usualPatience is the time after which the lost waiters of these tests give up.
const usualPatience = 10 * time.Second

// lineEvent is something that happens to a Line, and leaves it empty.
type lineEvent func(*Line[string])

// losses lets n waiters give up behind a waiter that has come earlier by lead.
func losses(n int, lead time.Duration) lineEvent {
	return func(l *Line[string]) {
		l.Join("first")
		time.Sleep(lead)
		var places []Position
		for range n {
			places = append(places, l.Join("lost"))
		}
		time.Sleep(usualPatience)
		for _, p := range places {
			l.Leave(p)
		}
		l.Next()
	}
}

func successes(n int) lineEvent {
	return func(l *Line[string]) {
		for range n {
			l.NoteSuccess()
		}
	}
}

// recovery ends an overload while n waiters remain.
func recovery(n int) lineEvent {
	return func(l *Line[string]) {
		for range n {
			l.Join("remaining")
		}
		successes(100)(l)
		for range n {
			l.Next()
		}
	}
}

func leaveDuringTurn(l *Line[string]) {
	p := l.Join("late")
	time.Sleep(usualPatience)
	if _, waited := l.Next(); !l.Leave(p) {
		l.NoteFailure(waited)
	}
}

func leaveWithoutWait(l *Line[string]) {
	if !l.Leave(Position{}) {
		l.NoteFailure(0)
	}
}

func TestWhoIsPassedOver(t *testing.T) {
	type history = []lineEvent
	overload := losses(1000, 0)
	for name, c := range map[string]struct {
		before history
		waited time.Duration
		want   string
	}{
		"too few failures":           {history{losses(14, 0), leaveDuringTurn}, usualPatience, "old"},
		"enough failures":            {history{losses(15, 0), leaveDuringTurn}, usualPatience, "new"},
		"a call without a wait":      {history{leaveWithoutWait, losses(15, 0)}, usualPatience, "old"},
		"departures near the front":  {history{losses(16, time.Second-1)}, usualPatience, "new"},
		"departures further back":    {history{losses(16, time.Second)}, usualPatience, "old"},
		"a success between failures": {history{losses(15, 0), successes(1), losses(15, 0)}, usualPatience, "old"},
		"too few successes":          {history{overload, successes(99), losses(20, 0), successes(20)}, usualPatience, "new"},
		"enough successes":           {history{overload, successes(99), losses(20, 0), successes(21)}, usualPatience, "old"},
		"ignoredFailures failures":   {history{overload, recovery(30), losses(45, 0)}, usualPatience, "old"},
		"the next overload":          {history{overload, recovery(5000), losses(116, 0)}, usualPatience, "new"},
		"half of the time left":      {history{overload}, usualPatience/2 - 1, "old"},
		"just below the bound":       {history{overload}, 11*time.Second - 1, "new"},
		"the bound":                  {history{overload}, 11 * time.Second, "old"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Line[string]
			for _, event := range c.before {
				event(&l)
			}
			l.Join("old")
			time.Sleep(c.waited)
			l.Join("new")
			if got, _ := l.Next(); got != c.want {
				t.Errorf("%s: the %s waiter goes first", name, got)
			}
		})
	}
}
