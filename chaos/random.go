package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// cheap are the faults that random runs draw from. Each passes within seconds, and is
// bearable for a healthy cluster: no guarantee may break.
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

// step is a fault of a schedule.
type step struct {
	fault string
	after time.Duration // of the one before
	lasts time.Duration
}

// Random returns the text of an experiment with faults drawn by a seed, which are all over
// after the time. The same seed and time give the same text.
func Random(seed uint64, lasts time.Duration) []byte { return RandomApart(seed, lasts, 0) }

// group is how many faults follow each other in RandomApart.
const group = 5

// RandomApart is Random with quiet times between groups of faults, which last about as long
// as apart says.
func RandomApart(seed uint64, lasts, apart time.Duration) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	var steps []step
	down := map[string]time.Duration{} // until when faults of processes last
	for at := time.Duration(0); at < lasts; {
		s := step{fault: cheap[random.IntN(len(cheap))], lasts: time.Duration(2+random.IntN(7)) * time.Second, after: time.Duration(random.IntN(6000)) * time.Millisecond}
		if apart > 0 && len(steps) > 0 && len(steps)%group == 0 {
			s.after += apart/2 + time.Duration(random.Int64N(int64(apart))) // not cut short by the end
		} else if at+s.after+s.lasts > lasts {
			if len(steps) > 0 {
				break
			}
			s.after, s.lasts = 0, min(s.lasts, lasts)
		}
		if until, ok := down[s.fault]; ok && at+s.after <= until {
			continue // who is killed can't be killed again
		}
		if strings.HasPrefix(s.fault, "process ") {
			down[s.fault] = at + s.after + s.lasts
		}
		steps = append(steps, s)
		at += s.after
	}
	return write(fmt.Sprintf("Faults of seed %d", seed), "Faults drawn by a seed, which may overlap. No guarantee may break.", steps)
}

// Pairs returns experiments that together have all pairs of the cheap faults, each two at
// the same time. Each experiment has at most size pairs.
func Pairs(size int) [][]byte {
	var out [][]byte
	for some := range slices.Chunk(pairs(), size) {
		title := fmt.Sprintf("Pairs of faults, part %d", len(out)+1)
		out = append(out, write(title, "Each fault meets each other one.", slices.Concat(some...)))
	}
	return out
}

// RandomPairs returns the text of an experiment with pairs of faults that lasts about as long
// as the time. A seed draws their order. None comes again before each one was there.
func RandomPairs(seed uint64, lasts time.Duration) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	var steps []step
	for at := time.Duration(0); ; {
		all := pairs()
		random.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		for _, pair := range all {
			takes := pair[0].after + pair[1].after
			if len(steps) > 0 && at+takes+pairLasts > lasts {
				return write(fmt.Sprintf("Pairs of faults of seed %d", seed), "Two faults at the same time, again and again. No guarantee may break.", steps)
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
		// Names that change while the leader's clock is ahead come and go as much later. An
		// hour would keep them from all later pairs.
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
	// cutLasts lets an edge pass its staleness bound, and be asked then. The next pair begins
	// later.
	cutLasts = 2*staleness + pairLasts/6
)

// edgesCut is the only cheap fault that can break the promise to deny without news.
const edgesCut = "links edges nodes cut"

// write writes a schedule as an experiment.
func write(title, description string, steps []step) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "title: %q\ndescription: %q\nmethod:\n", title, description)
	end, now := time.Duration(0), time.Duration(0)
	for i, s := range steps {
		f, err := fault.Parse(s.fault)
		if err != nil {
			panic(err) // a fault of this file
		}
		now += s.after
		end = max(end, now+s.lasts)
		pauses := fmt.Sprintf("before: %g", s.after.Seconds())
		if i == len(steps)-1 { // the method ends with the last fault
			pauses += fmt.Sprintf(", after: %g", (end - now).Seconds())
		}
		fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n  provider: {type: postern, fault: %q, for: %v}\n", f.String(), pauses, f.String(), s.lasts)
	}
	return []byte(b.String())
}
