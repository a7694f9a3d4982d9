package logs

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/service"
)

// entry is an event in a stream, or the creation or deletion of a stream. A stream exists as long as it has an entry other than a
// deletion.
type entry struct {
	account, region, group, stream string

	// created is true for the entry that creates the stream. That entry has no message.
	created bool
	// deleted is true for an entry that deletes the earlier entries of its stream, or of its group if stream is empty. It stays in
	// memory, because another node may still have those entries.
	deleted  bool
	time     int64
	ingested int64
	message  string
	// serial is unique among all entries, and rises with the time of arrival.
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
	// entries is sorted by serial number.
	entries []*entry
	size    int
	// serial is the highest serial number that this node has seen or assigned.
	serial int64
}

const (
	// maxSize limits the memory for entries. overhead is the memory that each entry takes in addition to
	// its strings.
	maxSize  = 64 << 20
	overhead = 200
)

func (e *entry) size() int { return overhead + len(e.message) + len(e.group) + len(e.stream) }

// number gives new entries their serial numbers. These begin at the current time, so that they do not repeat numbers that a
// former leader has assigned to entries that only it holds.
func (m *memory) number(now time.Time, entries []*entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.serial = max(m.serial, now.UnixNano())
	for _, e := range entries {
		m.serial++
		e.serial = m.serial
	}
}

func bySerial(a, b *entry) int { return cmp.Compare(a.serial, b.serial) }

// merge adds the entries that are not in memory yet, and drops the oldest ones if there are too many. The result does not depend on
// the order of the calls.
func (m *memory) merge(entries []*entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.entries
	// from is the first position whose entry may be out of order.
	from := len(known)
	for _, e := range entries {
		i, found := slices.BinarySearchFunc(known, e, bySerial)
		if found {
			continue
		}
		from = min(from, i)
		m.serial = max(m.serial, e.serial)
		m.size += e.size()
		m.entries = append(m.entries, e)
	}
	slices.SortFunc(m.entries[from:], bySerial)
	if slices.ContainsFunc(m.entries[from:], func(e *entry) bool { return e.deleted }) {
		m.applyDeletions()
	}
	n := 0
	for ; m.size > maxSize; n++ {
		m.size -= m.entries[n].size()
		m.entries[n] = nil
	}
	m.entries = m.entries[n:]
}

// applyDeletions removes each entry whose stream or group has a later deletion. m.mu is held.
func (m *memory) applyDeletions() {
	type scope struct{ account, region, group, stream string }
	deletedAt := map[scope]int64{}
	for _, e := range m.entries {
		if e.deleted {
			deletedAt[scope{e.account, e.region, e.group, e.stream}] = e.serial
		}
	}
	m.entries = slices.DeleteFunc(m.entries, func(e *entry) bool {
		isDeleted := e.serial < max(deletedAt[scope{e.account, e.region, e.group, e.stream}], deletedAt[scope{e.account, e.region, e.group, ""}])
		if isDeleted {
			m.size -= e.size()
		}
		return isDeleted
	})
}

// all returns the entries, including the deletions, and a hash of their serial numbers.
func (m *memory) all() (entries []*entry, fingerprint uint64) {
	m.mu.Lock()
	entries = slices.Clone(m.entries)
	m.mu.Unlock()
	hash := fnv.New64a()
	var serial [8]byte
	for _, e := range entries {
		binary.BigEndian.PutUint64(serial[:], uint64(e.serial))
		hash.Write(serial[:])
	}
	return entries, hash.Sum64()
}

// find returns the matching entries, sorted by time. The caller must not modify them.
func (m *memory) find(which func(*entry) bool) []*entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	var found []*entry
	for _, e := range m.entries {
		if !e.deleted && which(e) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, order)
	return found
}
