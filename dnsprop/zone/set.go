package zone

import (
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Set is an immutable snapshot of all zones, with the settings that apply to lookups. The zero Set has no
// zones.
type Set struct {
	Clock propagation.Clock
	// PositiveTTL caps the TTL of Postern's own records, so that switching to a
	// profile without caches ends caching. NegativeTTL is the TTL of negative answers.
	PositiveTTL, NegativeTTL time.Duration
	// Faults are the active DNS faults. Lookups use only those that affect queries; the effects of lost,
	// reordered and lagging changes are stored in the changes themselves. The slice must not be modified.
	Faults []*statev1.DnsFault
	// Serials is added to the SOA serials of all zones. A serial counts a zone's changes, so this offset
	// keeps it from falling when old changes are deleted.
	Serials uint32
	// Health says which interfaces of endpoints and load balancers are left out of answers.
	Health Health
	// Checks holds the status of Route 53 health checks, by ID. An unknown check is healthy and settled. The map must
	// not be modified.
	Checks map[string]CheckStatus
	// Targets holds the health that an alias inherits from its target, besides that of the target's interfaces. The keys
	// are the DNS names of load balancers, and the apexes of the regions' zones for APIs.
	Targets map[string]Timeline
	// UnhealthyRecords lets a Set outside a DNS server use that server's view of health, for lookups of one name. The
	// keys are records in the words of Decision.Choices.
	UnhealthyRecords map[string]bool
	// Seed determines the draws of weighted and multivalue records.
	Seed uint64

	zones map[string]*Zone
	// public and private hold the users' hosted zones. Public zones are keyed by name, and private zones by
	// ID.
	public, private map[string]*Zone
}

// At converts a wall time to an instant of the DNS clock.
func (s *Set) At(wall time.Time) int64 { return s.Clock.Now(wall).UnixNano() }

// Find returns the built-in zone that contains a canonical name, or nil.
func (s *Set) Find(name string) *Zone { return enclosingZone(s.zones, name) }

// Serving returns the public zone from which a name server answers queries for a canonical name, or nil if
// there is none. The built-in zones take precedence over users' hosted zones, which cannot be at or above
// them.
func (s *Set) Serving(name string, authority int, at int64) *Zone {
	if z := s.Find(name); z != nil || len(s.public) == 0 {
		return z
	}
	for up, ok := name, true; ok; up, ok = Parent(up) {
		if z := s.public[up]; z != nil && z.Present(authority, at) {
			return z
		}
	}
	return nil
}

// Served reports whether some authority has a zone for a canonical name.
func (s *Set) Served(name string, at int64) bool {
	for authority := range propagation.Authorities {
		if s.Serving(name, authority, at) != nil {
			return true
		}
	}
	return false
}

// TTL returns how long resolvers may cache a record set of the zone z. In Postern's own zones, PositiveTTL
// caps the TTL. In users' zones the record's TTL applies, unless PositiveTTL is 0, which turns caching off.
func (s *Set) TTL(z *Zone, r RRset) time.Duration {
	if z.Hosted() && s.PositiveTTL > 0 {
		return r.TTL
	}
	return min(r.TTL, s.PositiveTTL)
}

// Private returns a user's private zone, nil if no change of it is known.
func (s *Set) Private(id string) *Zone { return s.private[id] }

// Condition is how an authority treats a query while a fault is in force.
type Condition int

// The conditions of an authority, in ascending severity.
const (
	Answering Condition = iota
	// Failing means that the name server answers SERVFAIL.
	Failing
	// Down means that the name server does not answer.
	Down
)

// Condition returns the condition of an authority for a canonical name at an
// instant. It ignores degradations, which are drawn for each query, and does not allocate.
func (s *Set) Condition(name string, authority int, at int64) Condition {
	worst := Answering
	for _, f := range s.Faults {
		c := Answering
		switch f.GetKind() {
		case propagation.FaultDown:
			c = Down
		case propagation.FaultServfail:
			c = Failing
		}
		if c > worst && propagation.IsFaultActive(f, at) && propagation.AppliesToAuthority(f, authority) &&
			propagation.AppliesToName(f, name) {
			worst = c
		}
	}
	return worst
}

// Zones returns the number of Postern's own zones.
func (s *Set) Zones() int { return len(s.zones) }

// Apexes returns the names of Postern's own zones, sorted.
func (s *Set) Apexes() []string { return slices.Sorted(maps.Keys(s.zones)) }

// enclosingZone returns the zone with the longest name that equals name or is a parent
// of it.
func enclosingZone[T any](zones map[string]*T, name string) *T {
	if len(zones) == 0 {
		return nil
	}
	for {
		if z := zones[name]; z != nil {
			return z
		}
		var ok bool
		if name, ok = Parent(name); !ok {
			return nil
		}
	}
}

// Parent removes the first label of a canonical name. It returns false at the root.
// A dot within a label is escaped in presentation form, and does not end the label.
func Parent(name string) (parent string, ok bool) {
	for i := 0; i < len(name)-1; i++ {
		switch name[i] {
		case '\\':
			// Skip the escaped byte. That is enough even for a \DDD escape, because its other digits cannot
			// be dots.
			i++
		case '.':
			return name[i+1:], true
		}
	}
	return "", false
}

// builtinApexes returns the names of Postern's own zones in a region. The first zone holds the names of APIs and
// aliases, and the second those of VPC endpoints. In a partition with another domain, the same two zones
// below amazonaws.com are added, because stored changes may still have names there.
func builtinApexes(region string) []string {
	all := []string{partition.APIDomain(region) + ".", partition.EndpointDomain(region) + "."}
	for _, former := range []string{"execute-api." + region + ".amazonaws.com.", "execute-api." + region + ".vpce.amazonaws.com."} {
		if !slices.Contains(all, former) {
			all = append(all, former)
		}
	}
	return all
}
