package calls

import (
	"cmp"
	"iter"
	"slices"

	"github.com/posternhq/postern/chaos/history"
)

// The edges also report the requests that a backend sends to an API while it serves a client. No header links the two,
// so this file sorts the requests by their addresses and their times.

// origin says who has sent a request.
type origin int

const (
	// fromClient is a request that no other request can have caused.
	fromClient origin = iota
	// fromEither is a request that began and ended while a backend served a request to another method.
	fromEither
	// fromBackend is a request from a backend's own address that began while a backend served another request.
	fromBackend
)

// maxRecent limits the requests whose origins are still open, because the request that caused one ends later.
const maxRecent = 1 << 14

// Address is an address in a VPC.
type Address struct{ VPC, IP string }

type method struct{ api, route string }

// share identifies the requests of one origin to one edge. It has a method only if the origin is fromEither.
type share struct {
	origin origin
	edge   string
	method method
}

// userRequests counts the user's requests by their origins.
type userRequests struct {
	backends map[Address]bool
	// recent holds the latest requests, and settled and backendFailures describe the earlier ones.
	recent          []history.Line
	settled         requestLogs[share]
	backendFailures []int64
}

func (u *userRequests) add(l history.Line) {
	u.recent = append(u.recent, l)
	if len(u.recent) < maxRecent {
		return
	}
	u.backendFailures = u.count(&u.settled, maxRecent/2, nil)
	u.recent = slices.Delete(u.recent, 0, maxRecent/2)
}

// count adds the first n recent requests to shares. It returns the failures of backends up to those requests.
func (u *userRequests) count(shares *requestLogs[share], n int, inFlight []history.Line) (backendFailures []int64) {
	backendFailures = slices.Clone(u.backendFailures)
	for i, origin := range u.originsOf(slices.Concat(u.recent, inFlight))[:n] {
		l := u.recent[i]
		key := share{origin: origin, edge: l.Target}
		switch {
		case origin == fromEither:
			key.method = method{l.Key, l.Value}
		case origin == fromBackend && l.Outcome != history.OK && len(backendFailures) < maxRecent:
			backendFailures = append(backendFailures, l.Return)
		}
		shares.add(key, sampleOf(l))
	}
	return backendFailures
}

// logsOf yields the requests of a group, without those that are known to be a backend's. A share can occur twice.
func (u *userRequests) logsOf(group string, inFlight []history.Line) iter.Seq2[share, *requestLog] {
	var recent requestLogs[share]
	u.count(&recent, len(u.recent), inFlight)
	return func(yield func(share, *requestLog) bool) {
		for _, shares := range []requestLogs[share]{u.settled, recent} {
			for key, log := range shares {
				isSelected := key.origin != fromBackend && (group == Own || group == UserGroupOf(key.edge))
				if isSelected && !yield(key, log) {
					return
				}
			}
		}
	}
}

func (u *userRequests) originsOf(lines []history.Line) []origin {
	byStart := make([]int, len(lines))
	for i := range byStart {
		byStart[i] = i
	}
	slices.SortFunc(byStart, func(a, b int) int { return cmp.Compare(lines[a].Call, lines[b].Call) })
	origins := make([]origin, len(lines))
	var causes possibleCauses
	for _, i := range byStart {
		l := &lines[i]
		hasBackendAddress := u.backends[Address{l.Client, l.Source}]
		switch {
		case hasBackendAddress && l.Call < causes.last.end:
			origins[i] = fromBackend
			continue
		case l.Return < causes.endExcept(method{l.Key, l.Value}):
			origins[i] = fromEither
		}
		// A function that is invoked without an API is a client, and its requests must not hide one another.
		if !l.SelfContained && !hasBackendAddress {
			causes.add(cause{method{l.Key, l.Value}, l.Return})
		}
	}
	return origins
}

type cause struct {
	method method
	end    int64
}

// possibleCauses holds the request that ends last, and the one that ends last among the other methods.
type possibleCauses struct{ last, other cause }

func (p *possibleCauses) add(c cause) {
	switch {
	case c.method == p.last.method:
		p.last.end = max(p.last.end, c.end)
	case c.end > p.last.end:
		p.other = p.last
		p.last = c
	case c.end > p.other.end:
		p.other = c
	}
}

func (p *possibleCauses) endExcept(m method) int64 {
	if p.last.method == m {
		return p.other.end
	}
	return p.last.end
}

// statsOf returns the statistics of a group, without the requests that are known to be a backend's.
func (u *userRequests) statsOf(group string, w Window, inFlight []history.Line) (all Stats) {
	shares := map[share]Stats{}
	for key, log := range u.logsOf(group, inFlight) {
		s := log.statsIn(w)
		s.merge(shares[key])
		shares[key] = s
	}
	var certain Stats
	var uncertain []Stats
	for key, s := range shares {
		all.merge(s)
		if key.origin == fromClient {
			certain.merge(s)
		} else {
			uncertain = append(uncertain, s)
		}
	}
	if len(uncertain) == 0 {
		return all
	}
	worst := certain
	slices.SortFunc(uncertain, func(a, b Stats) int { return cmp.Compare(b.ErrorRate(), a.ErrorRate()) })
	for _, s := range uncertain {
		if s.ErrorRate() > worst.ErrorRate() {
			worst.merge(s)
		}
	}
	all.Readings = &Readings{Certain: certain, Worst: worst}
	return all
}

// Readings holds two choices of the clients' requests, if some requests may be either a client's or a backend's.
type Readings struct {
	// Certain has none of those requests, and Worst has those to the methods that raise the error rate.
	Certain, Worst Stats
}

// SetBackends sets the addresses that only functions use.
func (t *Tally) SetBackends(addresses map[Address]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.users.backends = addresses
}

// BackendFailures returns the times in the history at which the requests of backends have failed.
func (t *Tally) BackendFailures() []int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.users.count(&requestLogs[share]{}, len(t.users.recent), nil)
}
