package state

import (
	"slices"
	"sort"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Change says that a record was put or deleted.
type Change struct {
	Key     Key
	Deleted bool
	// Record is the current record, or nil if it was deleted.
	Record *statev1.Record
}

// retainedChanges is the number of changes that View.ChangesSince can look back on. It covers a few seconds at the
// highest write rate. A reader that lags further must read all records.
const retainedChanges = 16 << 10

// change is one entry of a changeLog. It holds only the record's key, so that a large record can be freed
// after it is deleted.
type change struct {
	index uint64
	// key is the changed record's key, in the encoding that tables use.
	key     string
	typ     statev1.Type
	deleted bool
}

// changeLog holds the changes with an index above floor, in order, with at most one change per record and
// index. It is immutable. Views share one backing array: appending writes only beyond the length of every
// older log, so older Views do not see later changes.
type changeLog struct {
	floor   uint64
	entries []change
}

// withChanges returns the log with more changes appended. Call it at most once on each log: two calls would append
// to the same position of the shared backing array.
func (l changeLog) withChanges(more []change) changeLog {
	l.entries = append(l.entries, more...)
	// Trim the log only when it has twice as many entries as it must keep, so that the copying costs O(1)
	// per change.
	if excess := len(l.entries) - retainedChanges; excess > retainedChanges {
		// Record in floor the last log index that lost any changes. Some of that index's changes may
		// remain, but Changed must refuse readers that need all of them.
		l.floor = l.entries[excess-1].index
		l.entries = append(make([]change, 0, 2*retainedChanges+1<<10), l.entries[excess:]...)
	}
	return l
}

func (c change) tableKey() tableKey { return tableKey{typ: c.typ, key: c.key} }

// lastChangePerRecord keeps the last change of each record.
func lastChangePerRecord(changes []change) (kept []change) {
	seen := make(map[tableKey]bool, len(changes))
	for _, c := range slices.Backward(changes) {
		if s := c.tableKey(); !seen[s] {
			seen[s] = true
			kept = append(kept, c)
		}
	}
	slices.Reverse(kept)
	return kept
}

// ChangesSince returns the records that were written or deleted after the index since. Each record appears once,
// in its newest state and in the order of its last change. If types are given, only records of those types
// are returned. Otherwise all types are, except the tokens that deduplicate retried writes. ok is false if
// the change log does not reach back that far; the caller must then read all records.
func (v *View) ChangesSince(since uint64, of ...statev1.Type) (changes []Change, ok bool) {
	if since < v.changes.floor {
		return nil, false
	}
	entries := v.changes.entries
	entries = entries[sort.Search(len(entries), func(i int) bool { return entries[i].index > since }):]
	var gone map[tableKey]bool
	for _, e := range slices.Backward(entries) {
		if len(of) > 0 && !slices.Contains(of, e.typ) || len(of) == 0 && isLookupOnlyType(e.typ) {
			continue
		}
		s := e.tableKey()
		r := v.tables.lookup(s)
		switch {
		case e.deleted && (r != nil || gone[s]), !e.deleted && r.modifyIndex() != e.index:
			// The record has changed again since this entry.
			continue
		case e.deleted:
			if gone == nil {
				gone = map[tableKey]bool{}
			}
			gone[s] = true
		}
		changes = append(changes, Change{Key: s.Key(), Deleted: e.deleted, Record: r.read()})
	}
	slices.Reverse(changes)
	return changes, true
}
