package publish

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// maxRefusals bounds a refusalLog, to which unauthenticated peers can add.
	maxRefusals = 1024
	// refusalListed is how long the status lists a refused process that has no place.
	refusalListed = 10 * time.Minute
)

// refusalLog holds the latest refusal of each process: those by this node and, on the leader, those that other nodes
// have reported. The zero value is empty.
type refusalLog struct {
	mu     sync.Mutex
	latest map[refusalKey]*refusal
}

// refusalKey identifies a process by its ID, or by its host if it has given no ID.
type refusalKey struct{ id, host string }

type refusal struct {
	process *syncv1.RefusedProcess
	at      time.Time
	// reported is true once the refusal was collected for the leader.
	reported bool
}

func (r *refusal) describe(now time.Time) *syncv1.RefusedProcess {
	described := proto.CloneOf(r.process)
	described.AgeMs = now.Sub(r.at).Milliseconds()
	return described
}

func (l *refusalLog) add(now time.Time, processes ...*syncv1.RefusedProcess) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest == nil {
		l.latest = map[refusalKey]*refusal{}
	}
	for _, p := range processes {
		key := refusalKey{id: p.GetId()}
		if key.id == "" {
			key.host = p.GetHost()
		}
		at := now.Add(-time.Duration(p.GetAgeMs()) * time.Millisecond)
		if known := l.latest[key]; known == nil || !at.Before(known.at) {
			l.latest[key] = &refusal{process: p, at: at}
		}
		if len(l.latest) > maxRefusals {
			byTime := func(a, b refusalKey) int { return l.latest[a].at.Compare(l.latest[b].at) }
			delete(l.latest, slices.MinFunc(slices.Collect(maps.Keys(l.latest)), byTime))
		}
	}
}

// collect returns the refusals for a report to the leader: the new ones, or all recent ones.
func (l *refusalLog) collect(now time.Time, all bool) (list []*syncv1.RefusedProcess) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.latest {
		if !r.reported || all && now.Sub(r.at) < refusalListed {
			r.reported = true
			list = append(list, r.describe(now))
		}
	}
	return list
}

// find returns the refusal of a process, or nil if there was none since the given time.
func (l *refusalLog) find(id string, since, now time.Time) *syncv1.RefusedProcess {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.latest[refusalKey{id: id}]; r != nil && !r.at.Before(since) {
		return r.describe(now)
	}
	return nil
}

// recent returns the refusals within refusalListed, ordered by process.
func (l *refusalLog) recent(now time.Time) (list []*syncv1.RefusedProcess) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.latest {
		if now.Sub(r.at) < refusalListed {
			list = append(list, r.describe(now))
		}
	}
	slices.SortFunc(list, func(a, b *syncv1.RefusedProcess) int {
		return cmp.Or(cmp.Compare(a.GetId(), b.GetId()), cmp.Compare(a.GetHost(), b.GetHost()))
	})
	return list
}

// refusalOf returns the refusal that explains why a place is out of contact, or nil. The caller holds b.mu.
func (b *Barrier) refusalOf(p *statev1.Place, now time.Time) *syncv1.RefusedProcess {
	switch s := b.stateOfPlace(p); {
	case state.IsRetired(p):
		return nil
	case s == nil:
		// The process may have been admitted since an older refusal, under another leader.
		return b.refusals.find(p.GetCarrier(), now.Add(-refusalListed), now)
	case b.isUnreachable(s, now):
		return b.refusals.find(p.GetCarrier(), s.lastContact, now)
	}
	return nil
}

// Refused returns the processes that were refused recently and have not connected since, unless Places reports them.
func (b *Barrier) Refused(v *state.View) []*syncv1.RefusedProcess {
	now := b.cfg.Sched.Now()
	recent := b.refusals.recent(now)
	if len(recent) == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	omitted := map[string]bool{}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		s := b.stateOfPlace(p)
		admitted := s != nil && b.refusals.find(p.GetCarrier(), s.connectedAt, now) == nil
		if admitted || b.refusalOf(p, now) != nil {
			omitted[p.GetCarrier()] = true
		}
	}
	return slices.DeleteFunc(recent, func(r *syncv1.RefusedProcess) bool { return omitted[r.GetId()] })
}
