package publish

import (
	"time"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// edgeCountSilenceLimit is how long a silent edge still counts among the edges that share the rate limits of APIs. It
// is longer than a restart takes. The period starts again after an election.
const edgeCountSilenceLimit = 10 * time.Second

// Counting the edges visits every registered place, and each node asks for the count up to 50 times a
// second. A count is therefore reused for edgeCountTTLPerEdge times the number of edges, but at most for
// maxEdgeCountTTL. A small cluster still counts for every report.
const (
	edgeCountTTLPerEdge = time.Millisecond
	maxEdgeCountTTL     = time.Second
)

// edgeCount is the number of edges that share the rate limits. It may be reused until it expires.
type edgeCount struct {
	edges   uint32
	expires time.Time
}

// countActiveEdges returns the number of edges that share the rate limits of APIs. These are the registered edges that
// have not been silent for longer than edgeCountSilenceLimit. It returns 0 if this node does not lead.
//
// The number is piggybacked on responses that nodes and edges receive anyway. An edge that joins or leaves
// therefore wakes no other edge, and each edge learns the number within about three seconds.
func (b *Barrier) countActiveEdges() (count uint32) {
	if b.currentElection() == 0 {
		return 0
	}
	v, now := b.cfg.Store.View(), b.cfg.Sched.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Before(b.cachedEdgeCount.expires) {
		return b.cachedEdgeCount.edges
	}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		contact := b.electedAt
		if s := b.stateOfPlace(p); s != nil && s.lastContact.After(contact) {
			contact = s.lastContact
		}
		if p.GetKind() == "edge" && p.GetCarrier() != state.UnlistedCarrier && now.Sub(contact) < edgeCountSilenceLimit {
			count++
		}
	}
	b.cachedEdgeCount = edgeCount{edges: count, expires: now.Add(min(time.Duration(count)*edgeCountTTLPerEdge, maxEdgeCountTTL))}
	return count
}
