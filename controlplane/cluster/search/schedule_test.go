package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// schedule is the input of one run.
type schedule struct {
	seed     uint64
	settings settings
	steps    []step
}

// settings describe a cluster and its load.
type settings struct {
	nodes          int
	networkLatency time.Duration
	diskLatency    time.Duration
	// clientPause is the mean pause between two requests of a client.
	clientPause time.Duration
	// snapshotBytes is the growth of the log that causes a raft snapshot.
	snapshotBytes int64
}

// trigger is an event that starts a step before its pause is over. Faults that strike during a change are rare at random
// times.
type trigger int

const (
	noTrigger trigger = iota
	diskWrite
	leaderChange
	triggers
)

// step is one fault or operation. It names roles instead of nodes, so that it keeps its meaning when other steps are
// removed from the schedule.
type step struct {
	// number is the step's position in the full schedule of its seed.
	number  int
	kind    *kind
	pause   time.Duration
	trigger trigger
	// first and second are the nodes that the step concerns.
	first, second role
	// length is the duration of a fault.
	length time.Duration
	// choices seeds the step's other decisions.
	choices uint64
}

// role is the leader if it is 0, and otherwise the follower with that number.
type role int

func (r role) String() string {
	if r == 0 {
		return "the leader"
	}
	return fmt.Sprintf("follower %d", int(r))
}

// generate returns the schedule of a seed. Each seed uses only a subset of the kinds of steps, and its own time scales. A
// rare combination is then likely in some seeds, whereas frequent other faults would always interrupt it (swarm testing).
func generate(seed uint64) schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	s := schedule{seed: seed, settings: settings{
		nodes:          pick(random, 1, 3, 3, 3, 3, 3, 5),
		networkLatency: between(random, 100*time.Microsecond, 30*time.Millisecond),
		diskLatency:    between(random, 100*time.Microsecond, 100*time.Millisecond),
		clientPause:    between(random, 100*time.Millisecond, time.Second),
		snapshotBytes:  pick[int64](random, 1<<10, 8<<10, 32<<20),
	}}
	var subset []*kind
	for _, i := range random.Perm(len(kinds))[:2+random.IntN(5)] {
		subset = append(subset, kinds[i])
	}
	longestPause := between(random, 500*time.Millisecond, 4*time.Second)
	longestFault := between(random, 2*time.Second, 40*time.Second)
	for number := range 10 + random.IntN(50) {
		s.steps = append(s.steps, step{
			number:  number + 1,
			kind:    pick(random, subset...),
			pause:   between(random, longestPause/30, longestPause),
			trigger: pick(random, noTrigger, noTrigger, diskWrite, leaderChange),
			first:   pick[role](random, 0, 0, 0, 1, 1, 2, 3),
			second:  pick[role](random, 0, 1, 1, 2, 3),
			length:  between(random, longestFault/20, longestFault),
			choices: random.Uint64(),
		})
	}
	return s
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// between returns a random duration whose logarithm is uniformly distributed.
func between(random *rand.Rand, low, high time.Duration) time.Duration {
	d := time.Duration(float64(low) * math.Pow(float64(high)/float64(low), random.Float64()))
	if d < 10*time.Millisecond {
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

// only returns the schedule with only the steps that have these numbers.
func (s schedule) only(numbers []int) schedule {
	s.steps = slices.DeleteFunc(slices.Clone(s.steps), func(st step) bool { return !slices.Contains(numbers, st.number) })
	return s
}

func (s schedule) numbers() (numbers []int) {
	for _, st := range s.steps {
		numbers = append(numbers, st.number)
	}
	return numbers
}

func (s schedule) String() string {
	lines := []string{fmt.Sprintf("%d nodes, network latency %v, disk latency %v, a raft snapshot every %d KB",
		s.settings.nodes, s.settings.networkLatency, s.settings.diskLatency, s.settings.snapshotBytes>>10)}
	for _, st := range s.steps {
		lines = append(lines, st.String())
	}
	return strings.Join(lines, "\n")
}

func (st step) String() string {
	when := [triggers]string{"", ", or at the next disk write", ", or at the next change of leader"}[st.trigger]
	what := strings.NewReplacer("FIRST", st.first.String(), "SECOND", st.second.String(), "LENGTH", st.length.String())
	return fmt.Sprintf("%4d. after %v%s: %s", st.number, st.pause, when, what.Replace(st.kind.text))
}
