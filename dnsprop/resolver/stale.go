package resolver

import (
	"slices"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/zone"
)

// staleUntil returns the time until which the cache may serve data older than the given version of a record set,
// or 0 if it has no such data. For an unexpired entry, that is its expiry. An expired entry that is kept
// for serving stale can be replaced at any moment, so the result is then the time at which to check again.
//
// It covers the name and its ancestors, and dependentsStaleUntil covers all other names.
func (c *cache) staleUntil(than zone.Version, at int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := than.Change.Records[than.Ordinal]
	hosted := than.Change.Zone != zone.Ref{}
	var last int64
	for up, ok := r.Name, true; ok; up, ok = zone.Parent(up) {
		el := c.names[up]
		if el == nil {
			continue
		}
		k := el.Value.(*cachedName)
		for e := range k.entries() {
			switch {
			case up != r.Name:
				// This entry is for an ancestor of the changed name, and can be outdated too. Adding
				// a.b.example.com makes b.example.com exist, so an NXDOMAIN or a wildcard answer for
				// b.example.com becomes wrong.
				if !e.Exists || hosted && (!e.Others || e.Wildcard != "") {
					last = max(last, e.staleUntilByFetchTime(than, at))
				}
			case !hosted || e.Type == r.Type:
				last = max(last, e.staleUntilByVersion(than, at))
			case !e.Exists, e.Follow != "", e.Wildcard != "", e.Inferred && r.Type == dns.TypeCNAME, e.RRset.Empty() && !r.Exists:
				last = max(last, e.staleUntilByFetchTime(than, at))
			}
		}
	}
	return last
}

// dependentsStaleUntil returns the time until which the cache may serve outdated answers that have one of the dependencies
// that a change has touched, or 0.
func (c *cache) dependentsStaleUntil(change *zone.Change, touched map[dependency]bool, at int64) (last int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var current []dependency
	check := func(k *cachedName, d dependency) {
		for e := range k.entries() {
			until := e.staleUntilByFetchTime(zone.Version{Change: change}, at)
			if until <= last {
				continue
			}
			// The index also has the dependencies of the name's other and earlier answers.
			if current = e.appendDependencies(current[:0], k.name); slices.Contains(current, d) {
				last = until
			}
		}
	}
	for d := range touched {
		if el := c.names[d.name]; el != nil {
			check(el.Value.(*cachedName), d)
		}
		for k := range c.dependents[d] {
			check(k, d)
		}
	}
	return last
}

// staleUntilByVersion returns the last time at which a cache entry may be served, if the entry holds an older version of
// the given record set. Otherwise it returns 0.
func (e *entry) staleUntilByVersion(than zone.Version, at int64) int64 {
	if e == nil || e.Version.Compare(than) >= 0 {
		return 0
	}
	return e.servedUntil(at)
}

// staleUntilByFetchTime returns the last time at which a cache entry may be served, if the entry was fetched before the
// change had reached all name servers. Otherwise it returns 0. It is for answers that depend on several
// record sets, whose age a single version cannot show.
func (e *entry) staleUntilByFetchTime(than zone.Version, at int64) int64 {
	if e == nil || e.At >= than.Change.Insync() {
		return 0
	}
	return e.servedUntil(at)
}

func (e *entry) servedUntil(at int64) int64 {
	switch {
	case e.Keep <= at:
		return 0
	case e.Live(at):
		return e.Expires
	}
	return min(e.Keep, at+int64(failureRecheck))
}
