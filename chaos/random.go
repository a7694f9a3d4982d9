package chaos

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Random describes experiments with random faults.
//
// Each seed uses only a random subset of the kinds of faults, of their targets and effects, and of the ways in which
// faults overlap. A run that could draw everything would rarely repeat a combination, and one kind would often undo the
// work of another: a kill erases the state that transfers have built up. See Groce et al., "Swarm Testing" (2012).
type Random struct {
	// Lasts is the time within which all faults end. Operations, such as transfers, add their own duration.
	Lasts time.Duration
	// Apart is the average length of a quiet period between groups of faults. 0 means no quiet periods.
	Apart time.Duration
	// Kinds lists the kinds that every seed uses (see RandomKinds). If it is empty, each seed chooses its own.
	Kinds []string
	// FixedMembers keeps a seed from choosing MembershipKind.
	FixedMembers bool
	// HasProgram leaves out the staleness bound of one edge, whose denials would count as errors of the user's program.
	HasProgram bool
}

const (
	// faultsPerGroup is the number of consecutive draws between two quiet periods.
	faultsPerGroup = 5
	// maxIdleDraws limits the consecutive draws that add no step.
	maxIdleDraws = 1000
	// A seed chooses between minKinds and maxKinds kinds.
	minKinds = 2
	maxKinds = 5
	// minFaultTime is the time that must remain for another step.
	minFaultTime = 2 * time.Second
	// operationTime is the time that the schedule reserves for an operation.
	operationTime = 500 * time.Millisecond
)

// Experiment returns the text of the experiment for a seed. The same seed gives the same text.
func (r Random) Experiment(seed uint64) []byte {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0)), subsets: map[string][]string{}}
	kinds := r.chooseKinds(d)
	s := r.drawSchedule(d, kinds)
	var names []string
	for _, kind := range kinds {
		names = append(names, kind.name)
	}
	if slices.Contains(names, transferKind) {
		// A node may be damaged in a way that shows only when it leads, so every node leads once at the end.
		s.steps = append(s.steps, faultStep{operation: "transfer nodes", delay: max(s.end-s.now, 0)})
	}
	description := fmt.Sprintf("Random faults of the kinds %s, which may overlap. No guarantee may be violated.",
		strings.Join(names, ", "))
	title := fmt.Sprintf("Faults of seed %d", seed)
	if r.HasProgram {
		return formatExperimentOn("{}", title, description, s.steps)
	}
	return formatExperiment(title, description, s.steps)
}

func (r Random) chooseKinds(d *dice) (chosen []faultKind) {
	if len(r.Kinds) > 0 {
		return slices.DeleteFunc(slices.Clone(faultKinds), func(k faultKind) bool { return !slices.Contains(r.Kinds, k.name) })
	}
	var urn []faultKind
	for _, kind := range faultKinds {
		urn = append(urn, slices.Repeat([]faultKind{kind}, kind.weight)...)
	}
	for range minKinds + d.IntN(maxKinds-minKinds+1) {
		kind := urn[d.IntN(len(urn))]
		// Draw from the same urn in any case, so that FixedMembers leaves the other seeds as they are.
		if kind.name != MembershipKind || !r.FixedMembers {
			chosen = append(chosen, kind)
		}
		urn = slices.DeleteFunc(urn, func(other faultKind) bool { return other.name == kind.name })
	}
	return chosen
}

// schedule is a list of steps under construction.
type schedule struct {
	steps []faultStep
	// now is the time at which the last step in the foreground returns, and end is the time at which the last
	// fault ends.
	now, end time.Duration
	// paused is the sum of the delays in the foreground. It is the time that has passed if operations take no time.
	paused time.Duration
	// downUntil contains the value of paused at which each fault of a process has ended, by the fault's text.
	downUntil map[string]time.Duration
}

func (r Random) drawSchedule(d *dice, kinds []faultKind) *schedule {
	s := &schedule{downUntil: map[string]time.Duration{}}
	// idleDraws counts the latest draws that have added no step.
	idleDraws := 0
	for draws := 0; s.now < r.Lasts; draws++ {
		steps := kinds[d.IntN(len(kinds))].draw(d)
		limit := r.Lasts
		switch {
		case draws == 0:
		case r.Apart > 0 && draws%faultsPerGroup == 0:
			// The experiment may run longer than Lasts after a quiet period.
			steps[0].delay = s.drawDelay(d) + d.between(r.Apart/2, 3*r.Apart/2)
			limit = math.MaxInt64
		default:
			steps[0].delay = s.drawDelay(d)
		}
		if idleDraws >= maxIdleDraws {
			// Every process that this seed can draw is down at every time that it can draw, so wait until all are up.
			steps[0].delay = slices.Max(slices.Collect(maps.Values(s.downUntil))) - s.paused + time.Second
		}
		idleDraws++
		known := len(s.steps)
		for _, step := range steps {
			remaining := limit - s.now - step.delay
			if remaining < min(minFaultTime, r.Lasts) {
				return s
			}
			step.duration = min(step.duration, remaining)
			s.add(step)
		}
		if len(s.steps) > known {
			idleDraws = 0
		}
	}
	return s
}

// drawDelay returns the delay before the next step, which decides how the step overlaps the faults in force.
func (s *schedule) drawDelay(d *dice) time.Duration {
	remaining := max(s.end-s.now, 0)
	switch d.choose("together", "during", "late", "after") {
	case "together":
		return d.between(0, time.Second)
	case "during":
		return d.between(0, remaining+time.Second)
	case "late":
		return d.between(remaining/3, 2*remaining/3+time.Second)
	}
	return d.between(remaining, remaining+time.Second)
}

func (s *schedule) add(step faultStep) {
	begins := s.now + step.delay
	if strings.HasPrefix(step.fault, "process ") {
		if until, known := s.downUntil[step.fault]; known && s.paused+step.delay <= until {
			// A process that is already down cannot be killed again.
			return
		}
		s.downUntil[step.fault] = s.paused + step.delay + step.duration
	}
	s.steps = append(s.steps, step)
	s.end = max(s.end, begins+step.duration)
	if step.background {
		return
	}
	s.now = begins
	s.paused += step.delay
	if step.operation != "" {
		s.now += operationTime
	}
}

// dice makes the random choices of one seed.
type dice struct {
	*rand.Rand
	// subsets contains the alternatives that the seed uses, for each list that choose has been given.
	subsets map[string][]string
}

// choose returns one of the alternatives. All calls with the same list choose from the same random subset of it.
func (d *dice) choose(alternatives ...string) string {
	key := strings.Join(alternatives, "|")
	subset := d.subsets[key]
	if subset == nil {
		subset = slices.Clone(alternatives)
		d.Shuffle(len(subset), func(i, k int) { subset[i], subset[k] = subset[k], subset[i] })
		size := min(2, len(subset)) + d.IntN(len(subset)/2+1)
		subset = subset[:min(size, len(subset))]
		d.subsets[key] = subset
	}
	return subset[d.IntN(len(subset))]
}

// between returns a whole number of milliseconds from low to high.
func (d *dice) between(low, high time.Duration) time.Duration {
	return (low + time.Duration(d.Int64N(int64(high-low)+1))).Truncate(time.Millisecond)
}
