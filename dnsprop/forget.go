package dnsprop

import (
	"slices"
	"time"

	"github.com/posternhq/postern/dnsprop/zone"
)

const (
	// releaseEvery is the minimum interval between sweeps that free old DNS changes. A change is freed once
	// the control plane has deleted it and this server no longer needs it.
	releaseEvery = time.Second
	// skew is how far this machine's clock may lag behind the control plane's. forget adds it to the
	// current time when it checks whether a deleted change can still affect answers.
	skew = 10 * time.Minute
)

// The control plane deletes ("forgets") a DNS change once no name server's answer depends on it. This
// server may need the change for longer, because its clock may lag, or a cache may still hold an older
// answer. It keeps the change until then, so that the deletion affects no answers, versions or
// explanations.

// forget handles DNS changes that the control plane has deleted. Normally such a change no longer affects
// answers, and waits in s.forgotten until release frees it.
//
// A deleted change can still affect answers if the cluster was restored to an older state, or if this
// server missed the changes that superseded it. forget then removes it at once and returns true, so that
// the caller flushes the caches. s.mu is held.
func (s *Server) forget(ids []string) (replaced bool) {
	var changes []*zone.Change
	for _, id := range ids {
		if c := s.changes[id]; c != nil && s.forgotten[id] == nil {
			changes = append(changes, c)
		}
	}
	slices.SortFunc(changes, func(a, b *zone.Change) int { return zone.Version{Change: a}.Compare(zone.Version{Change: b}) })
	set := s.zones.Load()
	edit := set.Edit(s.settings.regions)
	soon := set.At(s.cfg.Now().Add(skew))
	for _, c := range changes {
		if set.Spent(c, soon, s.forgets) {
			edit.Forget(c)
			s.forgotten[c.ID] = c
			continue
		}
		s.remove(edit, c)
		replaced = true
	}
	if len(changes) > 0 {
		s.publish(edit)
	}
	return replaced
}

func (s *Server) forgets(c *zone.Change) bool { return s.forgotten[c.ID] == c }

// remove removes a change as if it had never happened. s.mu is held.
func (s *Server) remove(edit *zone.Edit, c *zone.Change) {
	s.drop(edit, c)
	s.tracker.remove(c)
	delete(s.changes, c.ID)
}

// drop removes a change from the zones being edited, whether or not it is marked as deleted by the control
// plane (s.forgotten). s.mu is held.
func (s *Server) drop(edit *zone.Edit, c *zone.Change) {
	if s.forgets(c) {
		edit.Drop(c)
		delete(s.forgotten, c.ID)
	} else {
		edit.Remove(c)
	}
}

// release frees the changes that the control plane has deleted and this server no longer needs. It runs at
// most once per releaseEvery. s.mu is held.
func (s *Server) release() {
	now := s.cfg.Now()
	if len(s.forgotten) == 0 || now.Sub(s.released).Abs() < releaseEvery {
		return
	}
	s.released = now
	set := s.zones.Load()
	edit := set.Edit(s.settings.regions)
	at := set.At(now)
	any := false
	for id, c := range s.forgotten {
		if s.tracker.follows(c) || !set.Spent(c, at, func(*zone.Change) bool { return false }) {
			continue
		}
		edit.Drop(c)
		delete(s.changes, id)
		delete(s.forgotten, id)
		any = true
	}
	if any {
		s.publish(edit)
	}
}

// publish replaces the zones that queries read. s.mu is held.
func (s *Server) publish(edit *zone.Edit) {
	edit.Serials = s.settings.serials
	s.zones.Store(s.settings.apply(edit.Set(s.settings.clock.Now(s.cfg.Now()).UnixNano())))
}
