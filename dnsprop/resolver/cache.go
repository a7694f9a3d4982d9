package resolver

import (
	"container/list"
	"iter"
	"net/netip"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/authority"
	"github.com/posternhq/postern/dnsprop/zone"
)

// maxTypes bounds the query types that are cached for one name. Clients ask for a
// few; only floods ask for more.
const maxTypes = 8

// cache holds answers by name. When it is full, it evicts the least recently used
// names.
type cache struct {
	mu sync.Mutex
	// capacity is the maximum number of names.
	capacity int
	names    map[string]*list.Element
	// recent is a list of *cachedName, with the most recently used name first.
	recent     list.List
	dependents map[dependency]map[*cachedName]bool
	lookups    Lookups
}

// cachedName holds the cached answers for one name. An NXDOMAIN applies to all query types (RFC 2308, 5). Any
// other entry applies only to its own type.
type cachedName struct {
	name     string
	nxdomain *entry
	types    []typedEntry
	failure  Failure
	// dependencies lists the keys under which cache.dependents refers to this name.
	dependencies []dependency
}

type typedEntry struct {
	qtype uint16
	*entry
}

// entry is one answer with its lifetime.
type entry struct {
	authority.Answer
	Span
	// Type is the type of the query.
	Type uint16
	// From is the name server that gave the answer.
	From int
	// By is the client whose query brought the answer into the cache.
	By netip.Addr
}

func newCache(capacity int) *cache {
	return &cache{capacity: capacity, names: make(map[string]*list.Element), dependents: map[dependency]map[*cachedName]bool{}}
}

// lookup returns the live entry that answers a question, or otherwise an expired
// one that may be served stale (RFC 8767); nil if there is none. An NXDOMAIN
// covers all names below its own (RFC 8020). c.mu is held.
func (c *cache) lookup(name string, qtype uint16, at int64) (live, stale *entry) {
	for up, ok := name, true; ok; up, ok = zone.Parent(up) {
		el := c.names[up]
		if el == nil {
			continue
		}
		k := el.Value.(*cachedName)
		k.removeExpired(at)
		if k.isEmpty() {
			c.remove(el)
			continue
		}
		e := k.usableEntry(qtype, len(up) == len(name), at)
		if e == nil {
			continue
		}
		if e.Live(at) {
			c.recent.MoveToFront(el)
			return e, nil
		}
		if stale == nil {
			// Count the query as a use of this name for LRU eviction, even if the stale answer is not
			// served in the end.
			c.recent.MoveToFront(el)
			stale = e
		}
	}
	return nil, stale
}

// hasRecentFailure reports whether the authorities failed for a name so recently that they
// must not be asked again yet. c.mu is held.
func (c *cache) hasRecentFailure(name string, at int64) bool {
	el := c.names[name]
	return el != nil && el.Value.(*cachedName).failure.Holds(at)
}

// recordFailure records that all authorities failed for a name. hasStale is true if a stale answer can be served in the
// meantime. c.mu is held.
func (c *cache) recordFailure(name string, at int64, hasStale bool) {
	k := c.findOrAddName(name)
	k.failure = k.failure.Again(at, hasStale)
}

// findOrAddName returns the cached data of a name, and creates it if necessary. c.mu is
// held.
func (c *cache) findOrAddName(name string) *cachedName {
	el := c.names[name]
	if el == nil {
		for len(c.names) >= c.capacity {
			c.remove(c.recent.Back())
		}
		el = c.recent.PushFront(&cachedName{name: name})
		c.names[name] = el
	}
	return el.Value.(*cachedName)
}

// store stores an entry, unless it expires at once. c.mu is held.
func (c *cache) store(name string, qtype uint16, e *entry) {
	if el := c.names[name]; el != nil {
		k := el.Value.(*cachedName)
		k.failure = Failure{}
		// Drop any expired NXDOMAIN that was kept for serving stale, because this answer is newer.
		k.nxdomain = nil
		k.removeType(qtype)
		if k.isEmpty() {
			c.remove(el)
		}
	}
	if e.Expires <= e.At {
		return
	}
	k := c.findOrAddName(name)
	c.index(k, e)
	if !e.Exists {
		// The new answer is NXDOMAIN, so drop the older answers for all types of this name.
		k.nxdomain, k.types = e, nil
		return
	}
	k.nxdomain = nil
	if len(k.types) == maxTypes {
		k.types = append(k.types[:0], k.types[1:]...)
	}
	k.types = append(k.types, typedEntry{qtype, e})
}

func (c *cache) remove(el *list.Element) {
	k := el.Value.(*cachedName)
	c.unindex(k)
	delete(c.names, k.name)
	c.recent.Remove(el)
}

// resize changes the capacity, in names.
func (c *cache) resize(capacity int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.capacity = capacity; len(c.names) > c.capacity; {
		c.remove(c.recent.Back())
	}
}

func (c *cache) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.names)
	clear(c.dependents)
	c.recent.Init()
}

func (k *cachedName) removeExpired(at int64) {
	if k.nxdomain != nil && k.nxdomain.Keep <= at {
		k.nxdomain = nil
	}
	live := k.types[:0]
	for _, t := range k.types {
		if t.Keep > at {
			live = append(live, t)
		}
	}
	clear(k.types[len(live):])
	k.types = live
	if k.failure.Forgotten(at) {
		k.failure = Failure{}
	}
}

// entries iterates over all entries of a name.
func (k *cachedName) entries() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		if k.nxdomain != nil && !yield(k.nxdomain) {
			return
		}
		for _, t := range k.types {
			if !yield(t.entry) {
				return
			}
		}
	}
}

// usableEntry returns the usable cache entry for a query type, or nil. If itself is false, the query is for a
// subdomain of this name, and only a cached NXDOMAIN applies.
func (k *cachedName) usableEntry(qtype uint16, itself bool, at int64) *entry {
	if e := k.nxdomain; e != nil && at < e.Keep {
		return e
	}
	if !itself {
		return nil
	}
	best := k.entryOfType(qtype)
	switch {
	case best == nil:
	case best.Live(at):
		return best
	case at >= best.Keep:
		best = nil
	}
	// A cached CNAME answers queries of every other type (RFC 1034, 3.6.2), whichever query type brought it
	// into the cache.
	if qtype == dns.TypeCNAME || qtype == dns.TypeANY {
		return best
	}
	for _, t := range k.types {
		if t.Follow != "" && at < t.Keep && (best == nil || t.Expires > best.Expires) {
			best = t.entry
		}
	}
	return best
}

// entryOfType is the entry of a query type, nil if there is none.
func (k *cachedName) entryOfType(qtype uint16) *entry {
	for _, t := range k.types {
		if t.qtype == qtype {
			return t.entry
		}
	}
	return nil
}

func (k *cachedName) removeType(qtype uint16) {
	k.types = slices.DeleteFunc(k.types, func(t typedEntry) bool { return t.qtype == qtype })
}

func (k *cachedName) isEmpty() bool {
	return k.nxdomain == nil && len(k.types) == 0 && k.failure == (Failure{})
}
