package chaos

import (
	"slices"
	"strings"
	"time"
)

// faultKind is a family of faults or operations from which a random run composes its steps. A healthy cluster must
// survive any combination of them without violating a guarantee.
type faultKind struct {
	name string
	// weight is the kind's relative chance of being chosen for a seed. Partitions and transfers weigh more, because
	// they have the most variants and drive Raft into its rare states.
	weight int
	// draw returns one or more steps. The caller sets the delay of the first step.
	draw func(d *dice) []faultStep
}

// These kinds need special treatment.
const (
	transferKind = "transfer"
	// MembershipKind adds and removes nodes, which a simulation cannot do.
	MembershipKind = "membership"
)

// These lists contain the alternatives for one part of a fault's text.
var (
	nodeTargets    = []string{"leader", "follower", "followers", "nodes"}
	processTargets = []string{"leader", "follower", "majority", "edge1", "edge2", "dns1"}
	directions     = []string{"links", "link"}
	linkEnds       = []string{
		"leader follower", "follower leader", "leader followers", "followers leader", "follower nodes", "nodes nodes",
		"edges nodes", "edge1 nodes", "dns1 nodes",
	}
)

var faultKinds = []faultKind{
	{"partition", 5, composed(directions, linkEnds, []string{"cut", "blackhole", "firewall"})},
	{transferKind, 5, drawTransfers},
	{MembershipKind, 1, drawReplacement},
	{"kill", 2, composed([]string{"process"}, processTargets, []string{"kill"})},
	{"pause", 2, composed([]string{"process"}, processTargets, []string{"pause"})},
	{"reset", 2, composed(directions, linkEnds, []string{"reset 1%", "reset 5%", "reset 30%"})},
	{"network", 1, composed(directions, linkEnds, []string{"delay 30ms 20ms", "delay 300ms", "loss 5%", "loss 20%"})},
	{"disk", 2, composed([]string{"disk"}, nodeTargets, []string{"slow 100ms", "slow 400ms", "hang", "full"})},
	{"power", 1, composed([]string{"disk"}, nodeTargets, []string{"lost 5%", "torn 5%"})},
	{"clock", 1, composed([]string{"clock"}, []string{"leader", "follower"}, []string{"jump +1h", "rate 1.5"})},
	{"snapshots", 1, composed([]string{"snapshots"}, []string{"edge1", "edge2"}, []string{"corrupt", "unsigned", "old"})},
	{"certificate", 1, composed([]string{"certificate"}, []string{"edge1", "follower"}, []string{"expired", "wrong-name"})},
}

// RandomKinds returns the names of the kinds from which random runs compose their faults.
func RandomKinds() []string {
	var names []string
	for _, kind := range faultKinds {
		names = append(names, kind.name)
	}
	return names
}

// composed returns a function that draws a fault, with one alternative from each part.
func composed(parts ...[]string) func(*dice) []faultStep {
	return func(d *dice) []faultStep {
		var words []string
		for _, alternatives := range parts {
			words = append(words, d.choose(alternatives...))
		}
		return []faultStep{{fault: strings.Join(words, " "), duration: d.between(2*time.Second, 10*time.Second)}}
	}
}

// drawTransfers returns a transfer of the leadership, which may be repeated at once, as an operator would after a
// failure. A fault may first keep the successor from catching up, and another fault may interrupt the transfer.
func drawTransfers(d *dice) []faultStep {
	const none = ""
	attempt := faultStep{operation: "try-transfer " + d.choose("follower", "followers", "leader")}
	steps := slices.Repeat([]faultStep{attempt}, 1+d.IntN(3))
	obstacle := d.choose(none, "links leader follower cut", "links follower nodes cut", "link leader follower blackhole",
		"disk follower hang")
	if obstacle != none {
		steps[0].delay = d.between(0, 5*time.Second)
		duration := steps[0].delay + d.between(2*time.Second, 6*time.Second)
		steps = slices.Insert(steps, 0, faultStep{fault: obstacle, duration: duration})
	}
	interruption := d.choose(none, "links leader followers cut", "links leader followers blackhole", "process leader pause")
	if interruption != none {
		steps[len(steps)-1].background = d.IntN(2) == 0
		delay := d.between(0, time.Second)
		steps = append(steps, faultStep{fault: interruption, delay: delay, duration: d.between(2*time.Second, 4*time.Second)})
	}
	return steps
}

// drawReplacement returns an addition and a removal of a node, so that the cluster keeps its size. The removal runs
// in the background, where later faults can interrupt it.
func drawReplacement(d *dice) []faultStep {
	removal := faultStep{operation: "remove " + d.choose("follower", "leader"), background: true}
	removal.delay = d.between(time.Second, 4*time.Second)
	return []faultStep{{operation: "add node"}, removal}
}
