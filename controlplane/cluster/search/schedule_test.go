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
	// stallRate is the share of disk writes that stall.
	stallRate float64
	// preemptionRate is the probability that a goroutine is paused at cluster.Config.Preempt.
	preemptionRate float64
	// clientPause is the mean pause between two requests of a client.
	clientPause time.Duration
	// snapshotBytes is the growth of the log that causes a raft snapshot.
	snapshotBytes int64
	// minPollInterval is cluster.Config.MinPollInterval.
	minPollInterval time.Duration
}

func (s settings) String() string {
	return fmt.Sprintf("nodes: %d, network latency: %v, disk latency: %v, preemptions: %.0f %%, stalled writes: %.0f %%, "+
		"raft snapshots: every %d KB, least poll interval: %v",
		s.nodes, s.networkLatency, s.diskLatency, 100*s.preemptionRate, 100*s.stallRate, s.snapshotBytes>>10, s.minPollInterval)
}

// trigger is an event that starts a step before its pause is over. Faults that strike during a change are rare at random
// times.
type trigger int

const (
	noTrigger trigger = iota
	writeBegins
	writeIsDurable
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

// role selects a node. A positive role is the follower with that number.
type role int

const (
	// sameNode is the first node of the previous step, so that faults compound.
	sameNode   role = -1
	leaderNode role = 0
)

func (r role) String() string {
	switch r {
	case sameNode:
		return "the same node"
	case leaderNode:
		return "the leader"
	}
	return fmt.Sprintf("follower %d", int(r))
}

// generate returns the schedule of a seed. Each seed uses only a subset of the kinds of steps, and its own time scales. A
// rare combination is then likely in some seeds, whereas frequent other faults would always interrupt it (swarm testing).
//
// The seeds in failedSeeds must keep their steps, so a new kind or a new random draw must not apply to them.
func generate(seed uint64) schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	s := schedule{seed: seed, settings: settings{
		nodes:          pick(random, 1, 3, 3, 3, 3, 3, 5),
		networkLatency: between(random, 100*time.Microsecond, 30*time.Millisecond),
		diskLatency:    between(random, 100*time.Microsecond, 100*time.Millisecond),
		preemptionRate: pick(random, 0, 0.1, 0.5, 0.5),
		stallRate:      pick(random, 0, 0, 0.03, 0.3),
		clientPause:    between(random, 100*time.Millisecond, time.Second),
		snapshotBytes:  pick[int64](random, 1<<10, 8<<10, 32<<20),
	}}
	// Polling at the product's rate is expensive and mostly repeats one question, so only every sixth seed does it.
	// Seed 91 has failed at that rate.
	if seed%6 != 0 && seed != 91 {
		s.settings.minPollInterval = 130 * time.Millisecond
	}
	var subset []*kind
	for len(subset) < 2 {
		subset = slices.Concat(sample(random, operations), sample(random, networkFaults), sample(random, machineFaults))
	}
	// Each kind prefers one role, so that its steps often strike the same node.
	preferred := map[*kind]role{}
	for _, k := range subset {
		preferred[k] = pickRole(random)
	}
	longestPause := between(random, 500*time.Millisecond, 4*time.Second)
	longestFault := between(random, 2*time.Second, 30*time.Second)
	for number := range 10 + random.IntN(50) {
		k := pick(random, subset...)
		s.steps = append(s.steps, step{
			number:  number + 1,
			kind:    k,
			pause:   between(random, longestPause/10, longestPause),
			trigger: pick(random, noTrigger, noTrigger, writeBegins, writeIsDurable, writeIsDurable, leaderChange),
			first:   pick(random, preferred[k], pickRole(random)),
			second:  pick(random, leaderNode, 1, 1, 2, 3),
			length:  between(random, longestFault/20, longestFault),
			choices: random.Uint64(),
		})
		if k == removal && seed%4 < 2 && number%2 == 0 {
			s.steps[number].kind = replacement
		}
		if (seed%5 == 0 || seed%5 == 4) && number%8 == 2 {
			s.steps[number].kind = interruptedJoin
		}
		if seed%5 == 4 && number%8 == 5 {
			s.steps[number].kind = suffrageChange
		}
	}
	return s
}

// sample returns up to three of the kinds.
func sample(random *rand.Rand, kinds []*kind) (subset []*kind) {
	for _, i := range random.Perm(len(kinds))[:pick(random, 0, 1, 1, 2, 2, 3)] {
		subset = append(subset, kinds[i])
	}
	return subset
}

func pickRole(random *rand.Rand) role {
	return pick(random, leaderNode, leaderNode, leaderNode, sameNode, sameNode, 1, 1, 2, 3)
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
	lines := []string{s.settings.String()}
	for _, st := range s.steps {
		lines = append(lines, st.String())
	}
	return strings.Join(lines, "\n")
}

func (st step) String() string {
	when := [triggers]string{
		writeBegins:    ", or when a disk write begins",
		writeIsDurable: ", or when a disk write is durable",
		leaderChange:   ", or when the leader changes",
	}[st.trigger]
	what := strings.NewReplacer("FIRST", st.first.String(), "SECOND", st.second.String(), "LENGTH", st.length.String())
	return fmt.Sprintf("%4d. after %v%s: %s", st.number, st.pause, when, what.Replace(st.kind.text))
}
