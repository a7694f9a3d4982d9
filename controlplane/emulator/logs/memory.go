package logs

import (
	"cmp"
	"slices"
	"sync"

	"github.com/posternhq/postern/controlplane/service"
)

// entry is either an event in a stream or the creation of a stream. A stream exists as long as it has an
// entry.
type entry struct {
	account, region, group, stream string

	// created is true for the entry that creates the stream. That entry has no message.
	created  bool
	time     int64
	ingested int64
	message  string
	// serial is unique among all entries.
	serial int64
}

func (e *entry) in(c service.Caller, group string) bool {
	return e.group == group && e.account == c.Account && e.region == c.Region
}

// order is a total order of entries, by time and then by serial number.
func order(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.serial, b.serial))
}

// memory keeps the latest entries of all streams. It is safe for concurrent use.
type memory struct {
	mu sync.Mutex
	// entries is in order of arrival.
	entries []*entry
	size    int
	serial  int64
}

const (
	// maxSize limits the memory for entries. overhead is the memory that each entry takes in addition to
	// its strings.
	maxSize  = 64 << 20
	overhead = 200
)

func (e *entry) size() int { return overhead + len(e.message) + len(e.group) + len(e.stream) }

// add appends entries, and drops the oldest ones if there are too many.
func (m *memory) add(entries ...*entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range entries {
		m.serial++
		e.serial = m.serial
		m.size += e.size()
	}
	m.entries = append(m.entries, entries...)
	n := 0
	for ; m.size > maxSize; n++ {
		m.size -= m.entries[n].size()
		m.entries[n] = nil
	}
	m.entries = m.entries[n:]
}

func (m *memory) remove(which func(*entry) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.entries = slices.DeleteFunc(m.entries, func(e *entry) bool {
		if !which(e) {
			return false
		}
		m.size -= e.size()
		return true
	})
}

// find returns the matching entries, sorted by time. The caller must not modify them.
func (m *memory) find(which func(*entry) bool) []*entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	var found []*entry
	for _, e := range m.entries {
		if which(e) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, order)
	return found
}
