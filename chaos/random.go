package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// cheap lists the faults that random runs choose from. Each ends within seconds, and a healthy cluster must
// survive it without violating a guarantee.
var cheap = []string{
	"process leader kill",
	"process follower kill",
	"process leader pause",
	"process edge1 kill",
	"process dns1 kill",
	"links leader followers cut",
	"link leader followers cut",
	"link followers leader blackhole",
	"links nodes nodes delay 30ms 20ms",
	"links nodes nodes loss 5%",
	edgesCut,
	"links edge1 nodes blackhole",
	"disk leader slow 100ms",
	"disk leader hang",
	"disk follower full",
	"clock leader jump +1h",
	"clock follower rate 1.5",
	"snapshots edge1 corrupt",
	"snapshots edge2 old",
	"certificate edge1 expired",
}

// step is one fault in a generated experiment, with the delay before it starts.
type step struct {
	fault string
	// after is the delay since the previous step.
	after time.Duration
	lasts time.Duration
}

// Random returns the text of an experiment with random faults, all of which end within lasts. The same seed
// and duration give the same text.
func Random(seed uint64, lasts time.Duration) []byte { return RandomApart(seed, lasts, 0) }

// group is the number of consecutive faults between two quiet periods in RandomApart.
const group = 5

// RandomApart is like Random, but inserts a quiet period of about apart between groups of faults.
func RandomApart(seed uint64, lasts, apart time.Duration) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	var steps []step
	// down contains the time at which each process fault ends.
	down := map[string]time.Duration{}
	for at := time.Duration(0); at < lasts; {
		s := step{
			fault: cheap[random.IntN(len(cheap))],
			lasts: time.Duration(2+random.IntN(7)) * time.Second,
			after: time.Duration(random.IntN(6000)) * time.Millisecond,
		}
		if apart > 0 && len(steps) > 0 && len(steps)%group == 0 {
			// Add a quiet period between groups of faults. This case skips the check against the total
			// duration, so the experiment may run longer than lasts.
			s.after += apart/2 + time.Duration(random.Int64N(int64(apart)))
		} else if at+s.after+s.lasts > lasts {
			if len(steps) > 0 {
				break
			}
			s.after, s.lasts = 0, min(s.lasts, lasts)
		}
		if until, ok := down[s.fault]; ok && at+s.after <= until {
			// A process that is already down cannot be killed again.
			continue
		}
		if strings.HasPrefix(s.fault, "process ") {
			down[s.fault] = at + s.after + s.lasts
		}
		steps = append(steps, s)
		at += s.after
	}
	return write(fmt.Sprintf("Faults of seed %d", seed), "Random faults, which may overlap. No guarantee may be violated.", steps)
}

// Pairs returns experiments that together cover all pairs of the cheap faults. The two faults of a pair run
// at the same time. Each experiment contains at most size pairs.
func Pairs(size int) [][]byte {
	var out [][]byte
	for some := range slices.Chunk(pairs(), size) {
		title := fmt.Sprintf("Pairs of faults, part %d", len(out)+1)
		out = append(out, write(title, "Every fault is combined with every other fault.", slices.Concat(some...)))
	}
	return out
}

// RandomPairs returns the text of an experiment that runs pairs of faults for about lasts. The seed
// determines their order, and no pair repeats until every pair has run.
func RandomPairs(seed uint64, lasts time.Duration) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	var steps []step
	for at := time.Duration(0); ; {
		all := pairs()
		random.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		for _, pair := range all {
			takes := pair[0].after + pair[1].after
			if len(steps) > 0 && at+takes+pairLasts > lasts {
				return write(fmt.Sprintf("Pairs of faults of seed %d", seed),
					"Two faults at the same time, repeatedly. No guarantee may be violated.", steps)
			}
			steps = append(steps, pair...)
			at += takes
		}
	}
}

// pairs returns the steps of each pair of cheap faults.
func pairs() [][]step {
	faults := slices.Clone(cheap)
	for i := range faults {
		// Shorten the clock jump to 10 s. A DNS change made while the leader's clock is ahead is delayed by
		// the size of the jump, so after a jump of an hour no later pair of faults would see the change
		// arrive.
		faults[i] = strings.Replace(faults[i], "jump +1h", "jump +10s", 1)
	}
	var out [][]step
	for i, a := range faults {
		for _, b := range faults[i+1:] {
			first, second := step{fault: a, after: pairGap, lasts: pairLasts}, step{fault: b, after: pairLasts / 4, lasts: pairLasts}
			if b == edgesCut {
				first.fault, second.fault = b, a
			}
			if first.fault == edgesCut {
				first.lasts = cutLasts
			}
			out = append(out, []step{first, second})
		}
	}
	return out
}

const (
	pairLasts = 3 * time.Second
	pairGap   = 4 * time.Second
	// cutLasts is how long the fault edgesCut disconnects the edges from the nodes. An edge has time to
	// exceed its limit for serving without the control plane, and then to receive some requests. The fault
	// still ends before the next pair of faults begins.
	cutLasts = 2*stalenessBound + pairLasts/6
)

// edgesCut is the fault that disconnects the edges from the nodes. Among the faults in cheap, it is the
// only one that tests the guarantee that a stale edge denies requests.
const edgesCut = "links edges nodes cut"

// write returns the text of an experiment file that runs the given steps.
func write(title, description string, steps []step) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "title: %q\ndescription: %q\nmethod:\n", title, description)
	end, now := time.Duration(0), time.Duration(0)
	for i, s := range steps {
		f, err := fault.Parse(s.fault)
		if err != nil {
			// All faults are constants in this file, so this is a programming error.
			panic(err)
		}
		now += s.after
		end = max(end, now+s.lasts)
		pauses := fmt.Sprintf("before: %g", s.after.Seconds())
		// Pause after the last step, so that the experiment keeps running until all faults have ended.
		if i == len(steps)-1 {
			pauses += fmt.Sprintf(", after: %g", (end - now).Seconds())
		}
		fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n  provider: {type: postern, fault: %q, for: %v}\n", f.String(), pauses, f.String(), s.lasts)
	}
	return []byte(b.String())
}
