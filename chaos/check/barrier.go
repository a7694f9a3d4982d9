package check

import (
	"fmt"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// barrierChecker checks guarantee 5: after a wait for a version, no edge uses an older version, and no resolver gives
// an older answer.
type barrierChecker struct {
	baseChecker
	// waits holds the waits that included the edges.
	waits versionMaxima
	// dnsWait is the last wait for DNS alone.
	dnsWait history.Line
	// disturbed contains the parts of the cluster that have had a fault.
	disturbed fault.Parts
	// reversible is set after a fault that can hide a DNS change that was already visible.
	reversible bool
}

func (b *barrierChecker) add(l history.Line) {
	switch {
	case l.Kind == history.Fault:
		b.disturbed |= disturbedParts(l)
		if f, err := fault.Parse(l.Value); err == nil && (f.Kind == fault.Clock || f.Effect == fault.Reorder) {
			b.reversible = true
		}
	case l.Kind == history.Wait && l.Target == history.DNS:
		b.dnsWait = l
	case l.Kind == history.Wait && l.Outcome == history.OK:
		b.waits.add(l)
	case l.Kind == history.RecheckAdded, l.Kind == history.RecheckRemoved:
		b.checkDNSAnswer(l)
	case isEdgeDecision(l) && !b.faults.stalenessExplainsDenial(l):
		b.checkDecision(l)
	}
}

func (b *barrierChecker) checkDecision(l history.Line) {
	wait, ok := b.waits.highestBefore(l.Call)
	if !ok {
		return
	}
	if l.Version < wait.Version {
		b.recordViolation(fmt.Sprintf("%s decided by version %d after the wait for %d was done", l.Target, l.Version, wait.Version),
			wait, l)
	}
	if b.disturbed&(fault.PartNodes|fault.PartEdges) != 0 {
		b.countObservation()
	}
}

func (b *barrierChecker) checkDNSAnswer(l history.Line) {
	if b.dnsWait.Outcome != history.OK || b.reversible {
		return
	}
	switch {
	case l.Kind == history.RecheckAdded && l.Value == "":
		b.recordViolation("a new name did not resolve after the wait was done", b.dnsWait, l)
	case l.Kind == history.RecheckRemoved && l.Value != "":
		b.recordViolation("a removed name still resolved after the wait was done", b.dnsWait, l)
	}
	b.countObservation()
}
