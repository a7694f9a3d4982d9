package usertraffic

import (
	"slices"
	"time"
)

const (
	// MinSilence is the longest pause that never counts as a silence.
	MinSilence = 3 * time.Second
	// A silence is also longer than silenceFactor times the flow's median pause.
	silenceFactor = 3
)

// UnusualPauses returns the periods before the time end in which the flow paused for much longer than usual. A client that
// cannot resolve a name or connect looks like this to the edges.
func (f Flow) UnusualPauses(end time.Time) []Period {
	if len(f.Busy) == 0 {
		return nil
	}
	var pauses []Period
	var lengths []time.Duration
	idle := f.Busy[0].To
	for _, busy := range f.Busy {
		if busy.From.After(end) {
			break
		}
		if busy.From.After(idle) {
			pauses = append(pauses, Period{idle, busy.From})
			lengths = append(lengths, busy.From.Sub(idle))
		}
		if busy.To.After(idle) {
			idle = busy.To
		}
	}
	limit := MinSilence
	// A single pause cannot be its own standard.
	if len(lengths) > 1 {
		slices.Sort(lengths)
		limit = max(limit, silenceFactor*lengths[(len(lengths)-1)/2])
	}
	pauses = append(pauses, Period{idle, end})
	return slices.DeleteFunc(pauses, func(p Period) bool { return p.Duration() <= limit })
}
