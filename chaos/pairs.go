package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// survivableFaults lists the common faults that are combined into pairs. Each ends within seconds, and a healthy cluster must
// survive it without violating a guarantee.
var survivableFaults = []string{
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

// FaultPairExperiments returns experiments that together cover all pairs of survivableFaults. The two faults of a pair run
// at the same time. Each experiment contains at most size pairs.
func FaultPairExperiments(size int) [][]byte {
	var out [][]byte
	for some := range slices.Chunk(faultPairs(), size) {
		title := fmt.Sprintf("Pairs of faults, part %d", len(out)+1)
		out = append(out, formatExperiment(title, "Every fault is combined with every other fault.", slices.Concat(some...)))
	}
	return out
}

// RandomFaultPairExperiment returns the text of an experiment that runs pairs of faults for about lasts. The seed
// determines their order, and no pair repeats until every pair has run.
func RandomFaultPairExperiment(seed uint64, lasts time.Duration) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	var steps []faultStep
	for at := time.Duration(0); ; {
		all := faultPairs()
		random.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		for _, pair := range all {
			takes := pair[0].delay + pair[1].delay
			if len(steps) > 0 && at+takes+pairDuration > lasts {
				return formatExperiment(fmt.Sprintf("Pairs of faults of seed %d", seed),
					"Two faults at the same time, repeatedly. No guarantee may be violated.", steps)
			}
			steps = append(steps, pair...)
			at += takes
		}
	}
}

// faultPairs returns the steps of each pair of survivableFaults.
func faultPairs() [][]faultStep {
	faults := slices.Clone(survivableFaults)
	for i := range faults {
		// Shorten the clock jump to 10 s. A DNS change made while the leader's clock is ahead is delayed by
		// the size of the jump, so after a jump of an hour no later pair of faults would see the change
		// arrive.
		faults[i] = strings.Replace(faults[i], "jump +1h", "jump +10s", 1)
	}
	var out [][]faultStep
	for i, a := range faults {
		for _, b := range faults[i+1:] {
			first := faultStep{fault: a, delay: pairGap, duration: pairDuration}
			second := faultStep{fault: b, delay: pairDuration / 4, duration: pairDuration}
			if b == edgesCut {
				first.fault, second.fault = b, a
			}
			if first.fault == edgesCut {
				first.duration = edgesCutDuration
			}
			out = append(out, []faultStep{first, second})
		}
	}
	return out
}

const (
	pairDuration = 3 * time.Second
	pairGap      = 4 * time.Second
	// edgesCutDuration is how long the fault edgesCut disconnects the edges from the nodes. An edge has time to
	// exceed its limit for serving without the control plane, and then to receive some requests. The fault
	// still ends before the next pair of faults begins.
	edgesCutDuration = 2*experiment.TestedBound + pairDuration/6
)

// edgesCut is the fault that disconnects the edges from the nodes. Among survivableFaults, it is the
// only one that tests the guarantee that a stale edge denies requests.
const edgesCut = "links edges nodes cut"
