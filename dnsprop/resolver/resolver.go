package resolver

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/authority"
	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/zone"
	"github.com/posternhq/postern/internal/clock"
)

// Config configures a Resolver.
type Config struct {
	// Zones returns the newest zones, whose settings give the DNS clock.
	Zones func() *zone.Set
	// Authorities are the authorities to ask; at least one.
	Authorities []*authority.Authority
	// Now is the wall clock; clock.Now if nil.
	Now func() time.Time
	// Pick returns the number, below n, of the authority to ask; rand.IntN if nil.
	Pick func(n int) int
	// Shuffle orders the addresses of an answer; rand.Shuffle if nil.
	Shuffle func(n int, swap func(i, j int))
	// Cache sets what is cached, and for how long.
	Cache Options
}

// VPC holds the rules for the resolver of a VPC.
type VPC struct {
	ID string
	// Region decides which latency record answers.
	Region string
	// Outage is the fault that has taken the region down, or "". The resolver then does not respond.
	Outage string
	// Without DNSSupport, the resolver refuses all queries. Private zones require
	// DNSHostnames, too.
	DNSSupport, DNSHostnames bool
	Subnets                  []Subnet
	Zones                    []PrivateZone
	Forward                  []ForwardRule
}

// Subnet maps the source addresses of clients to their availability zone.
type Subnet struct {
	AZ      string
	Sources netip.Prefix
}

// PrivateZone is a private DNS zone of a VPC, which applies from the DNS time From. In the zone of a VPC
// endpoint, the zone's name and every name below it resolve to Addresses.
type PrivateZone struct {
	// Name is in lower case, with a trailing dot.
	Name      string
	Addresses []netip.Addr
	TTL       time.Duration
	From      int64
	// Hosted is the id of a user's private hosted zone, whose records are looked up in the zone.Set. It is
	// empty for the zone of a VPC endpoint, which has Addresses instead.
	Hosted string
	// Endpoint is the ID of the VPC endpoint that has the Addresses.
	Endpoint string
}

// Resolver is the resolver of one VPC, or the public one.
type Resolver struct {
	// cfg is the initial configuration. Read the cache options from the field options instead of cfg.Cache,
	// because they can change.
	cfg     Config
	options atomic.Pointer[Options]
	rules   atomic.Pointer[rules]
	// lastWallTime is a recent reading of the wall clock, in Unix nanoseconds, with which checkClock detects that
	// the clock was set back.
	lastWallTime atomic.Int64
}

// rules is the state that Install replaces atomically: the VPC's settings, the sorted names of its
// availability zones, and the caches of each zone in the same order.
type rules struct {
	vpc    VPC
	zones  []string
	caches []caches
}

// Public returns the resolver outside every VPC.
func Public(cfg Config) *Resolver {
	return New(cfg, VPC{DNSSupport: true})
}

// New returns the resolver of a VPC.
func New(cfg Config, vpc VPC) *Resolver {
	if cfg.Now == nil {
		cfg.Now = clock.Now
	}
	if cfg.Pick == nil {
		cfg.Pick = rand.IntN
	}
	if cfg.Shuffle == nil {
		cfg.Shuffle = rand.Shuffle
	}
	r := &Resolver{cfg: cfg}
	r.Keep(cfg.Cache)
	r.Install(vpc)
	return r
}

// Keep changes the cache options. Cached answers keep their expiry, but a smaller
// capacity evicts some of them. Keep and Install must not be called concurrently.
func (r *Resolver) Keep(o Options) {
	o.Capacity = cmp.Or(o.Capacity, DefaultCapacity)
	r.options.Store(&o)
	if rules := r.rules.Load(); rules != nil {
		for c := range rules.allCaches() {
			c.resize(o.Capacity)
		}
	}
}

// Install replaces the rules of the VPC at once. Availability zones that remain
// keep their caches. Install and Keep must not be called concurrently.
func (r *Resolver) Install(vpc VPC) {
	next := &rules{vpc: vpc, zones: availabilityZones(vpc)}
	for _, az := range next.zones {
		next.caches = append(next.caches, r.rules.Load().cachesInZone(az).withPrivateZones(vpc.Zones, r.options.Load().Capacity))
	}
	r.rules.Store(next)
}

// checkClock empties the caches if the clock was set back, because their answers would otherwise outlive
// their TTLs. It returns the wall-clock time. The caller must not hold a cache's lock.
func (r *Resolver) checkClock() time.Time {
	seen := r.lastWallTime.Load()
	now := r.cfg.Now()
	passed := time.Duration(now.UnixNano() - seen)
	if passed < -clock.SetBackThreshold {
		r.Flush()
	}
	if passed.Abs() > clock.SetBackThreshold {
		r.lastWallTime.Store(now.UnixNano())
	}
	return now
}

// Respond implements message.Responder.
func (r *Resolver) Respond(q message.Query) message.Reply {
	rules := r.rules.Load()
	if rules.vpc.Outage != "" {
		return message.Reply{Silent: true}
	}
	if !rules.vpc.DNSSupport {
		return message.Reply{Rcode: dns.RcodeRefused, Errors: extendedErrors(dns.ExtendedErrorCodeProhibited, "no DNS support in this VPC")}
	}
	var live liveQuery
	reply := followCNAMEs(q, func(q message.Query) (message.Reply, string) { return r.answerName(rules, q, &live) })
	reply.Delay = live.delay
	reply.Recursion = true
	return reply
}

// followCNAMEs answers a question and follows CNAMEs, up to maxCNAMEs of them. It calls step for each name; step
// returns the reply for that name and, if the name is a CNAME, its target.
func followCNAMEs(q message.Query, step func(message.Query) (reply message.Reply, follow string)) message.Reply {
	reply, follow := step(q)
	for range maxCNAMEs {
		if follow == "" {
			break
		}
		next := q
		next.Name, next.Key = follow, follow
		last, to := step(next)
		// Keep the CNAMEs collected so far, unless the chain ends in SERVFAIL. Even then, keep them if the
		// rest of the query can be forwarded (Foreign).
		if last.Rcode != dns.RcodeServerFailure || last.Foreign {
			last.Answer = append(reply.Answer, last.Answer...)
		}
		if len(last.Errors) == 0 {
			last.Errors = reply.Errors
		}
		if last.Foreign {
			last.Next = follow
		}
		reply, follow = last, to
	}
	if follow != "" {
		reply = message.Reply{Rcode: dns.RcodeServerFailure, Errors: extendedErrors(dns.ExtendedErrorCodeOther, "too many CNAME records")}
	}
	return reply
}

// maxCNAMEs bounds the CNAMEs of an answer.
const maxCNAMEs = 8

func extendedErrors(code uint16, text string) []message.ExtendedError {
	return []message.ExtendedError{{Code: code, Text: text}}
}

// responseFacts converts the entry to the input for building a DNS response. left is its remaining lifetime in
// nanoseconds.
func (e *entry) responseFacts(set *zone.Set, left int64) message.Facts {
	remaining := set.Clock.WallTTLSeconds(time.Duration(max(left, 0)))
	facts := e.Facts(remaining, remaining)
	facts.Minimum = set.Clock.WallTTLSeconds(e.NegativeTTL)
	return facts
}

// answerName answers one link of a chain of CNAMEs, and returns the name with which to
// continue.
func (r *Resolver) answerName(rules *rules, q message.Query, live *liveQuery) (reply message.Reply, follow string) {
	set := r.cfg.Zones()
	at := set.At(r.checkClock())
	if rule := rules.forwardingRule(q.Key, at); rule != nil {
		return rule.forwardReply(), ""
	}
	caches := rules.cachesFor(q.Source)
	p := rules.privateZoneFor(q.Key, at)
	switch {
	case p == nil:
		return r.resolveWithCache(caches.public, "", q, live)
	case p.Hosted == "":
		r.countFaultHits(set, q.Key, at)
		if why := r.outageErrors(set, q.Key, at, live); why != nil {
			return message.Reply{Rcode: dns.RcodeServerFailure, Errors: why}, ""
		}
		return p.responseFacts(set, at).Reply(q, r.cfg.Shuffle), ""
	}
	return r.resolveWithCache(caches.hosted[p.Hosted], p.Hosted, q, live)
}

// resolveWithCache answers from the cache c, or asks an authority and stores the answer. For a name outside all
// zones, the reply has Foreign set. c is the cache for public names or for one private zone.
func (r *Resolver) resolveWithCache(c *cache, private string, q message.Query, live *liveQuery) (reply message.Reply, follow string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Read the clock while holding the cache's lock. Otherwise Resolver.Stale could report that the cache
	// has no outdated answers just before this query stores an answer from an earlier time.
	set := r.cfg.Zones()
	at := set.At(r.cfg.Now())
	e, stale := c.lookup(q.Key, q.Type, at)
	if e == nil {
		if private == "" && !set.Served(q.Key, at) {
			return message.Reply{Rcode: dns.RcodeRefused, Foreign: true}, ""
		}
		c.lookups.countMiss(c.hasRecentFailure(q.Key, at), stale != nil)
		var why []message.ExtendedError
		if e, why = r.fetchAndStore(c, set, private, q, at, stale != nil, live); e == nil && stale == nil {
			return message.Reply{Rcode: dns.RcodeServerFailure, Errors: why}, ""
		}
	} else {
		c.lookups.Hits++
	}
	if e != nil && e.Old(at) && r.options.Load().Prefetch {
		// The client does not wait for a prefetch.
		r.fetchAndStore(c, set, private, q, at, false, &liveQuery{})
	}
	return buildReply(set, q, at, e, stale, r.cfg.Shuffle)
}

// buildReply builds the reply from an unexpired or newly fetched entry or, if there is none, from a stale entry.
func buildReply(
	set *zone.Set, q message.Query, at int64, e, stale *entry, shuffle func(int, func(i, j int)),
) (reply message.Reply, follow string) {
	left := int64(StaleTTL)
	var staleness []message.ExtendedError
	switch {
	case e != nil:
		left = e.Expires - at
	case stale.Exists:
		e, staleness = stale, extendedErrors(dns.ExtendedErrorCodeStaleAnswer, "")
	default:
		e, staleness = stale, extendedErrors(dns.ExtendedErrorCodeStaleNXDOMAINAnswer, "")
	}
	if e.Cut != "" {
		// The name is delegated to name servers outside Postern. For a public zone, set Foreign, so that
		// the query is forwarded to the upstream resolver if there is one. Do not forward for a private
		// zone, which the upstream resolver would not know.
		return message.Reply{
			Rcode: dns.RcodeServerFailure, Foreign: !e.Zone.Private(),
			Errors: extendedErrors(dns.ExtendedErrorCodeNoReachableAuthority, "the name servers of "+e.Cut+" are not asked"),
		}, ""
	}
	facts := e.responseFacts(set, left)
	if e.Follow != "" {
		return message.Reply{Answer: facts.Records(q.Name), Errors: staleness}, e.Follow
	}
	reply = facts.Reply(q, shuffle)
	reply.Errors = staleness
	return reply, ""
}

// fetchAndStore asks an authority, and stores its answer or the failure. It returns nil and
// the reason if all authorities fail, or failed recently. hasStale means that a stale
// answer is available instead. c.mu is held.
func (r *Resolver) fetchAndStore(
	c *cache, set *zone.Set, private string, q message.Query, at int64, hasStale bool, live *liveQuery,
) (*entry, []message.ExtendedError) {
	if c.hasRecentFailure(q.Key, at) {
		return nil, extendedErrors(dns.ExtendedErrorCodeCachedError, "")
	}
	r.countFaultHits(set, q.Key, at)
	e, why := r.fetchFromAuthorities(r.cfg.Pick(len(r.cfg.Authorities)), set, private, q, at, nil, live)
	if e == nil {
		c.recordFailure(q.Key, at, hasStale)
		return nil, why
	}
	c.store(q.Key, q.Type, e)
	return e, nil
}

// fetchFromAuthorities returns the authorities' answer, starting with the authority numbered first. If none answers, it
// returns nil and the reason.
func (r *Resolver) fetchFromAuthorities(
	first int, set *zone.Set, private string, q message.Query, at int64, walk *zone.Walk, live *liveQuery,
) (*entry, []message.ExtendedError) {
	from, z, why := r.findAnsweringAuthority(first, set, private, q.Key, at, live)
	if z == nil {
		return nil, why
	}
	answer := r.cfg.Authorities[from].AskIn(set, z, q.Key, q.Type, at, zone.Client{Region: r.rules.Load().vpc.Region, Walk: walk})
	return &entry{Answer: answer, Span: r.cacheSpan(answer, q, at), Type: q.Type, From: from, By: q.Source}, nil
}

// findAnsweringAuthority returns the name server that answers a query, and the zone from which it answers. The argument
// first is the number of the server to try first. Servers that are down, fail, or lack the zone are
// skipped. If none answers, it returns a nil zone and the reason. Skipping a server takes no time, because a
// real timeout would run on the wall clock, not on the simulated DNS clock.
func (r *Resolver) findAnsweringAuthority(
	first int, set *zone.Set, private, name string, at int64, live *liveQuery,
) (from int, z *zone.Zone, why []message.ExtendedError) {
	n := len(r.cfg.Authorities)
	from = first
	reached := false
	for range n {
		a := r.cfg.Authorities[from]
		switch live.conditionOf(a, set, name, at) {
		case zone.Answering:
			if z = a.Zone(set, private, name, at); z != nil {
				return from, z, nil
			}
			reached = true
		case zone.Failing:
			reached = true
		}
		from = (from + 1) % n
	}
	return 0, nil, noAnswerErrors(reached)
}

// cacheSpan returns how long an answer to q may be cached. The SOA and NS records at
// the apex of Postern's own zones have the TTL of the SOA record, like a negative
// answer.
func (r *Resolver) cacheSpan(a authority.Answer, q message.Query, at int64) Span {
	if !a.RRset.Empty() && (a.Zone.Hosted() || q.Type == dns.TypeA || q.Type == dns.TypeANY) {
		return r.options.Load().Span(at, true, a.TTL)
	}
	return r.options.Load().Span(at, false, a.NegativeTTL)
}

// Stale returns the last instant at which a cache may still answer for one of a change's record sets with
// data older than the change, or 0 if no cache can.
func (r *Resolver) Stale(c *zone.Change, at int64) int64 {
	r.checkClock()
	var last int64
	for _, caches := range r.rules.Load().caches {
		last = max(last, caches.changeStaleUntil(c, at))
	}
	return last
}

// StaleIn returns the time until which the caches of one availability zone may answer with data older than
// the change c, or 0 if they cannot.
func (r *Resolver) StaleIn(az string, c *zone.Change, at int64) int64 {
	r.checkClock()
	return r.rules.Load().cachesInZone(az).changeStaleUntil(c, at)
}

// Flush removes all cached answers.
func (r *Resolver) Flush() {
	for c := range r.rules.Load().allCaches() {
		c.flush()
	}
}
