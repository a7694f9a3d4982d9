package state

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// writer applies the transactions of one entry and records their changes.
type writer struct {
	index  uint64
	tables tables
	// before holds the tables of the previous View. Tables are copy-on-write: one that is still shared with
	// before must be copied before it is modified.
	before  tables
	changes []change
	// again is true if a record was written more than once.
	again  bool
	audits auditLog
	// events is the number of audit events that this entry has written.
	events int
	keys   Keyring
}

// copying serializes the copying of B-trees. Copy writes to the original tree, and a dry run (View.Applying)
// may copy a tree at the same time as the Store.
var copying sync.Mutex

// The methods records and names return a B-tree of a table that is safe to modify.

func (w *writer) records(t statev1.Type) *table {
	if w.tables[t].records == w.before[t].records {
		copying.Lock()
		defer copying.Unlock()
		w.tables[t].records = w.before[t].records.Copy()
	}
	return &w.tables[t]
}

func (w *writer) names(t statev1.Type) *table {
	if w.tables[t].names == w.before[t].names {
		copying.Lock()
		defer copying.Unlock()
		w.tables[t].names = w.before[t].names.Copy()
	}
	return &w.tables[t]
}

// refuses checks the guards of a transaction, each of which requires a record to have a given modify index.
// It returns the key of the first record that does not, or nil.
func (w *writer) refuses(t *txn) *Key {
	for _, g := range t.guards {
		if w.tables.lookup(g.slot).modifyIndex() != g.modified {
			k := g.Key()
			return &k
		}
	}
	return nil
}

func (w *writer) apply(t *txn) {
	if t.others.GetWipe() {
		w.wipe(t.others.GetWipeKeeps())
	}
	for _, s := range t.deletes {
		w.remove(s)
	}
	for _, p := range t.puts {
		if t.others.GetReseals() {
			w.reseal(p)
		} else {
			w.put(p)
		}
	}
	if t.event != nil {
		w.audit(t.event)
	}
}

func (w *writer) changed(s slot, deleted bool) {
	w.changes = append(w.changes, change{index: w.index, key: s.key, of: s.of, deleted: deleted})
}

func (w *writer) wipe(keeps []statev1.Type) {
	for _, t := range types {
		if slices.Contains(keeps, t) {
			continue
		}
		if t == statev1.Type_TYPE_AUDIT_EVENT {
			w.audits = nil
			continue
		}
		for _, key := range w.tables[t].records.Keys() {
			w.remove(slot{of: t, key: key})
		}
	}
}

func (w *writer) remove(s slot) {
	r, found := w.records(s.of).records.Delete(s.key)
	if !found {
		return
	}
	if !private(s.of) {
		w.names(s.of).names.Delete(s.name())
	}
	w.again = w.again || r.modified == w.index
	w.changed(s, true)
}

// record returns the table entry that a put operation stores. It panics if the record is encrypted and
// cannot be decrypted.
func (w *writer) record(p put, created, modified uint64) *record {
	seal, err := sealOf(w.keys, p.slot, p.encoded)
	if err != nil {
		panic(fmt.Sprintf("state: entry %d: %v", w.index, err))
	}
	// Copy the bytes. They are a slice of the whole log entry, which the record would otherwise keep in
	// memory.
	return &record{created: created, modified: modified, seal: seal, encoded: bytes.Clone(p.encoded)}
}

// reseal replaces a record's stored bytes with a newly encrypted form of the same value. It keeps the
// record's indexes and logs no change, so readers notice nothing.
func (w *writer) reseal(p put) {
	if before := w.tables.lookup(p.slot); before != nil {
		w.records(p.of).records.Set(p.key, w.record(p, before.created, before.modified))
	}
}

// put stores a record with the entry's index.
func (w *writer) put(p put) {
	r := w.record(p, w.index, w.index)
	before, _ := w.records(p.of).records.Set(p.key, r)
	if before != nil {
		r.created = before.created
	} else if !private(p.of) {
		w.names(p.of).names.Set(p.name(), p.key)
	}
	w.again = w.again || before.modifyIndex() == w.index
	w.changed(p.slot, false)
}
