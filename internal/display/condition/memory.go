package condition

import (
	"sync"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Memory stores the last known versions of nodes and places, because a leader's knowledge ends with its term. The zero
// value is ready for use, and is safe for concurrent use.
type Memory struct {
	mu            sync.Mutex
	nodes, places map[string]sighting
}

// sighting is the version that a member had at a time.
type sighting struct {
	version uint64
	at      time.Time
}

// Complete stores the versions that a status knows, and sets LastKnown for the nodes and places whose version it does
// not know. It forgets members that have been removed. A status without nodes leaves the stored nodes alone.
func (m *Memory) Complete(s *adminv1.StatusResponse, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	nodes := map[string]sighting{}
	for _, n := range s.GetNodes() {
		seen := sighting{n.GetApplied(), now}
		if !n.GetReachable() {
			seen = m.nodes[n.GetId()].orLater(n.GetLastKnown(), now)
			n.LastKnown = seen.lastKnown(now)
		}
		nodes[n.GetId()] = seen
	}
	if len(nodes) > 0 {
		m.nodes = nodes
	}
	places := map[string]sighting{}
	for _, p := range s.GetPlaces() {
		seen := sighting{p.GetVersion(), now}
		switch {
		case OfPlace(s, p).Version.IsCurrent:
		case p.GetVersion() > 0 && p.GetLastKnown() == nil:
			// The leader still has the last report of a place that has gone silent.
			seen.at = time.UnixMilli(p.GetLastContactMs())
			p.LastKnown = seen.lastKnown(now)
		case p.GetVersion() > 0:
			seen = sighting{}.orLater(p.GetLastKnown(), now)
		default:
			seen = m.places[p.GetId()].orLater(p.GetLastKnown(), now)
			p.LastKnown = seen.lastKnown(now)
		}
		places[p.GetId()] = seen
	}
	m.places = places
}

// orLater returns the more recent of this sighting and that of another Memory, which may be nil.
func (s sighting) orLater(other *adminv1.LastKnown, now time.Time) sighting {
	at := now.Add(-time.Duration(other.GetAgeMs()) * time.Millisecond)
	if other != nil && at.After(s.at) {
		return sighting{other.GetVersion(), at}
	}
	return s
}

func (s sighting) lastKnown(now time.Time) *adminv1.LastKnown {
	if s.version == 0 {
		return nil
	}
	return &adminv1.LastKnown{Version: s.version, AgeMs: max(1, now.Sub(s.at).Milliseconds())}
}
