package resolver

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/rdata"
	"github.com/posternhq/postern/dnsprop/zone"
)

// stale returns the time until which the cache may still serve a record set with data older than the
// version than, or 0 if it cannot. An unexpired entry may be served until it expires. An entry that is kept
// for serving stale may be served until any query replaces it; for such an entry, the result is the time of
// the next check.
//
// If an answer depends on more than the record set's own history, versions cannot be compared, and the age
// of the answer decides. It counts as older if it was fetched before the change was visible everywhere.
func (c *cache) stale(than zone.Version, at int64) int64 {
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
		k := el.Value.(*cached)
		for e := range k.entries() {
			switch {
			case up != r.Name:
				// A record set below a name makes that name exist, or keeps a wildcard from applying to it.
				if !e.Exists || hosted && (!e.Others || e.Wildcard != "") {
					last = max(last, e.aged(than, at))
				}
			case !hosted || e.Type == r.Type:
				last = max(last, e.older(than, at))
			case !e.Exists, e.Follow != "", e.Wildcard != "", e.Inferred && r.Type == dns.TypeCNAME, e.RRset.Empty() && !r.Exists:
				last = max(last, e.aged(than, at))
			}
		}
	}
	if hosted {
		last = max(last, c.staleBelow(r, than, at))
	}
	return max(last, c.aliased(r.Name, than, at))
}

// staleBelow is like stale, for names whose answers depend on another name's record set: a wildcard, a
// delegation, the creation or deletion of a zone, or a name between a wildcard and the queried name. It
// visits every cached name. The version tracker of dnsprop therefore calls Stale only once a change is
// visible everywhere. c.mu is held.
func (c *cache) staleBelow(r zone.Record, than zone.Version, at int64) (last int64) {
	apex, wild := strings.CutPrefix(r.Name, "*.")
	all := wild || r.Type == dns.TypeNS || r.Type == dns.TypeSOA
	// The highest name that may exist because of this one.
	top := r.Name
	for up := top; up != than.Change.Zone.Apex; up, _ = zone.Parent(up) {
		top = up
	}
	for name, el := range c.names {
		covered := all && rdata.Within(name, apex)
		for e := range el.Value.(*cached).entries() {
			above, _ := strings.CutPrefix(e.Wildcard, "*.")
			if covered || above != "" && rdata.Within(r.Name, above) || e.Shadowed && rdata.Within(name, top) ||
				slices.ContainsFunc(e.Aliases, func(t string) bool { return all && rdata.Within(t, apex) || rdata.Within(t, top) }) {
				last = max(last, e.aged(than, at))
			}
		}
	}
	return last
}

// staleAliases is like stale, for names in another zone that are aliases of the changed record set.
func (c *cache) staleAliases(than zone.Version, at int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.aliased(than.Change.Records[than.Ordinal].Name, than, at)
}

// aliased returns until when an alias may still answer with the data that its
// target had before a version. c.mu is held.
func (c *cache) aliased(target string, than zone.Version, at int64) (last int64) {
	for name := range c.aliases[target] {
		if el := c.names[name]; el != nil {
			for e := range el.Value.(*cached).entries() {
				if len(e.Aliases) > 0 {
					last = max(last, e.aged(than, at))
				}
			}
		}
	}
	return last
}

// older returns the last instant at which an entry may be served, if it comes from an older version of the
// same record set. Otherwise it returns 0.
func (e *entry) older(than zone.Version, at int64) int64 {
	if e == nil || e.Version.Compare(than) >= 0 {
		return 0
	}
	return e.until(at)
}

// aged is like older, for an entry whose version cannot be compared. It compares the entry's age instead.
func (e *entry) aged(than zone.Version, at int64) int64 {
	if e == nil || e.At >= than.Change.Insync() {
		return 0
	}
	return e.until(at)
}

func (e *entry) until(at int64) int64 {
	switch {
	case e.Keep <= at:
		return 0
	case e.Live(at):
		return e.Expires
	}
	return min(e.Keep, at+int64(failureRecheck))
}
