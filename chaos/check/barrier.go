package check

import (
	"fmt"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// barrier checks guarantee 5: after a wait for a version, no edge uses an older version, and no resolver gives
// an older answer.
type barrier struct {
	first
	// waits holds the waits that included the edges.
	waits maxima
	// dnsWait is the last wait for DNS alone.
	dnsWait history.Line
	// disturbed contains the parts of the cluster that have had a fault.
	disturbed parts
	// reversible is set after a fault that can hide a DNS change that was already visible.
	reversible bool
}

func (b *barrier) add(l history.Line) {
	switch {
	case l.Kind == history.Fault:
		b.disturbed |= disturbed(l)
		if f, err := fault.Parse(l.Value); err == nil && (f.Kind == fault.Clock || f.Effect == fault.Reorder) {
			b.reversible = true
		}
	case l.Kind == history.Wait && l.Target == history.DNS:
		b.dnsWait = l
	case l.Kind == history.Wait && l.Outcome == history.OK:
		b.waits.add(l)
	case l.Kind == history.RecheckAdded, l.Kind == history.RecheckRemoved:
		b.checkAnswer(l)
	case decided(l) && !b.faults.mayDeny(l):
		b.checkDecision(l)
	}
}

func (b *barrier) checkDecision(l history.Line) {
	wait, ok := b.waits.before(l.Call)
	if !ok {
		return
	}
	if l.Version < wait.Version {
		b.violated(fmt.Sprintf("%s decided by version %d after the wait for %d was done", l.Target, l.Version, wait.Version), wait, l)
	}
	if b.disturbed&(nodes|edges) != 0 {
		b.saw()
	}
}

func (b *barrier) checkAnswer(l history.Line) {
	if b.dnsWait.Outcome != history.OK || b.reversible {
		return
	}
	switch {
	case l.Kind == history.RecheckAdded && l.Value == "":
		b.violated("a new name did not resolve after the wait was done", b.dnsWait, l)
	case l.Kind == history.RecheckRemoved && l.Value != "":
		b.violated("a removed name still resolved after the wait was done", b.dnsWait, l)
	}
	b.saw()
}
