package resolver

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// AvailabilityZones returns the availability zones that have caches, sorted. Outside
// VPCs there is one with an empty name.
func (r *Resolver) AvailabilityZones() []string { return r.rules.Load().zones }

// ZoneOf returns the availability zone whose caches answer a client.
func (r *Resolver) ZoneOf(source netip.Addr) string { return r.rules.Load().zoneOf(source) }

// Inquiry describes a read-only query for Explain: it asks the caches of one availability zone, with a
// given Set and DNS time, and does not modify them.
type Inquiry struct {
	AZ  string
	Set *zone.Set
	At  int64
	// First is the name server to ask first, for the queried name and for each CNAME target.
	First int
	// Walk, if not nil, makes the choices of routing policies. If it has a survey, the caches are ignored.
	Walk *zone.Walk
	// AllDraws lets Walk also choose to ignore a cached answer that was drawn at random.
	AllDraws bool
	// Visit, if not nil, is called with the source of the answer for the queried name and for each CNAME
	// target.
	Visit func(*dnsv1.Link)
}

// Inquired is the result of an Inquiry.
type Inquired struct {
	message.Reply
	// Asked is true if an authority had to be asked for the answer.
	Asked bool
	// Next is the next time at which the answer may change at this resolver, because a cache entry expires
	// or a VPC rule takes effect. It is zone.Never if there is no such time. Changes at the name servers
	// are not considered.
	Next int64
}

// Explain answers a query as Respond does, but does not shuffle the addresses or modify the caches.
func (r *Resolver) Explain(q message.Query, i Inquiry) Inquired {
	r.checkClock()
	rules := r.rules.Load()
	out := Inquired{Next: zone.Never}
	if rules.vpc.Outage != "" {
		out.Reply = message.Reply{Silent: true}
		i.reportLink(&dnsv1.Link{Name: q.Key, Source: dnsv1.Source_SOURCE_LOST, Outage: rules.vpc.Outage})
		return out
	}
	if !rules.vpc.DNSSupport {
		out.Reply = message.Reply{Rcode: dns.RcodeRefused}
		i.reportLink(&dnsv1.Link{Name: q.Key, Source: dnsv1.Source_SOURCE_OFF})
		return out
	}
	caches := rules.cachesInZone(i.AZ)
	if caches.public == nil {
		// The availability zone no longer exists, because the subnets have changed.
		caches = rules.caches[0]
	}
	out.Reply = followCNAMEs(q, func(q message.Query) (message.Reply, string) {
		if rules.vpc.DNSHostnames {
			for _, p := range rules.vpc.Zones {
				out.noteNextChange(p.From, i.At)
			}
		}
		for _, f := range rules.vpc.Forward {
			out.noteNextChange(f.From, i.At)
		}
		if rule := rules.forwardingRule(q.Key, i.At); rule != nil {
			i.reportLink(rule.explanationLink(q.Key))
			return rule.forwardReply(), ""
		}
		p := rules.privateZoneFor(q.Key, i.At)
		switch {
		case p == nil:
			return r.explainName(caches.public, "", q, i, &out)
		case p.Hosted == "":
			return r.explainEndpointName(p, q, i, &out), ""
		}
		return r.explainName(caches.hosted[p.Hosted], p.Hosted, q, i, &out)
	})
	return out
}

// explainEndpointName answers one name of an Explain query from the private zone of a VPC endpoint.
func (r *Resolver) explainEndpointName(p *PrivateZone, q message.Query, i Inquiry, out *Inquired) message.Reply {
	link := &dnsv1.Link{Name: q.Key, Source: dnsv1.Source_SOURCE_ENDPOINT, Zone: p.Name, Private: true}
	defer i.reportLink(link)
	for a := range r.cfg.Authorities {
		link.Faults = append(link.Faults, i.Set.FaultsOf(q.Key, a, i.At)...)
	}
	if r.outageErrors(i.Set, q.Key, i.At, nil) != nil {
		link.Source = dnsv1.Source_SOURCE_NONE
		// The name may resolve again as soon as one of the faults ends.
		for _, f := range link.Faults {
			out.noteNextChange(f.GetEndsAt(), i.At)
		}
		return message.Reply{Rcode: dns.RcodeServerFailure}
	}
	i.Walk.Survey().NoteAddresses(i.Set, p.Endpoint, p.Addresses, i.At)
	return p.responseFacts(i.Set, i.At).Reply(q, keepOrder)
}

func keepOrder(int, func(i, j int)) {}

func (i *Inquiry) reportLink(link *dnsv1.Link) {
	if i.Visit != nil {
		i.Visit(link)
	}
}

func (out *Inquired) noteNextChange(instant, at int64) {
	if instant > at {
		out.Next = min(out.Next, instant)
	}
}

// explainName answers one name of an Explain query from the cache c or from an authority, as resolveWithCache does, but
// does not modify the cache. It reports the source of the answer to i.Visit.
func (r *Resolver) explainName(c *cache, private string, q message.Query, i Inquiry, out *Inquired) (message.Reply, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	link := &dnsv1.Link{Name: q.Key, Source: dnsv1.Source_SOURCE_CACHE}
	defer i.reportLink(link)
	e, stale, owner := c.peek(q.Key, q.Type, i.At, out)
	survey := i.Walk.Survey()
	if survey != nil || e != nil && i.AllDraws && e.Decision.IsRandom() && i.Walk.Fork(2) == 1 {
		e = nil
		stale = nil
	}
	if e == nil {
		out.Asked = true
		if private == "" && !i.Set.Served(q.Key, i.At) {
			link.Source = dnsv1.Source_SOURCE_FOREIGN
			return message.Reply{Rcode: dns.RcodeRefused, Foreign: true}, ""
		}
		link.Source = dnsv1.Source_SOURCE_AUTHORITY
		if el := c.names[q.Key]; el != nil && survey == nil {
			if f := el.Value.(*cachedName).failure; f.Holds(i.At) {
				out.noteNextChange(f.until, i.At)
				link.Source, link.FailedUntil = dnsv1.Source_SOURCE_FAILURE, f.until
			}
		}
		if link.Source == dnsv1.Source_SOURCE_AUTHORITY {
			if e, _ = r.fetchFromAuthorities(i.First, i.Set, private, q, i.At, i.Walk, nil); e == nil {
				link.Source = dnsv1.Source_SOURCE_NONE
			} else {
				survey.NotePart(q.Key, &e.Answer.Answer, time.Duration(e.Expires-i.At))
			}
			if i.Visit != nil {
				for a := range r.cfg.Authorities {
					link.Faults = append(link.Faults, i.Set.FaultsOf(q.Key, a, i.At)...)
				}
			}
		}
		if e == nil && stale != nil {
			link.Source = dnsv1.Source_SOURCE_STALE
		}
		if e == nil && stale == nil {
			return message.Reply{Rcode: dns.RcodeServerFailure}, ""
		}
	}
	if i.Visit != nil {
		said := e
		if said == nil {
			said = stale
		}
		if said.Describe(link, said.From, said.Type, said.At); link.Source != dnsv1.Source_SOURCE_AUTHORITY {
			link.Cached = said.describe(owner)
		}
	}
	return buildReply(i.Set, q, i.At, e, stale, keepOrder)
}

// describe returns an entry in the form of an explanation. owner is the name under
// which it is cached.
func (e *entry) describe(owner string) *dnsv1.Cached {
	return &dnsv1.Cached{
		Name: owner, Type: dns.Type(e.Type).String(), Negative: e.RRset.Empty(),
		PlantedBy: e.By.String(), PlantedAt: e.At, ExpiresAt: e.Expires, KeepUntil: e.Keep,
	}
}

// peek finds a cached answer as lookup does, but without removing expired entries or updating the LRU
// order. It also returns the name under which the entry is cached, and lowers out.Next to the next expiry
// that could change the result. c.mu is held.
func (c *cache) peek(name string, qtype uint16, at int64, out *Inquired) (live, stale *entry, owner string) {
	for up, ok := name, true; ok; up, ok = zone.Parent(up) {
		el := c.names[up]
		if el == nil {
			continue
		}
		k := el.Value.(*cachedName)
		for e := range k.entries() {
			out.noteNextChange(e.Expires, at)
			out.noteNextChange(e.Keep, at)
		}
		e := k.usableEntry(qtype, len(up) == len(name), at)
		if e == nil {
			continue
		}
		if e.Live(at) {
			return e, nil, up
		}
		if stale == nil {
			stale, owner = e, up
		}
	}
	return nil, stale, owner
}
