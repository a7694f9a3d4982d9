package staleness

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/display/wording"
)

// Summary is the staleness that the load observed in one or more runs of an experiment.
type Summary struct {
	// Places lists the edges, and then the name servers and resolvers.
	Places []*Place
}

// Place is the staleness of one edge, name server or resolver. The times of the last two are on the DNS clock.
type Place struct {
	Name string
	DNS  bool
	// Visible is the distribution of the time from a commit until the place first gave a fresh answer, and
	// kept giving fresh answers. Each value includes the latency of that answer, and up to Interval, the time between
	// two requests. Probes use these upper bounds, so that an estimate never decides a pass. Reports use Quantile.
	Visible  calls.Durations
	Interval Duration
	// Overwritten counts the changes of DNS names that the next change replaced before they became visible.
	// Visible contains only a lower bound for each of them.
	Overwritten int
	// Pending counts the commits that the place has not shown yet. Visible contains at most a lower bound
	// for each of them.
	Pending int
	// Revoked is the longest time for which an edge still allowed a request after one of the Revocations.
	Revoked     Duration
	Revocations int
	// RevokedRequests counts the requests that were allowed although they were sent after a revocation.
	RevokedRequests int

	brackets brackets
	// estimated caches the estimate from brackets, or is nil.
	estimated *distribution
}

// ensurePlace returns the place with a name, and adds it if it is new.
func (s *Summary) ensurePlace(name string, dns bool) *Place {
	// Sorting by length first puts edge10 after edge9.
	wanted := &Place{Name: name, DNS: dns}
	i, found := slices.BinarySearchFunc(s.Places, wanted, func(a, b *Place) int {
		if a.DNS != b.DNS {
			if a.DNS {
				return 1
			}
			return -1
		}
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
	if !found {
		s.Places = slices.Insert(s.Places, i, wanted)
	}
	return s.Places[i]
}

// Merge adds the observations of another run.
func (s *Summary) Merge(other Summary) {
	for _, p := range other.Places {
		s.ensurePlace(p.Name, p.DNS).merge(p)
	}
}

func (p *Place) merge(other *Place) {
	p.Visible.Merge(other.Visible)
	p.Interval = max(p.Interval, other.Interval)
	p.Overwritten += other.Overwritten
	p.Pending += other.Pending
	p.Revoked = max(p.Revoked, other.Revoked)
	p.Revocations += other.Revocations
	p.RevokedRequests += other.RevokedRequests
	if p.brackets == nil {
		p.brackets = brackets{}
	}
	for b, commits := range other.brackets {
		p.brackets[b] += commits
	}
	p.estimated = nil
}

func (p *Place) distribution() distribution {
	if p.estimated == nil {
		p.estimated = new(p.brackets.estimate())
	}
	return *p.estimated
}

// Quantile estimates the commit-to-visible time that the given fraction of the commits did not exceed. It is the time
// at which FreshnessCurve reaches that fraction.
func (p *Place) Quantile(fraction float64) Duration {
	return Duration(p.distribution().quantile(fraction))
}

// DescribeQuantile formats Quantile for people. If the median is only known to be under the sampling interval, so is
// every other quantile below that interval, so that a row of quantiles never seems to decrease.
func (p *Place) DescribeQuantile(fraction float64) string {
	estimate := p.Quantile(fraction)
	if estimate < p.Interval && p.Quantile(0.5) == 0 {
		estimate = 0
	}
	return estimate.OrUnder(p.Interval)
}

// UpperBound returns a time that no commit exceeded, including the commits that no request followed closely. It returns
// nil if there is no such time.
func (p *Place) UpperBound() *Duration {
	if p.Visible.Count() == 0 || p.IsLowerBound() {
		return nil
	}
	return new(max(Duration(p.Visible.Quantile(1)), p.Quantile(1)))
}

// IsLowerBound reports whether the place's true times are longer than those of Quantile, because the load stopped
// asking before a slow change had become visible.
func (p *Place) IsLowerBound() bool {
	return p.Overwritten > 0 || p.distribution().isOpen()
}

// SlowestToRevoke returns the edge at which revoked access kept working for the longest time. It returns nil if no
// access was revoked.
func (s Summary) SlowestToRevoke() (longest *Place) {
	for _, p := range s.Places {
		if p.Revocations > 0 && (longest == nil || p.Revoked > longest.Revoked) {
			longest = p
		}
	}
	return longest
}

// DescribeRevocationDelay says how long revoked access kept working. It is empty if no access was revoked.
func (s Summary) DescribeRevocationDelay() string {
	switch p := s.SlowestToRevoke(); {
	case p == nil:
		return ""
	case p.Revoked == 0:
		return "No request that was sent after a revocation was allowed."
	default:
		requests := 0
		for _, edge := range s.Places {
			requests += edge.RevokedRequests
		}
		return fmt.Sprintf("Revoked access still worked for %s, the latest %v after its revocation, at %s.",
			wording.Counted(requests, "request"), p.Revoked, p.Name)
	}
}

// isSelectedBy reports whether a probe's target includes the place. The targets all and dns describe what clients see, so they
// omit the name servers.
func (p *Place) isSelectedBy(target string) bool {
	if !p.DNS {
		return slices.Contains([]string{p.Name, calls.All, history.Edges, experiment.Revoked}, target)
	}
	_, isResolver := calls.ServerOfResolver(p.Name)
	return slices.Contains(calls.NamesOfDNSPlace(p.Name), target) || isResolver && (target == calls.All || target == history.DNS)
}

// ProbeValue returns the value of an experiment's staleness probe. If unseen is not 0, the value is only a lower
// bound, because that many commits have not become visible.
func (s Summary) ProbeValue(probe experiment.Staleness) (value time.Duration, unseen int, err error) {
	var all Place
	for _, p := range s.Places {
		if p.isSelectedBy(probe.Of) {
			all.merge(p)
		}
	}
	unseen = all.Pending + all.Overwritten
	switch count := all.Visible.Count(); {
	case probe.Of == experiment.Revoked && all.Revocations == 0:
		return 0, 0, errors.New("the load has not revoked any access")
	case probe.Of == experiment.Revoked:
		return time.Duration(all.Revoked), unseen, nil
	case count == 0:
		return 0, 0, fmt.Errorf("the load has observed no change at %s", probe.Of)
	}
	return all.Visible.Quantile(probe.Quantile), unseen, nil
}

// MarshalJSON implements json.Marshaler. It lists the edges, then each DNS server with the figures of its resolver, and
// then the name servers and resolvers.
func (s Summary) MarshalJSON() ([]byte, error) {
	type place struct {
		Name            string    `json:"place"`
		Commits         int       `json:"commits"`
		P50             Duration  `json:"p50_ms"`
		P90             Duration  `json:"p90_ms"`
		P99             Duration  `json:"p99_ms"`
		Max             Duration  `json:"max_ms"`
		UpperBound      *Duration `json:"upper_bound_ms,omitempty"`
		Interval        Duration  `json:"resolution_ms"`
		Overwritten     int       `json:"overwritten,omitempty"`
		LowerBound      bool      `json:"lower_bound"`
		Revoked         *Duration `json:"revoked_ms,omitempty"`
		RevokedRequests *int      `json:"revoked_requests,omitempty"`
		Curve           []Point   `json:"t_visibility"`
	}
	out := struct {
		Revoked *Duration `json:"revoked_ms"`
		Places  []place   `json:"places"`
	}{Places: []place{}}
	if p := s.SlowestToRevoke(); p != nil {
		out.Revoked = &p.Revoked
	}
	var dnsPlaces []place
	for _, p := range s.Places {
		one := place{
			Name:        p.Name,
			Commits:     p.Visible.Count(),
			P50:         p.Quantile(0.5),
			P90:         p.Quantile(0.9),
			P99:         p.Quantile(0.99),
			Max:         p.Quantile(1),
			UpperBound:  p.UpperBound(),
			Interval:    p.Interval,
			Overwritten: p.Overwritten,
			LowerBound:  p.IsLowerBound(),
			Curve:       p.FreshnessCurve(),
		}
		if p.Revocations > 0 {
			one.Revoked = &p.Revoked
			one.RevokedRequests = &p.RevokedRequests
		}
		if !p.DNS {
			out.Places = append(out.Places, one)
			continue
		}
		dnsPlaces = append(dnsPlaces, one)
		if server, isResolver := calls.ServerOfResolver(p.Name); isResolver {
			one.Name = server
			out.Places = append(out.Places, one)
		}
	}
	out.Places = append(out.Places, dnsPlaces...)
	return json.Marshal(out)
}
