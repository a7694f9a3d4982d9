package publish

import (
	"maps"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// expiryGrace is how long an ephemeral place stays registered after it has stopped blocking waits. It gives a
	// process with a short staleness bound the time to reconnect.
	expiryGrace = 5 * time.Second
	// contactRetention is how long the Barrier remembers a silent instance that has no record.
	contactRetention = time.Minute
)

// silentSince returns the latest time at which the instance of p may have renewed its lease. The caller holds b.mu.
func (b *Barrier) silentSince(p *statev1.Place) time.Time {
	if contact := b.contacts[p.GetInstance()]; contact.After(b.electedAt) && b.stateOfPlace(p) == nil {
		return contact
	}
	if s := b.stateOfPlace(p); s != nil && s.lastContact.After(b.electedAt) {
		return s.lastContact
	}
	return b.electedAt
}

// Presence reports whether the process of p may be in contact with the cluster, and whether it has announced its
// stop. If both are false, the process has crashed or is partitioned.
func (b *Barrier) Presence(p *statev1.Place) (active, stopped bool) {
	now := b.cfg.Sched.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.stillLeads(b.election) || b.isNewlyElected(now) {
		// A new leader has not heard from every node yet.
		return true, false
	}
	if s := b.stateOfPlace(p); s != nil && s.stopped {
		return false, true
	}
	return now.Sub(b.silentSince(p)) <= b.silenceLimit(), false
}

// Expired returns the records of the ephemeral places in v whose leases have certainly ended. It returns nothing
// unless this node leads. It also forgets the instances that have left, so call it regularly.
func (b *Barrier) Expired(v *state.View) (expired []*statev1.Record) {
	now := b.cfg.Sched.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.stillLeads(b.election) {
		return nil
	}
	registered := map[string]bool{}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		registered[p.GetInstance()] = true
		bound := time.Duration(p.GetMaxStalenessMs()) * time.Millisecond
		if !p.GetEphemeral() || bound == 0 {
			continue
		}
		if b.contacts[p.GetInstance()].IsZero() {
			// The place may have registered just now, and its first report may be on its way.
			b.contacts[p.GetInstance()] = now
		}
		if now.Sub(b.silentSince(p)) > bound+clockDriftMargin(bound)+expiryGrace {
			expired = append(expired, r)
		}
	}
	maps.DeleteFunc(b.contacts, func(instance string, contact time.Time) bool {
		return !registered[instance] && now.Sub(contact) > contactRetention
	})
	return expired
}
