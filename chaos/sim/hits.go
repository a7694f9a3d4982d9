package sim

import (
	"slices"
	"strconv"

	"github.com/posternhq/postern/internal/fault"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// hitFunc counts one hit for each active fault for which applied returns true. A hit is an operation that a
// fault has affected.
type hitFunc func(applied func(fault.Fault) bool)

// countHits is the hitFunc of the cluster.
func (l *cluster) countHits(applied func(fault.Fault) bool) {
	for _, h := range l.activeFaults {
		if applied(h.fault) {
			h.hits++
		}
	}
}

// countDNSFaultHit counts a DNS query or a DNS change that a fault in the cluster's state has affected.
func (l *cluster) countDNSFaultHit(record *statev1.DnsFault) {
	l.countHits(func(f fault.Fault) bool { return f.StoredAs(record) })
}

// diskHitCounter returns a function that counts one hit for each disk fault of the named member that has the given
// effect.
func (l *cluster) diskHitCounter(name string) func(fault.Effect) {
	return func(effect fault.Effect) {
		l.countHits(func(f fault.Fault) bool {
			return f.Kind == fault.Disk && f.Effect == effect && slices.Contains(f.On, name)
		})
	}
}

func (l *cluster) faultHitCount(id int) int64 {
	hits := l.activeFaults[id].hits
	for _, set := range l.faultSets {
		hits += set.Hits()[strconv.Itoa(id)]
	}
	return hits
}

// countLinkHit counts a message from one process to another that a fault with one of the effects has affected.
func (n *network) countLinkHit(from, to string, effects ...fault.Effect) {
	if len(n.faults) > 0 {
		n.countHits(func(f fault.Fault) bool { return slices.Contains(effects, f.Effect) && affectsLink(f, from, to) })
	}
}

// countCutHit counts a connection between two processes that a cut in either direction has prevented or broken.
func (n *network) countCutHit(a, b string) {
	n.countHits(func(f fault.Fault) bool {
		return f.Effect == fault.Cut && (affectsLink(f, a, b) || affectsLink(f, b, a))
	})
}
