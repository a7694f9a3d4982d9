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
func (f Flow) UnusualPauses(end time.Time) []Period { return f.unusualPauses(end, MinSilence) }

// PausesDuring returns the unusual pauses before the time end that overlap a gap. A pause that is shorter than
// MinSilence counts too if it fills most of the gap.
func (f Flow) PausesDuring(gap Period, end time.Time) []Period {
	const shortest = time.Second
	return slices.DeleteFunc(f.unusualPauses(end, shortest), func(p Period) bool {
		shared := min(p.To.Sub(gap.From), gap.To.Sub(p.From), p.Duration(), gap.Duration())
		return shared <= 0 || p.Duration() <= MinSilence && shared < gap.Duration()*3/4
	})
}

func (f Flow) unusualPauses(end time.Time, limit time.Duration) []Period {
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
	// A single pause cannot be its own standard.
	if len(lengths) > 1 {
		slices.Sort(lengths)
		limit = max(limit, silenceFactor*lengths[(len(lengths)-1)/2])
	}
	pauses = append(pauses, Period{idle, end})
	return slices.DeleteFunc(pauses, func(p Period) bool { return p.Duration() <= limit })
}
