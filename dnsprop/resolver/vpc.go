package resolver

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/zone"
)

// availabilityZones returns the availability zones of the VPC, sorted. If the VPC
// has no subnet, and for the public resolver, there is one with an empty name.
func availabilityZones(vpc VPC) []string {
	var zones []string
	for _, s := range vpc.Subnets {
		zones = append(zones, s.AZ)
	}
	slices.Sort(zones)
	if zones = slices.Compact(zones); len(zones) == 0 {
		zones = []string{""}
	}
	return zones
}

// caches holds the caches of an availability zone: one for public names, and one
// for each private zone of a user. Names in a private zone are independent of
// public names with the same spelling.
type caches struct {
	public *cache
	// hosted holds the cache of each private hosted zone, by the zone's ID.
	hosted map[string]*cache
}

// withPrivateZones returns the caches for an updated list of private zones. It keeps the public cache and the caches of
// zones that are still listed, and creates those that are missing.
func (s caches) withPrivateZones(zones []PrivateZone, capacity int) caches {
	next := caches{public: s.public, hosted: map[string]*cache{}}
	if next.public == nil {
		next.public = newCache(capacity)
	}
	for _, z := range zones {
		if z.Hosted == "" {
			continue
		}
		next.hosted[z.Hosted] = s.hosted[z.Hosted]
		if next.hosted[z.Hosted] == nil {
			next.hosted[z.Hosted] = newCache(capacity)
		}
	}
	return next
}

func (s *rules) allCaches() iter.Seq[*cache] {
	return func(yield func(*cache) bool) {
		for _, caches := range s.caches {
			for c := range caches.allCaches() {
				if !yield(c) {
					return
				}
			}
		}
	}
}

func (s caches) allCaches() iter.Seq[*cache] {
	return func(yield func(*cache) bool) {
		if !yield(s.public) {
			return
		}
		for _, c := range s.hosted {
			if !yield(c) {
				return
			}
		}
	}
}

// changeStaleUntil returns the time until which any of the caches may serve data from before the change c, or 0 if
// none can.
func (s caches) changeStaleUntil(c *zone.Change, at int64) (last int64) {
	own := s.public
	if c.Zone.Private {
		own = s.hosted[c.Zone.ID]
	}
	if own == nil {
		return 0
	}
	last = own.dependentsStaleUntil(c, dependenciesOn(c, true), at)
	for i := range c.Records {
		last = max(last, own.staleUntil(zone.Version{Change: c, Ordinal: i}, at))
	}
	if !c.Zone.Private && len(s.hosted) > 0 {
		touched := dependenciesOn(c, false)
		for _, other := range s.hosted {
			last = max(last, other.dependentsStaleUntil(c, touched, at))
		}
	}
	return last
}

// Sees reports whether a change is visible through the resolver. A change to a user's private zone is
// visible only if the zone is associated with the VPC. A change to public names is visible unless private
// zones hide all of those names.
func (r *Resolver) Sees(c *zone.Change, at int64) bool {
	rules := r.rules.Load()
	if c.Zone.Private {
		return rules.caches[0].hosted[c.Zone.ID] != nil
	}
	return slices.ContainsFunc(c.Records, func(record zone.Record) bool { return rules.privateZoneFor(record.Name, at) == nil })
}

// cachesInZone returns the caches of an availability zone; empty caches if there is no such
// zone.
func (s *rules) cachesInZone(az string) caches {
	if s != nil {
		for i, name := range s.zones {
			if name == az {
				return s.caches[i]
			}
		}
	}
	return caches{}
}

// cachesFor returns the caches of the client's availability zone.
func (s *rules) cachesFor(source netip.Addr) caches { return s.cachesInZone(s.zoneOf(source)) }

// zoneOf returns the availability zone of a client. A client from outside the VPC uses the first zone.
func (s *rules) zoneOf(source netip.Addr) string {
	source = source.Unmap()
	for _, subnet := range s.vpc.Subnets {
		if subnet.Sources.Contains(source) {
			return subnet.AZ
		}
	}
	return s.zones[0]
}

// privateZoneFor returns the most specific private zone that contains a name. There is
// no fallback to public names: a name that the zone lacks does not exist for the
// VPC.
func (s *rules) privateZoneFor(name string, at int64) *PrivateZone {
	if !s.vpc.DNSHostnames || len(s.vpc.Zones) == 0 {
		return nil
	}
	for up, ok := name, true; ok; up, ok = zone.Parent(up) {
		for i := range s.vpc.Zones {
			p := &s.vpc.Zones[i]
			if p.Name == up && p.From <= at {
				return p
			}
		}
	}
	return nil
}

// responseFacts returns the response data for a name in a VPC endpoint's private zone. Every name gets the same
// addresses, because the zone's apex and its wildcard record both hold them (RFC 4592).
func (p *PrivateZone) responseFacts(set *zone.Set, at int64) message.Facts {
	negative := set.Clock.WallTTLSeconds(set.NegativeTTL)
	return message.Facts{
		Apex:   p.Name,
		Exists: true,
		// No resolver caches this zone, so the choice of a name server would only make answers flicker.
		Addresses: set.Health.HealthyAddresses(p.Endpoint, p.Addresses, 0, at),
		TTL:       set.Clock.WallTTLSeconds(min(p.TTL, set.PositiveTTL)),
		Serial:    1,
		SOATTL:    negative,
		Minimum:   negative,
	}
}
