package authority

import (
	"cmp"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// Explain returns the answer that Respond would give with the zones in set at the DNS time at, without
// shuffling the addresses. If visit is not nil, Explain calls it with the source of the answer for each
// name in the CNAME chain. walk makes the choices of routing policies.
func (a *Authority) Explain(set *zone.Set, q message.Query, at int64, walk *zone.Walk, visit func(*dnsv1.Link)) message.Reply {
	asRecorded := func(int, func(int, int)) {}
	condition := a.Condition(set, q.Key, at)
	if visit == nil {
		return a.respond(condition, set, q, at, walk, asRecorded, func(name string, answer *Answer) {
			walk.Survey().NotePart(name, &answer.Answer, answer.TTL)
		})
	}
	visited := false
	reply := a.respond(condition, set, q, at, walk, asRecorded, func(name string, answer *Answer) {
		link := &dnsv1.Link{Name: name, Source: dnsv1.Source_SOURCE_AUTHORITY}
		if !visited {
			link.Faults = set.FaultsOf(q.Key, a.cfg.Number, at)
		}
		visited = true
		answer.Describe(link, a.cfg.Number, q.Type, at)
		link.Waiting = a.pendingChanges(answer.Zone, name, q.Type, at)
		visit(link)
	})
	if !visited {
		link := &dnsv1.Link{Name: q.Key, Source: dnsv1.Source_SOURCE_FOREIGN, Authority: propagation.AuthorityName(a.cfg.Number)}
		link.Faults = set.FaultsOf(q.Key, a.cfg.Number, at)
		if condition != zone.Answering {
			link.Source = dnsv1.Source_SOURCE_NONE
		} else if z := set.Public(q.Key); z != nil {
			// The zone exists, but has not reached this authority yet, or was deleted here.
			link.Zone, link.ZoneId = z.Apex(), z.ID()
			link.Waiting = a.pendingChanges(z, z.Apex(), dns.TypeSOA, at)
		}
		visit(link)
	}
	return reply
}

// Describe explains which name server and zone an answer came from. It writes the explanation into the
// argument link.
func (a *Answer) Describe(link *dnsv1.Link, number int, qtype uint16, at int64) {
	link.Authority = propagation.AuthorityName(number)
	link.Zone = a.Zone.Apex()
	link.ZoneId = a.Zone.ID()
	link.Private = a.Zone.Private()
	link.By = a.Wildcard
	link.Choices = a.Decision.Choices()
	version := a.Version
	if a.Zone.Hosted() {
		switch {
		case a.Cut != "":
			link.By = a.Cut
		case a.Follow != "":
			version = a.Zone.Decided(cmp.Or(a.Wildcard, link.Name), dns.TypeCNAME, number, at)
		case a.Wildcard != "":
			version = a.Zone.Decided(a.Wildcard, qtype, number, at)
		}
	}
	if c := version.Change; c != nil {
		link.Change = c.ID
		link.Index = c.Index
		link.ShownAt = c.ShownAt(number)
	}
}

// pendingChanges returns the changes of a record set that are not yet visible at this authority, newest first.
func (a *Authority) pendingChanges(z *zone.Zone, name string, qtype uint16, at int64) []*dnsv1.Waiting {
	types := []uint16{qtype}
	if z.Hosted() && qtype != dns.TypeCNAME {
		types = append(types, dns.TypeCNAME)
	}
	var out []*dnsv1.Waiting
	for _, rtype := range types {
		for _, c := range z.Hidden(name, rtype, a.cfg.Number, at) {
			w := &dnsv1.Waiting{Change: c.ID, Index: c.Index, Lag: int64(c.Lag(a.cfg.Number))}
			switch shownAt := c.ShownAt(a.cfg.Number); {
			case shownAt == zone.Never:
				w.Lost = true
			case shownAt <= at:
				w.Overtaken = true
				if settled := c.SettledAt(a.cfg.Number); settled != zone.Never {
					w.ShownAt = settled
				}
			default:
				w.ShownAt = shownAt
			}
			out = append(out, w)
		}
	}
	return out
}
