package measure

import (
	"cmp"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
)

// StalenessIn measures the writes from first until last, which belong to a period.
func (s *Set) StalenessIn(period experiment.Period, first, last int64) staleness.Summary {
	if period == experiment.PeriodBefore {
		return s.Staleness.SummaryBefore(first, last)
	}
	return s.Staleness.SummaryBetween(first, last)
}

// worstStaleness returns the staleness of the slowest place that serves a group of requests, or nil.
func worstStaleness(s staleness.Summary, group string) (worst *Staleness) {
	for _, p := range s.Places {
		serves := p.DNS && group == history.DNS || !p.DNS && group == history.Edges
		if serves && p.Visible.Count() > 0 && (worst == nil || p.Quantile(1) > worst.Time) {
			worst = &Staleness{Time: p.Quantile(1), Resolution: p.Interval, Place: p.Name, IsLowerBound: p.IsLowerBound()}
		}
	}
	return worst
}

// DNSDelays holds the longest times, on the DNS clock, that a change can take without any fault.
type DNSDelays struct{ NameServers, Resolvers time.Duration }

// SetDNSDelays tells the Set which staleness is due to the DNS profile.
func (s *Set) SetDNSDelays(d DNSDelays) { s.dnsDelays.Store(&d) }

// unusualStaleness is like worstStaleness for the time of a fault, but ignores what the time before or the DNS profile explains.
// The time before is too short to show the profile's delays.
func (s *Set) unusualStaleness(periods map[experiment.Period]staleness.Summary, group string) *Staleness {
	var before time.Duration
	if worst := worstStaleness(periods[experiment.PeriodBefore], group); worst != nil {
		before = time.Duration(worst.Time)
	}
	delays := cmp.Or(s.dnsDelays.Load(), &DNSDelays{})
	isUsual := func(p *staleness.Place) bool {
		usual := before
		if _, isResolver := calls.ServerOfResolver(p.Name); isResolver {
			usual = max(before, delays.Resolvers)
		} else if p.DNS {
			usual = max(before, delays.NameServers)
		}
		return time.Duration(p.Quantile(1))-usual < max(time.Duration(p.Interval), noticeableDelay)
	}
	unusual := slices.DeleteFunc(slices.Clone(periods[experiment.PeriodDuring].Places), isUsual)
	return worstStaleness(staleness.Summary{Places: unusual}, group)
}
