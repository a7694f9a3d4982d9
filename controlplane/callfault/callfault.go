// Package callfault applies the faults of the kind `calls`, which delay or refuse the calls of AWS operations at one node.
//
// The faults are replicated, but each node keeps its own rates and counts in memory, so that no call needs a write.
package callfault

import (
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/fault"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Call describes a call that is about to be served.
type Call struct {
	Service *awsmodel.Service
	// Operation is empty if it is unknown.
	Operation       string
	Account, Region string
	// IsEdgeOptimized is true if the call creates an API with the endpoint type EDGE.
	IsEdgeOptimized bool
	// IsLoad is true for the built-in load of an experiment, which must not use up the user's quotas or first calls.
	IsLoad bool
}

// Injector holds a node's state of the faults. It is safe for concurrent use.
type Injector struct {
	// View returns the node's state.
	View func() *state.View
	// Hit counts a call that the fault with this text has tested.
	Hit func(fault string)
	// Started is when the node began to count.
	Started time.Time

	mu     sync.Mutex
	active map[identity]*activeFault
}

// identity lets a fault that is added again start afresh.
type identity struct {
	id      string
	beganAt int64
}

type activeFault struct {
	fault.Fault
	beganAt time.Time
	// met counts the calls that the fault has selected.
	met    int64
	quotas buckets
	// affected counts the delayed or refused calls, by SERVICE:OPERATION.
	affected map[string]uint64
}

// IsActive reports cheaply whether any call can meet a fault. A nil Injector has no faults.
func (in *Injector) IsActive() bool {
	if in != nil {
		for r := range in.View().All(statev1.Type_TYPE_OUTAGE) {
			if isCallFault(r) {
				return true
			}
		}
	}
	return false
}

// isCallFault relies on every other outage having a share.
func isCallFault(r *statev1.Record) bool { return r.GetOutage().GetOutage().GetShare() == 0 }

// current returns the stored faults, in the order of their IDs, and forgets all others. The caller holds in.mu.
func (in *Injector) current() (faults []*activeFault) {
	known := in.active
	in.active = map[identity]*activeFault{}
	for r := range in.View().All(statev1.Type_TYPE_OUTAGE) {
		key := identity{r.GetKey().GetId(), r.GetOutage().GetBeganAt()}
		f := known[key]
		if f == nil && isCallFault(r) {
			// A later release may have stored a fault that this node cannot apply.
			if parsed, err := fault.Parse(r.GetOutage().GetOutage().GetFault()); err == nil {
				f = &activeFault{Fault: parsed, beganAt: time.Unix(0, key.beganAt), quotas: buckets{}, affected: map[string]uint64{}}
			}
		}
		if f != nil {
			in.active[key] = f
			faults = append(faults, f)
		}
	}
	return faults
}

// Meet returns how long a call must wait, and the error that then replaces it, or nil.
func (in *Injector) Meet(c Call, now time.Time) (delay time.Duration, refusal *apierr.Error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, f := range in.current() {
		if refusal != nil && f.Effect != fault.Slow || !f.selects(c) {
			continue
		}
		// A program that stays within the quotas has been tested too.
		in.Hit(f.String())
		switch {
		case f.Effect == fault.Slow:
			delay += max(f.Time+time.Duration(float64(f.Jitter)*(2*rand.Float64()-1)), 0)
		case f.Effect == fault.Quotas && f.quotas.take(c, now):
			continue
		default:
			refusal = errorOf(c.Service, f.Status)
		}
		f.count(c)
	}
	return delay, refusal
}

func (f *activeFault) selects(c Call) bool {
	switch {
	case !f.SelectsCall(c.Service, c.Operation), c.IsLoad && f.First > 0:
		return false
	case f.Effect == fault.Quotas:
		return c.Service.SigningName == fault.QuotasService && !c.IsLoad
	}
	f.met++
	return (f.First == 0 || f.met <= f.First) && 100*rand.Float64() < f.Percent
}

func (f *activeFault) count(c Call) {
	name := c.Service.ID
	// A client can send any name to a service of another server.
	if c.Service.Has(c.Operation) {
		name += ":" + c.Operation
	}
	f.affected[name]++
}

// Affected returns how many calls of each operation the fault with an ID has delayed or refused at this node.
// isIncomplete is true if the node has started after the fault, and so may have forgotten calls.
func (in *Injector) Affected(id string) (counts map[string]uint64, isIncomplete bool) {
	if in == nil {
		return nil, false
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, f := range in.current() {
		if f.OutageID() == id {
			return maps.Clone(f.affected), in.Started.After(f.beganAt)
		}
	}
	return nil, false
}
