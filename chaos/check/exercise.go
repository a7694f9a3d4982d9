package check

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// exerciseRequirements lists, for each guarantee, the parts of the cluster that a fault must disturb for the run to
// test that guarantee. One of the parts is enough. The field takes describes the requirement in words, for
// the report.
var exerciseRequirements = [...]struct {
	disturbed fault.Parts
	takes     string
}{
	1: {fault.PartNodes, "a fault of a node, and a read of earlier writes after all faults are cleared"},
	2: {fault.PartNodes | fault.PartClients, "a fault of a node or of its clients' connections, and reads or writes after it"},
	3: {fault.PartNodes | fault.PartEdges, "a fault of a node or an edge, and calls after it"},
	4: {fault.PartNodes | fault.PartEdges, "a fault of a node or an edge, and calls after it"},
	5: {fault.PartNodes | fault.PartEdges | fault.PartDNS, "a fault of a node, an edge or DNS, a wait, " +
		"and calls or DNS queries after both"},
	6: {fault.PartEdges, "bad snapshots for an edge that is called"},
	7: {fault.PartNodes, "a fault that leaves the cluster without a leader, and calls or DNS queries meanwhile"},
	8: {fault.PartEdges, "an edge with a staleness bound, cut off from all nodes for longer than that, and calls to it"},
	9: {fault.PartNodes | fault.PartDNS, "a fault of a node or of DNS, and DNS queries after it. " +
		"After a clock fault or a long DNS delay, the deadline for removed names is unknown"},
	10: {fault.PartNodes | fault.PartEdges, "a fault of a node or an edge, a new association after it, " +
		"and calls by other names at the same time"},
	11: {fault.PartNodes | fault.PartEdges | fault.PartDNS, "a fault that is cleared, and a wait for all edges and DNS servers after it. " +
		"If DNS changes propagate slowly, the run does not wait for DNS servers"},
	12: {fault.PartNodes, "a fault of a node, and two nodes that are seen with the same version after it"},
	13: {fault.PartEdges, "a fault of an edge, and forged calls after it"},
	14: {fault.PartNodes | fault.PartClients, "a fault of a node or of its clients' connections, and a repeated create after it"},
	15: {fault.PartEdges, "a fault that keeps a deployment from an edge for more than a second, and calls to that edge meanwhile"},
	16: {fault.PartNodes, "a fault of a node, and writes that continue until one succeeds whenever a majority of the voters is healthy"},
}

// lastedLongEnough reports whether a fault has lasted long enough to count. The argument began is the history line that
// started the fault, and now is the current line. For most faults, brief is the minimum duration.
func lastedLongEnough(began, now history.Line, brief time.Duration) bool {
	lasted := time.Duration(now.Call-began.Call) * time.Microsecond
	switch f, err := fault.Parse(began.Value); {
	case err != nil, f.Effect == fault.Kill:
		// Parse fails only for an operation, such as a restart or a transfer, which takes effect immediately.
		return true
	case f.Effect == fault.Loop:
		return lasted >= f.Time
	}
	return lasted >= brief
}

// effectiveFaults tracks which faults count as tests of the guarantees. A fault counts if it has lasted long
// enough, unless the history says that it hit nothing.
type effectiveFaults struct {
	minDuration time.Duration
	// pending contains the active faults that have not yet lasted long enough, and counted contains the other
	// active faults.
	pending, counted []history.Line
	// past contains the parts of the cluster that the ended faults have disturbed.
	past fault.Parts
	// missed contains the faults that lasted long enough but hit nothing. The report warns about them.
	missed []string
}

func (e *effectiveFaults) add(l history.Line) {
	if l.Kind == history.Fault {
		e.pending = append(e.pending, l)
	}
	missed := l.Kind == history.Hits && l.Value == "0"
	ends := func(f history.Line) bool { return f.Key == l.Key && (missed || l.Kind == history.Healed) }
	e.pending = slices.DeleteFunc(e.pending, func(f history.Line) bool {
		// An operation on the Raft cluster counts only once it is known not to have failed.
		undecided := strings.HasPrefix(f.Value, history.RaftOperation) && !ends(f)
		if !undecided && lastedLongEnough(f, l, e.minDuration) {
			e.counted = append(e.counted, f)
			return true
		}
		return ends(f)
	})
	e.counted = slices.DeleteFunc(e.counted, func(f history.Line) bool {
		switch {
		case !ends(f):
			return false
		case !missed:
			e.past |= disturbedParts(f)
		case !slices.Contains(e.missed, f.Value):
			e.missed = append(e.missed, f.Value)
		}
		return true
	})
}

// disturbedParts returns the parts of the cluster that were disturbed by faults that count as tests.
func (e *effectiveFaults) disturbedParts() fault.Parts {
	all := e.past
	for _, f := range e.counted {
		all |= disturbedParts(f)
	}
	return all
}

// Quick is the longest DNS propagation time for which a run waits for the DNS servers.
const Quick = 10 * time.Second

// disturbedParts returns the parts of the cluster that a fault, or an operation such as a restart, can disturb.
func disturbedParts(l history.Line) fault.Parts {
	if f, err := fault.Parse(l.Value); err == nil {
		return f.Disturbs()
	}
	return fault.PartsOf(l.Members...)
}
