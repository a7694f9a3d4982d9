package check

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// ongoing is the end of a period that has not ended.
const ongoing = math.MaxInt64

// period is the time in which a Fault or Voters line applies.
type period struct {
	line history.Line
	to   int64
	// fault is the parsed Value of a Fault line. Its Kind is empty for an operation, such as a restart.
	fault fault.Fault
}

func (p period) overlaps(from, to int64) bool { return p.line.Call <= to && p.to > from }

func (p period) isTransfer() bool {
	return strings.HasPrefix(p.line.Value, history.RaftOperation+"transfer ")
}

// raftHealth records the voters of a cluster and their faults over time.
type raftHealth struct {
	voters []period
	faults []period
	// timeout is the election timeout. The table of faults calls a delay mild if it suits a timeout of a second.
	timeout time.Duration
}

func (h *raftHealth) add(l history.Line) {
	switch l.Kind {
	case history.Voters:
		if n := len(h.voters); n > 0 {
			h.voters[n-1].to = l.Call
		}
		h.voters = append(h.voters, period{line: l, to: ongoing})
	case history.Fault:
		// An operation is not a fault that Parse knows, and gets the zero Fault.
		f, _ := fault.Parse(l.Value)
		h.faults = append(h.faults, period{line: l, to: ongoing, fault: f})
	case history.Healed:
		for i, p := range h.faults {
			if p.line.Key == l.Key && p.to == ongoing && !p.fault.Has(fault.Persists) {
				h.faults[i].to = l.Call
			}
		}
		expired := func(p period) bool { return p.to < l.Call-2*faultRetention.Microseconds() }
		h.faults = slices.DeleteFunc(h.faults, expired)
	}
}

// majorityThroughout returns a majority of the voters that were healthy and could all communicate during the
// whole period. It returns nil if there is no such majority, or if a severe fault has slowed a node without stopping
// it. Raft does not replace a leader that is merely slow.
func (h *raftHealth) majorityThroughout(from, to int64) []string {
	healthy, possible := h.votersThroughout(from, to)
	var cuts []fault.Fault
	for _, p := range h.faults {
		if !p.overlaps(from, to) {
			continue
		}
		switch h.effectOnNodes(p) {
		case disablesNodes:
			healthy = slices.DeleteFunc(healthy, func(node string) bool { return slices.Contains(p.line.Members, node) })
		case separatesNodes:
			cuts = append(cuts, p.fault)
		case slowsNodes:
			return nil
		case harmless:
		}
	}
	return findConnected(nil, healthy, possible/2+1, cuts)
}

// isShutOut reports whether a healthy majority exists at a time, none of whose members a firewall lets call the node.
func (h *raftHealth) isShutOut(node string, at int64) bool {
	mayCall := func(caller string) bool {
		return caller == node || !slices.ContainsFunc(h.faults, func(p period) bool {
			return p.fault.Effect == fault.Firewall && p.overlaps(at, at) && joins(p.fault, caller, node)
		})
	}
	majority := h.majorityThroughout(at, at)
	return majority != nil && !slices.ContainsFunc(majority, mayCall)
}

// votersThroughout returns the nodes that were reliable voters during the whole period, and the number of nodes that
// may have been voters at some time in it.
func (h *raftHealth) votersThroughout(from, to int64) (reliable []string, possible int) {
	var all []string
	for _, p := range h.voters {
		if !p.overlaps(from, to) {
			continue
		}
		if all == nil {
			reliable = slices.Clone(p.line.Members)
		}
		reliable = slices.DeleteFunc(reliable, func(node string) bool { return !slices.Contains(p.line.Members, node) })
		all = slices.Concat(all, p.line.Members, p.line.Values)
	}
	slices.Sort(all)
	return reliable, len(slices.Compact(all))
}

// findConnected extends chosen with candidates to a set of the given size in which no cut separates two nodes. It
// returns nil if that is impossible.
func findConnected(chosen, candidates []string, size int, cuts []fault.Fault) []string {
	if len(chosen) == size {
		return chosen
	}
	for i, node := range candidates {
		if len(chosen)+len(candidates)-i < size {
			break
		}
		rest := slices.DeleteFunc(slices.Clone(candidates[i+1:]), func(other string) bool {
			return slices.ContainsFunc(cuts, func(f fault.Fault) bool { return joins(f, node, other) || joins(f, other, node) })
		})
		if found := findConnected(append(slices.Clip(chosen), node), rest, size, cuts); found != nil {
			return found
		}
	}
	return nil
}

// joins reports whether a link fault applies to the link from one process to another.
func joins(f fault.Fault, from, to string) bool {
	return slices.Contains(f.On, from) && slices.Contains(f.To, to)
}

// nodeEffect is what a fault means for the nodes' ability to commit writes.
type nodeEffect int

const (
	harmless nodeEffect = iota
	// disablesNodes means that the nodes among the fault's members cannot be part of a healthy majority.
	disablesNodes
	// separatesNodes means that the two ends of the link cannot both be part of a healthy majority.
	separatesNodes
	// slowsNodes means that the fault may delay writes without limit, even if a majority is unaffected.
	slowsNodes
)

func (h *raftHealth) effectOnNodes(p period) nodeEffect {
	f := p.fault
	switch parts := disturbedParts(p.line); {
	case strings.HasPrefix(p.line.Value, history.RaftOperation):
		// Voters lines describe changes of the members, and the progress checker allows time for transfers.
		return harmless
	case f.IsMild() && (h.timeout >= time.Second || !f.Has(fault.Slows)):
		return harmless
	case f.Kind == fault.Link && strings.Contains(p.line.Value, ":"):
		// The address at one end may belong to a node.
		return disablesNodes
	case parts&(fault.PartNodes|fault.PartClients) == 0:
		return harmless
	case f.Kind == fault.Link && parts&fault.PartNodes == 0:
		// The load cannot reach these nodes.
		return disablesNodes
	case f.Has(fault.BlocksDials):
		if parts&fault.PartClients != 0 {
			return disablesNodes
		}
		return separatesNodes
	case f.Has(fault.Slows):
		return slowsNodes
	}
	return disablesNodes
}
