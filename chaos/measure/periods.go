package measure

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

// Step is a step of an experiment that has injected a fault, or has stopped a process.
type Step struct {
	Name string
	// Fault describes what the step did, such as "process n1 kill".
	Fault string
	// ReplacedBy is the text of a later fault that has replaced this fault, or "".
	ReplacedBy string
	// Start and End limit the time in which the step ran.
	Start, End time.Time
	// Cleared is when the fault ended, or zero if it lasts.
	Cleared time.Time
	// IsTimed is true if the fault ends by itself.
	IsTimed bool
	// Slows is true if the fault lets its target keep working.
	Slows bool
}

// Ongoing is the end of a window that has not ended.
const Ongoing = math.MaxInt64

// Fault holds the periods around the fault of one step.
type Fault struct {
	Step
	// Periods lacks experiment.PeriodAfter while the fault lasts, or if another fault has followed at once.
	Periods map[experiment.Period]calls.Window
	// AloneUntil is the start of the first fault that began while this fault lasted, or 0.
	AloneUntil int64
	// horizon is the start of the first fault after this fault's end.
	horizon int64
	// programEnd is the time until which the user's program was watched, or 0 while it runs.
	programEnd int64
	// starts holds the fault's Fault line, if the history has one. A joined fault has several.
	starts []history.Line
}

// During returns the window in which the fault may have been in force.
func (f Fault) During() calls.Window { return f.Periods[experiment.PeriodDuring] }

// minPeriod, in microseconds, is the least time between two changes of the faults that counts as a period. Steps without a pause
// between them thus share their periods.
const minPeriod = 500_000

// Faults returns the periods of the steps, in the order in which the faults began.
//
// The starts and ends of all faults divide the run into parts. The period before a fault is the last part that had no fault which
// has ended since, and the period after a fault is the first part that follows it. A fault in the background of another fault is
// therefore present in all three periods of that fault.
func (s *Set) Faults(steps []Step) []Fault {
	var faults []Fault
	changes := []int64{0, Ongoing}
	for _, step := range steps {
		during, starts := s.windowOf(step)
		faults = append(faults, Fault{
			Step:       step,
			Periods:    map[experiment.Period]calls.Window{experiment.PeriodDuring: during},
			programEnd: s.programEnd.Load(),
			starts:     starts,
		})
		changes = append(changes, during.From, during.To)
	}
	slices.SortStableFunc(faults, func(a, b Fault) int { return cmp.Compare(a.During().From, b.During().From) })
	slices.Sort(changes)
	var parts []calls.Window
	for i, to := range changes[1:] {
		if from := changes[i]; to-from >= minPeriod {
			parts = append(parts, calls.Window{From: from, To: to})
		}
	}
	for i := range faults {
		faults[i].findPeriods(parts, faults[:i], faults[i+1:])
	}
	return withHandovers(faults)
}

func (f *Fault) findPeriods(parts []calls.Window, earlier, later []Fault) {
	during := f.During()
	f.horizon = Ongoing
	for _, other := range later {
		// Clearing a fault takes a moment, in which the next step may already run.
		if from := other.During().From; from > during.To-minPeriod {
			f.horizon = from
			break
		}
		f.AloneUntil = cmp.Or(f.AloneUntil, other.During().From)
	}
	if i := sort.Search(len(parts), func(i int) bool { return parts[i].From >= during.To }); i < len(parts) && parts[i].To <= f.horizon {
		f.Periods[experiment.PeriodAfter] = parts[i]
	}
	past := sort.Search(len(parts), func(i int) bool { return parts[i].To > during.From })
	for _, part := range slices.Backward(parts[:past]) {
		hasEndedSince := func(other Fault) bool {
			w := other.During()
			return w.From < part.To && w.To > part.From && w.To < during.From+minPeriod
		}
		if !slices.ContainsFunc(earlier, hasEndedSince) {
			f.Periods[experiment.PeriodBefore] = part
			return
		}
	}
}

// windowOf returns the time in which a step's fault may have been in force, and its Fault line. The history has more exact
// times than the step, which may first have waited for a leader. Faults of the user's programs are not in the history.
func (s *Set) windowOf(step Step) (w calls.Window, starts []history.Line) {
	w = calls.Window{From: s.Offset(step.Start), To: Ongoing, IsFaulty: true}
	if !step.Cleared.IsZero() {
		w.To = s.Offset(step.Cleared)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	first := sort.Search(len(s.faultStarts), func(i int) bool { return s.faultStarts[i].Call >= w.From })
	own := s.faultStarts[first:]
	own = own[:sort.Search(len(own), func(i int) bool { return own[i].Call > s.Offset(step.End) })]
	if len(own) == 0 {
		return w, nil
	}
	// Several steps can run at the same instant, so the fault's text decides if it matches.
	start := own[max(slices.IndexFunc(own, func(l history.Line) bool { return l.Value == step.Fault }), 0)]
	w.From = start.Call
	for _, end := range s.faultEnds {
		if end.Key == start.Key && end.Call >= start.Call {
			w.To = max(w.To, end.Call)
			break
		}
	}
	return w, []history.Line{start}
}
