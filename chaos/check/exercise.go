package check

import (
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// parts are those of a cluster that a fault can disturb.
type parts uint8

const (
	nodes parts = 1 << iota
	edges
	servers // of DNS
	clients // of nodes, whose requests or answers may be lost
)

// exercises has for each guarantee the parts of which one must have been disturbed, or else
// nothing could have broken it. takes says it, with whatever else must have happened.
var exercises = [...]struct {
	disturbed parts
	takes     string
}{
	1:  {nodes, "a fault of a node, and after the end of all faults a read of what was written before"},
	2:  {nodes | clients, "a fault of a node or of its clients' connections, and reads or writes after it"},
	3:  {nodes | edges, "a fault of a node or an edge, and calls after it"},
	4:  {nodes | edges, "a fault of a node or an edge, and calls after it"},
	5:  {nodes | edges, "a fault of a node or an edge, a wait, and calls after both"},
	6:  {edges, "bad snapshots for an edge that is called"},
	7:  {nodes, "a fault that leaves the cluster without a leader, and calls or DNS queries meanwhile"},
	8:  {edges, "an edge with a staleness bound, cut off from all nodes for longer than that, and calls to it"},
	9:  {nodes | servers, "a fault of a node or of DNS, and DNS queries after it. After a wrong clock or a long delay of names, nobody knows when removed ones must be gone"},
	10: {nodes | edges, "a fault of a node or an edge, a new association after it, and calls by other names at the same time"},
	11: {nodes | edges | servers, "a fault that ends, and a wait for all edges and DNS servers after it. Where names take long to appear, nobody waits for DNS servers"},
	12: {nodes, "a fault of a node, and two nodes that are seen with the same version after it"},
	13: {edges, "a fault of an edge, and forged calls after it"},
	14: {nodes | clients, "a fault of a node or of its clients' connections, and a repeated create after it"},
}

// struck reports whether a fault has had an effect by the time of another line. Most have when they
// have lasted for a brief time. Some need an occasion, which shows in a call that fails.
func struck(began, now history.Line, brief time.Duration) bool {
	lasted := time.Duration(now.Call-began.Call) * time.Microsecond
	switch f, err := fault.Parse(began.Value); {
	case err != nil, f.Effect == fault.Kill: // what Parse doesn't know is a restart
		return true
	case f.Effect == fault.Loop:
		return lasted >= f.Time
	case f.Kind == fault.Certificate, f.Effect == fault.Memory, f.Kind == fault.Snapshots && disturbed(began) == 0,
		f.Kind == fault.DNS && strings.Contains(f.On.String(), "."): // of some names only
		return calls.Counts(now) && now.Outcome != history.OK && lasted > 0 && began.Concerns(now.Target)
	}
	return lasted >= brief
}

// Quick is how soon names must come and go for their servers to be waited for.
const Quick = 10 * time.Second

// DelaysNames reports whether names that change during a fault may appear or disappear long after
// its end, or never. That is by design: a change keeps the schedule with which it was committed.
// lasts is 0 if nobody knows it.
func DelaysNames(f fault.Fault, lasts time.Duration) bool {
	switch {
	case f.Effect == fault.Jump:
		return f.Time > 0
	case f.Kind == fault.Clock:
		return f.Factor > 1 && (lasts == 0 || (f.Factor-1)*lasts.Seconds() > Quick.Seconds())
	case f.Recorded():
		return f.Effect == fault.Lost || f.Effect == fault.Reorder || f.Time > Quick
	}
	return false
}

// disturbed returns what a fault can disturb. Servers behind edges are no part of the cluster.
func disturbed(l history.Line) (out parts) {
	f, err := fault.Parse(l.Value)
	switch {
	case err != nil: // an operation on a process
	case f.Kind == fault.Backend || f.Kind == fault.Endpoints:
		return 0
	case f.Kind == fault.DNS:
		return servers
	case f.Kind == fault.Link:
		for _, from := range f.On {
			for _, to := range f.To {
				switch a, b := partOf(from), partOf(to); {
				case a == nodes: // with whom all others talk
					out |= b
				case b == nodes:
					out |= a
				case a|b == clients|servers: // answers may be lost or come twice
					out |= servers
				}
			}
		}
		return out
	}
	for _, member := range l.Members {
		out |= partOf(member)
	}
	if f.Kind == fault.Snapshots { // which no node is sent
		out &^= nodes
	}
	return out
}

func partOf(member string) parts {
	switch {
	case member == history.Clients:
		return clients
	case strings.HasPrefix(member, "edge"):
		return edges
	case strings.HasPrefix(member, "dns"):
		return servers
	case strings.Contains(member, ":"): // an address elsewhere
		return 0
	}
	return nodes
}
