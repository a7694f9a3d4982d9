package reserves

import (
	"context"
	"maps"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// No header links a backend's request to the request that caused it. A Watch therefore takes every request for a
// consequence of the judged requests, unless one of the functions in this file shows that it is none.

const (
	// quietPeriod is how long a Watch looks for requests that go on after the gate has stopped sending.
	quietPeriod = 2 * time.Second
	// keptRate is the share of its rate that a flow must keep in that period to count as independent of the gate.
	keptRate = 0.8
)

// snapshot returns a copy of the ledger's flows.
func (w *Watch) snapshot() Ledger {
	return Ledger{flows: maps.Clone(w.ledger.flows), full: w.ledger.full}
}

// dropUnreachable removes the flows to other stages if the judged requests have called no backend.
func (w *Watch) dropUnreachable() {
	if !w.isSelfContained() {
		return
	}
	for key := range w.ledger.flows {
		if key.stage != w.cfg.Stage {
			delete(w.ledger.flows, key)
		}
	}
}

// dropIndependent removes the flows that keep their rate without the gate's requests. It removes them from the ledger, and
// from duringRun, which holds the requests of the period in which the gate sent its requests. The failures
// that go on become the reference.
func (w *Watch) dropIndependent(ctx context.Context, duringRun *Ledger, period time.Duration) {
	began := time.Now()
	w.read(ctx)
	w.tally = newFailureTally()
	sched.Sleep(ctx, quietPeriod)
	afterwards := map[flowKey]int{}
	for _, r := range w.read(ctx) {
		afterwards[keyOf(r)] += countOf(r)
	}
	w.reference = w.takeTally()
	scale := period.Seconds() / time.Since(began).Seconds()
	for key := range w.ledger.flows {
		seen := float64(duringRun.flows[key].Requests)
		explained := scale * float64(afterwards[key])
		if w.isIndependent(seen, explained) {
			delete(w.ledger.flows, key)
			delete(duringRun.flows, key)
		}
	}
}

// isIndependent reports whether a flow's rate without the gate's requests explains the uses that were seen in the run.
func (w *Watch) isIndependent(seen, explained float64) bool {
	// A busy client can share an address with the backend, so the rest must also be small beside the gate's requests.
	return explained > 0 && explained >= keptRate*seen && seen-explained <= float64(w.judged)/2
}
