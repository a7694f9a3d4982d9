package measure

import (
	"slices"
	"strconv"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/display/wording"
)

// episode is a part of a run about which the answer makes one statement. It begins with a fault, and includes every later fault
// that began before the clients had settled, because the history cannot tell their effects apart. No request belongs to two
// episodes.
type episode struct {
	Effect
	// causes lists the episode's faults, after the earlier faults that were still in force.
	causes []string
}

// maxNamedCauses limits the faults that the answer quotes for one episode.
const maxNamedCauses = 3

func (e episode) describeCauses() string {
	var quoted []string
	for _, cause := range e.causes[:min(len(e.causes), maxNamedCauses)] {
		quoted = append(quoted, strconv.Quote(cause))
	}
	if more := len(e.causes) - len(quoted); more > 0 {
		quoted = append(quoted, wording.Counted(more, "more fault"))
	}
	return wording.List(quoted)
}

// episodesOf divides a run into episodes, as far as the first maxEffects faults reach.
func (s *Set) episodesOf(faults []Fault, samples map[string][]calls.Sample) (episodes []episode) {
	for first := 0; first < min(len(faults), maxEffects); {
		merged := faults[first]
		next := first + 1
		for ; next < len(faults) && (next > maxEffects || !hasSettled(merged, faults[next].During().From, samples)); next++ {
			merged = merged.joinedWith(faults[next])
		}
		horizon := int64(Ongoing)
		if next < len(faults) {
			horizon = faults[next].During().From
		}
		hadEnded := func(f Fault) bool { return f.During().To <= merged.During().From }
		causes := append(slices.DeleteFunc(slices.Clone(faults[:first]), hadEnded), faults[first:next]...)
		episodes = append(episodes, s.measureEpisode(merged, causes, horizon, samples))
		first = next
	}
	return episodes
}

// measureEpisode compares the time of a fault with the time before all causes, as if the run had ended at the horizon.
func (s *Set) measureEpisode(f Fault, causes []Fault, horizon int64, samples map[string][]calls.Sample) episode {
	f = f.endingAt(min(f.During().To, horizon))
	f.AloneUntil = 0
	f.horizon = horizon
	if before, found := causes[0].Periods[experiment.PeriodBefore]; found {
		f.Periods[experiment.PeriodBefore] = before
	}
	e := episode{Effect: s.effectOf(f, endedBefore(horizon, samples), horizon)}
	for _, cause := range causes {
		e.causes = append(e.causes, cause.Step.Fault)
		if cause.During().To-f.During().To > minPeriod {
			// A late recovery may be due to the fault that has lasted longer.
			e.To = nil
		}
	}
	return e
}

// hasSettled reports whether all clients had overcome a fault by a time, or were only steadily slower.
func hasSettled(f Fault, at int64, samples map[string][]calls.Sample) bool {
	for _, all := range samples {
		if _, isNormal := recoveryBefore(f, at, all); len(all) > 0 && !isNormal && !isBackgroundAt(f, at, all) {
			return false
		}
	}
	return at-f.During().From >= minPeriod
}

// joinedWith returns one fault that covers the time of f and of a later fault.
func (f Fault) joinedWith(later Fault) Fault {
	f.Slows = f.Slows && later.Slows
	f.starts = slices.Concat(f.starts, later.starts)
	return f.endingAt(max(f.During().To, later.During().To))
}

// endingAt returns a copy of the fault whose period "during" ends at the given time. The copy counts all requests in that
// period, including the requests that overlap a neighboring fault.
func (f Fault) endingAt(end int64) Fault {
	changed := f.withDuring(calls.Window{From: f.During().From, To: end, IsFaulty: true})
	if end != f.During().To {
		delete(changed.Periods, experiment.PeriodAfter)
	}
	return changed
}

func endedBefore(horizon int64, samples map[string][]calls.Sample) map[string][]calls.Sample {
	earlier := map[string][]calls.Sample{}
	for group, all := range samples {
		earlier[group] = slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool { return s.Ended >= horizon })
	}
	return earlier
}
