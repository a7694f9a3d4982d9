package fault

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Local does for a cluster in one process what a supervisor does for separate processes: it gives the faults to the
// sets that apply or count them. It is safe for concurrent use. A nil Local has no faults, and counts nothing.
type Local struct {
	mu       sync.Mutex
	edges    []*Set
	backends []localFault
	// added counts the calls of Add, and begun counts the faults that BeginRecorded has begun. Each counter supplies the IDs of
	// its faults, so that no ID is used twice.
	added, begun int
	// recorded counts the hits of DNS and endpoint faults for all nodes and DNS servers.
	recorded Set
}

type localFault struct {
	Leased
	// ends is zero if the fault lasts until it is cleared.
	ends time.Time
	// isHeld is true if a running command will clear the fault. Adding an identical fault then does not replace it.
	isHeld bool
}

// NewEdge returns the set through which an edge gets the backend faults.
func (l *Local) NewEdge(name string) *Set {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.edges = append(l.edges, NewSet(name))
	return l.edges[len(l.edges)-1]
}

// Add injects a backend fault for the given time, or until it is cleared if lasts is 0.
func (l *Local) Add(f Fault, lasts time.Duration, isHeld bool) *adminv1.SetDnsFaultResponse {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.added++
	added := localFault{Leased: Leased{ID: fmt.Sprint(Backend, "/", l.added), Fault: f}, isHeld: isHeld}
	if lasts > 0 {
		added.ends = time.Now().Add(lasts)
		time.AfterFunc(lasts, func() { l.Clear(func(id string) bool { return id == added.ID }) })
	}
	response := &adminv1.SetDnsFaultResponse{}
	isReplaced := func(earlier localFault) bool { return !earlier.isHeld && f.RepeatsBackendFault(earlier.Fault) }
	if i := slices.IndexFunc(l.backends, isReplaced); i >= 0 {
		response.Replaced = l.describe(l.backends[i])
		l.backends = slices.Delete(l.backends, i, i+1)
	}
	l.backends = append(l.backends, added)
	l.updateEdges()
	response.Fault = l.describe(added)
	return response
}

// List returns the backend faults, with their hits.
func (l *Local) List() (all []*adminv1.DnsFault) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.backends {
		all = append(all, l.describe(f))
	}
	return all
}

// Clear ends the backend faults with matching IDs, and returns them.
func (l *Local) Clear(matches func(id string) bool) (cleared []*adminv1.DnsFault) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.backends {
		if matches(f.ID) {
			cleared = append(cleared, l.describe(f))
		}
	}
	l.backends = slices.DeleteFunc(l.backends, func(f localFault) bool { return matches(f.ID) })
	l.updateEdges()
	return cleared
}

// updateEdges gives each edge the backend faults. The caller holds l.mu.
func (l *Local) updateEdges() {
	var faults []Leased
	for _, f := range l.backends {
		faults = append(faults, f.Leased)
	}
	for _, edge := range l.edges {
		edge.Hold(faults...)
	}
}

// describe returns a fault as the Admin service lists it. The caller holds l.mu.
func (l *Local) describe(f localFault) *adminv1.DnsFault {
	described := &adminv1.DnsFault{Id: f.ID, Outage: f.Fault.String(), Hits: l.sumHits(f.ID)}
	if !f.ends.IsZero() {
		described.OutageLeftMs = max(time.Until(f.ends).Milliseconds(), 1)
	}
	return described
}

// BackendHits returns the hits of the backend fault with an ID, which may have recently ended.
func (l *Local) BackendHits(id string) *int64 {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sumHits(id)
}

// sumHits adds up the hits of a backend fault at all edges. The caller holds l.mu.
func (l *Local) sumHits(id string) *int64 {
	var hits int64
	for _, edge := range l.edges {
		hits += edge.Hits()[id]
	}
	return &hits
}

// BeginRecorded starts to count the hits of a DNS or endpoint fault afresh.
func (l *Local) BeginRecorded(record *adminv1.DnsFault) {
	f, ok := Recorded(record)
	if l == nil || !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun++
	counted, _ := l.recorded.List()
	counted = slices.DeleteFunc(counted, func(earlier Leased) bool { return f.SharesRecordWith(earlier.Fault) })
	l.recorded.Hold(append(counted, Leased{ID: strconv.Itoa(l.begun), Fault: f})...)
}

// HitRecorded is like Set.HitRecorded.
func (l *Local) HitRecorded(record *statev1.DnsFault) {
	if l != nil {
		l.recorded.HitRecorded(record)
	}
}

// RecordedHits returns the hits of a DNS or endpoint fault, or nil if this process has not seen the fault begin.
func (l *Local) RecordedHits(f Fault) *int64 {
	if l == nil {
		return nil
	}
	counted, _ := l.recorded.List()
	for _, known := range counted {
		if f.SharesRecordWith(known.Fault) && !f.Replaces(known.Fault) {
			return new(l.recorded.Hits()[known.ID])
		}
	}
	return nil
}
