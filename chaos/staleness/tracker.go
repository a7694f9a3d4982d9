package staleness

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
)

// Tracker measures staleness from the history of an experiment's load. The zero value is ready for use, and
// is safe for concurrent use.
//
// A write counts as committed when its client receives the acknowledgment. A response of an edge is fresh
// if it comes from that write's version or a later one. A DNS answer is fresh if it agrees with the latest
// write that added or removed the name.
type Tracker struct {
	mu sync.Mutex
	// commits contains all acknowledged writes.
	commits []commit
	// revocations contains the deployments that deny access, by the Key of their API.
	revocations map[string][]commit
	// associations contains the writes that may have added or removed a DNS name, by the id of their API.
	associations map[string][]history.Line
	// responses contains the requests to each edge.
	responses map[string][]observation
	// allowedRequests contains the requests that a policy allowed, by edge and by the Key of their API.
	allowedRequests map[placeAndAPI][]observation
	// dnsAnswers contains the queries for the names of associations, by place and by the id of the API.
	// Their version is 1 if the name resolved.
	dnsAnswers map[placeAndAPI][]observation
	clock      dnsClock
	// now is the time of the latest line.
	now int64
}

// placeAndAPI is one API at one edge, name server or resolver.
type placeAndAPI struct{ place, api string }

type commit struct {
	at      int64
	version uint64
}

// observation is one request of the load.
type observation struct {
	sent, received int64
	// answered is false if the request got no usable response.
	answered bool
	version  uint64
}

// Add adds the next line of the history.
func (t *Tracker) Add(l history.Line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now = max(t.now, l.Return)
	if l.ViaService {
		// The client does not know which process responded.
		return
	}
	seen := observation{sent: l.Call, received: l.Return, answered: l.Version > 0, version: l.Version}
	switch l.Kind {
	case history.DNSClock:
		t.clock.add(l)
	case history.Write:
		t.addWrite(l)
	case history.Invoke, history.Enter:
		appendTo(&t.responses, l.Target, seen)
		if l.Kind == history.Enter && l.Value == history.Allowed && seen.answered {
			appendTo(&t.allowedRequests, placeAndAPI{l.Target, l.Key}, seen)
		}
	case history.Resolve, history.Lookup:
		// The name of an association begins with API-vpce-.
		if api, _, found := strings.Cut(l.Key, "-vpce-"); found {
			seen.answered = l.Outcome == history.OK
			if l.Value != "" {
				seen.version = 1
			}
			appendTo(&t.dnsAnswers, placeAndAPI{calls.DNSPlaceOf(l), api}, seen)
		}
	}
}

func (t *Tracker) addWrite(l history.Line) {
	if api, found := strings.CutPrefix(l.Key, history.Association); found && l.Outcome != history.Refused {
		appendTo(&t.associations, api, l)
	}
	if l.Outcome != history.OK || l.Version == 0 {
		return
	}
	t.commits = append(t.commits, commit{l.Return, l.Version})
	if l.Value == history.Denied {
		appendTo(&t.revocations, l.Key, commit{l.Return, l.Version})
	}
}

func appendTo[K comparable, V any](lists *map[K][]V, key K, value V) {
	if *lists == nil {
		*lists = map[K][]V{}
	}
	(*lists)[key] = append((*lists)[key], value)
}

// LatestLineTime returns the time of the latest line, for SummaryBetween.
func (t *Tracker) LatestLineTime() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.now
}

// Summary returns the staleness of each place so far.
func (t *Tracker) Summary() Summary { return t.SummaryBetween(0, never) }

// SummaryBetween is like Summary, but measures only the writes that were acknowledged from first until last.
func (t *Tracker) SummaryBetween(first, last int64) Summary {
	return t.SummaryUntil(first, last, never)
}

// SummaryBefore is like SummaryBetween, but also ignores the responses after last. A fault that begins then can hold back earlier
// writes, but that delay does not belong to the time before the fault.
func (t *Tracker) SummaryBefore(first, last int64) Summary {
	s := t.SummaryUntil(first, last, last)
	for _, p := range s.Places {
		p.Pending = 0
	}
	return s
}

// SummaryUntil is like SummaryBetween, but ignores the responses after lastResponse.
func (t *Tracker) SummaryUntil(first, last, lastResponse int64) Summary {
	received := func(all []observation) []observation {
		return slices.DeleteFunc(slices.Clone(sortBySent(all)), func(o observation) bool { return o.received > lastResponse })
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var s Summary
	selected := func(commits []commit) []commit {
		return slices.DeleteFunc(sortAndClampTimes(commits), func(c commit) bool { return c.at < first || c.at > last })
	}
	commits := selected(t.commits)
	for _, edge := range slices.Sorted(maps.Keys(t.responses)) {
		seen := received(t.responses[edge])
		p := s.ensurePlace(edge, false)
		p.Interval = p90Interval(seen)
		p.Pending += p.recordVisibility(commits, seen, 1)
	}
	for key, allowed := range t.allowedRequests {
		p := s.ensurePlace(key.place, false)
		p.addRevokedAccess(selected(t.revocations[key.api]), allowed)
	}
	for _, p := range s.Places {
		for _, list := range t.revocations {
			p.Revocations += len(selected(list))
		}
	}
	speed := cmp.Or(t.clock.speed(), 1)
	intervals := t.dnsIntervals()
	for key, answers := range t.dnsAnswers {
		p := s.ensurePlace(key.place, true)
		p.Interval = Duration(float64(intervals[key.place]) * speed)
		p.recordNameVisibility(t.associations[key.api], received(answers), speed, first, last)
	}
	return s
}

// dnsIntervals returns the time between two queries for the same name, by place. A resolver is asked for all names in turn.
// A name server is asked for a name only until it shows the name's change, so a single name has too few queries.
func (t *Tracker) dnsIntervals() map[string]Duration {
	intervals := map[string]Duration{}
	nameServers := map[string]calls.Durations{}
	for key, answers := range t.dnsAnswers {
		seen := sortBySent(answers)
		if _, isResolver := calls.ServerOfResolver(key.place); isResolver {
			intervals[key.place] = max(intervals[key.place], p90Interval(seen))
			continue
		}
		gaps := nameServers[key.place]
		gaps.Merge(gapsOf(seen))
		nameServers[key.place] = gaps
	}
	for place, gaps := range nameServers {
		intervals[place] = Duration(gaps.Quantile(0.9))
	}
	return intervals
}

// sortAndClampTimes returns commits sorted by version. It moves each commit's time back to that of any later version
// that was acknowledged earlier, so the result is sorted by time as well.
func sortAndClampTimes(commits []commit) []commit {
	sorted := slices.Clone(commits)
	slices.SortFunc(sorted, func(a, b commit) int { return cmp.Compare(a.version, b.version) })
	for i := len(sorted) - 2; i >= 0; i-- {
		sorted[i].at = min(sorted[i].at, sorted[i+1].at)
	}
	return sorted
}

func sortBySent(seen []observation) []observation {
	slices.SortStableFunc(seen, func(a, b observation) int { return cmp.Compare(a.sent, b.sent) })
	return seen
}

// p90Interval returns the 90th percentile of the time between consecutive requests.
func p90Interval(seen []observation) Duration {
	gaps := gapsOf(seen)
	return Duration(gaps.Quantile(0.9))
}

func gapsOf(seen []observation) (gaps calls.Durations) {
	for i := 1; i < len(seen); i++ {
		gaps.Add(fromMicroseconds(seen[i].sent - seen[i-1].sent))
	}
	return gaps
}

// addRevokedAccess adds the requests that an older version still allowed after a revocation.
func (p *Place) addRevokedAccess(revocations []commit, allowed []observation) {
	for _, request := range allowed {
		if i := countCommitsUpTo(revocations, request.version); i < len(revocations) && request.sent > revocations[i].at {
			p.RevokedRequests++
			p.Revoked = max(p.Revoked, Duration(fromMicroseconds(request.sent-revocations[i].at)))
		}
	}
}

func fromMicroseconds(us int64) time.Duration { return time.Duration(us) * time.Microsecond }
