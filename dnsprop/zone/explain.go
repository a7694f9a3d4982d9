package zone

import (
	"maps"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/propagation"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Upcoming returns the times at which a name server's answers can change without new input, in ascending
// order and starting after the given time. These are the times at which a change becomes visible or
// permanent, a change of health arrives, or a fault ends.
func (s *Set) Upcoming(authority int, after int64) []int64 {
	var all []int64
	for _, zones := range []map[string]*Zone{s.zones, s.public, s.private} {
		for _, z := range zones {
			instants := z.futureArrivals[authority]
			all = append(all, instants[countUpTo(instants, after):]...)
		}
	}
	for _, f := range s.Faults {
		if ends := f.GetEndsAt(); ends > after && propagation.AppliesToAuthority(f, authority) {
			all = append(all, ends)
		}
	}
	timelines := slices.Collect(maps.Values(s.Targets))
	for _, interfaces := range s.Health {
		timelines = slices.AppendSeq(timelines, maps.Values(interfaces))
	}
	for _, check := range s.Checks {
		timelines = append(timelines, check.Timeline)
	}
	for _, transition := range slices.Concat(timelines...) {
		if shown := transition.Shown[authority]; shown > after {
			all = append(all, shown)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Public returns the closest public zone that contains a canonical name, whether or
// not an authority has it; nil if there is none.
func (s *Set) Public(name string) *Zone {
	if z := s.Find(name); z != nil {
		return z
	}
	return enclosingZone(s.public, name)
}

// Affects reports whether a fault fails or delays any of an authority's queries for a canonical name.
func Affects(f *statev1.DnsFault, name string, authority int, at int64) bool {
	if !propagation.AffectsQueries(f) {
		return false
	}
	return propagation.IsFaultActive(f, at) && propagation.AppliesToAuthority(f, authority) && propagation.AppliesToName(f, name)
}

// FaultsOf returns the faults that fail or delay any of an authority's queries for a canonical name.
func (s *Set) FaultsOf(name string, authority int, at int64) []*dnsv1.FaultInForce {
	var all []*dnsv1.FaultInForce
	for _, f := range s.Faults {
		if Affects(f, name, authority, at) {
			all = append(all, &dnsv1.FaultInForce{
				Id:        propagation.FaultID(f),
				Authority: propagation.AuthorityName(authority),
				EndsAt:    f.GetEndsAt(),
			})
		}
	}
	return all
}

// ID returns the id of a user's zone. It is empty for Postern's own zones.
func (z *Zone) ID() string { return z.user.ID }

// Private reports whether only the resolvers of some VPCs may query the zone.
func (z *Zone) Private() bool { return z.user.Private }

// Decided returns the version of a record set that an authority serves at the time at, or the zero Version
// if no change has reached it.
func (z *Zone) Decided(name string, rtype uint16, authority int, at int64) Version {
	return z.historyOf(name, rtype).answerAt(authority, at).Version
}

// Hidden returns the changes to a record set that a name server does not serve yet, newest first. In the
// built-in zones, rtype is ignored, because each name has only one record set.
func (z *Zone) Hidden(name string, rtype uint16, authority int, at int64) []*Change {
	h := z.historyOf(name, rtype)
	if !z.Hosted() {
		h = z.historyOf(name, dns.TypeA)
	}
	shown := h.answerAt(authority, at).Version
	var hidden []*Change
	for _, v := range h {
		if v.Compare(shown) <= 0 {
			break
		}
		hidden = append(hidden, v.Change)
	}
	return hidden
}

// Lag returns by how much faults delay the arrival of the change at an authority.
func (c *Change) Lag(authority int) time.Duration { return c.lag[authority] }
