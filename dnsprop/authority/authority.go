// Package authority implements a public name server. Each of the four has its
// own schedule, so their answers can differ while a change propagates.
//
// What an Authority shows is a function of the current zone.Set, its number and
// the DNS clock, so two with the same number agree. Its only state is the list
// of versions that it has transferred to secondaries, from which it computes
// incremental transfers. It is safe for concurrent use.
//
// Package dnsprop owns the sockets and their limits, and dnsprop/message the
// message format.
package authority

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
	"github.com/posternhq/postern/internal/clock"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Config configures an Authority.
type Config struct {
	// Number says which of the name servers this is, and so when each change reaches it. 0 <= Number <
	// propagation.Authorities.
	Number int
	// Zones returns the newest zones.
	Zones func() *zone.Set
	// Now is the wall clock; clock.Now if nil.
	Now func() time.Time
	// Shuffle orders the addresses of an answer; rand.Shuffle if nil.
	Shuffle func(n int, swap func(i, j int))
	// MayTransfer reports whether an address may transfer zones. If it is nil, none
	// may.
	MayTransfer func(netip.Addr) bool
	// FaultHit, if set, is called for each query that a fault of this name server affects.
	FaultHit func(*statev1.DnsFault)
}

// Authority is one public name server.
type Authority struct {
	cfg     Config
	journal *journal
}

// New returns the Authority with the number in cfg.
func New(cfg Config) *Authority {
	if cfg.Now == nil {
		cfg.Now = clock.Now
	}
	if cfg.Shuffle == nil {
		cfg.Shuffle = rand.Shuffle
	}
	return &Authority{cfg: cfg, journal: newJournal()}
}

// Answer is a name server's answer. Its TTLs are measured on the simulated DNS clock, not in wall time.
type Answer struct {
	zone.Answer
	Zone   *zone.Zone
	Serial uint32
	// TTL applies to the records, and NegativeTTL to negative answers.
	TTL, NegativeTTL time.Duration
	// SOA is the record that the user gave a hosted zone; nil in Postern's own
	// zones.
	SOA *dns.SOA
}

// Ask answers for a canonical name; false if the authority has no zone for it.
// The resolvers of the same process call it instead of sending a query. Respond
// uses the same lookup.
func (a *Authority) Ask(set *zone.Set, name string, rtype uint16, at int64, client zone.Client) (Answer, bool) {
	z := set.Serving(name, a.cfg.Number, at)
	if z == nil {
		return Answer{}, false
	}
	return a.AskIn(set, z, name, rtype, at, client), true
}

// Zone returns the zone from which the authority answers for a canonical name:
// the private zone with the given id, or the public one if the id is empty. It
// returns nil if the authority does not have the zone.
func (a *Authority) Zone(set *zone.Set, private, name string, at int64) *zone.Zone {
	if private == "" {
		return set.Serving(name, a.cfg.Number, at)
	}
	if z := set.Private(private); z != nil && z.Present(a.cfg.Number, at) {
		return z
	}
	return nil
}

// AskIn is like Ask, but looks in a specific zone of the authority. The zone may be private, in which case
// only the resolvers of its VPCs may ask.
func (a *Authority) AskIn(set *zone.Set, z *zone.Zone, name string, rtype uint16, at int64, client zone.Client) Answer {
	answer := Answer{
		Answer:      set.Lookup(z, name, rtype, a.cfg.Number, at, client),
		Zone:        z,
		Serial:      z.Serial(a.cfg.Number, at),
		NegativeTTL: set.NegativeTTL,
	}
	if z.Hosted() {
		a.addHostedSOA(&answer, at)
	}
	answer.TTL = set.TTL(z, answer.RRset)
	return answer
}

// Condition reports whether an injected fault makes this name server fail or ignore queries for a canonical
// name. Ask ignores such faults, so its callers must check Condition themselves.
func (a *Authority) Condition(set *zone.Set, name string, at int64) zone.Condition {
	return set.Condition(name, a.cfg.Number, at)
}

// CountHits reports a query for a canonical name to Config.FaultHit, once for each fault that keeps this name
// server from answering the query.
func (a *Authority) CountHits(set *zone.Set, name string, at int64) {
	if a.cfg.FaultHit == nil {
		return
	}
	for _, f := range set.Faults {
		if zone.Affects(f, name, a.cfg.Number, at) && !propagation.IsDegradation(f) {
			a.cfg.FaultHit(f)
		}
	}
}

// Draw is like Condition for one real query, which degradations can also fail or delay. It counts their hits.
func (a *Authority) Draw(set *zone.Set, name string, at int64) (condition zone.Condition, delay time.Duration) {
	condition = a.Condition(set, name, at)
	for _, f := range set.Faults {
		kind, share := propagation.QueryEffect(f)
		if !propagation.IsDegradation(f) || !zone.Affects(f, name, a.cfg.Number, at) || rand.Float64() >= share {
			continue
		}
		if a.cfg.FaultHit != nil {
			a.cfg.FaultHit(f)
		}
		switch kind {
		case propagation.FaultSlow:
			delay += time.Duration(f.GetLag())
		case propagation.FaultServfail:
			condition = max(condition, zone.Failing)
		case propagation.FaultDown:
			condition = zone.Down
		}
	}
	return condition, delay
}

// Respond implements message.Responder. It converts TTLs to the client's wall
// time. With a fast DNS clock they are shorter than those of the zone.
func (a *Authority) Respond(q message.Query) message.Reply {
	set := a.cfg.Zones()
	at := set.At(a.cfg.Now())
	a.CountHits(set, q.Key, at)
	condition, delay := a.Draw(set, q.Key, at)
	reply := a.respond(condition, set, q, at, nil, a.cfg.Shuffle, nil)
	reply.Delay = delay
	return reply
}

func (a *Authority) respond(
	condition zone.Condition, set *zone.Set, q message.Query, at int64, walk *zone.Walk,
	shuffle func(int, func(i, j int)), visit func(string, *Answer),
) message.Reply {
	switch condition {
	case zone.Down:
		return message.Reply{Silent: true}
	case zone.Failing:
		return message.Reply{Rcode: dns.RcodeServerFailure}
	}
	return a.answerFollowingCNAMEs(set, q, at, walk, shuffle, visit)
}
