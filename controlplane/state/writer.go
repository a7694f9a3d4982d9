package state

import (
	"bytes"
	"fmt"
	"slices"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// entryApplier applies the transactions of one entry and records their changes.
type entryApplier struct {
	index  uint64
	tables tables
	// before holds the tables of the previous View. Tables are copy-on-write: one that is still shared with
	// before must be copied before it is modified.
	before  tables
	changes []change
	// hasRepeatedWrites is true if a record was written more than once.
	hasRepeatedWrites bool
	audits            auditLog
	// auditCount is the number of audit events that this entry has written.
	auditCount int
	keys       Keyring
}

// The methods mutableRecords and mutableIDIndex return a map of a table that is safe to modify.

func (w *entryApplier) mutableRecords(t statev1.Type) *table {
	if w.tables[t].records == w.before[t].records {
		w.tables[t].records = w.before[t].records.Clone()
	}
	return &w.tables[t]
}

func (w *entryApplier) mutableIDIndex(t statev1.Type) *table {
	if w.tables[t].byID == w.before[t].byID {
		w.tables[t].byID = w.before[t].byID.Clone()
	}
	return &w.tables[t]
}

// firstFailedGuard checks the guards of a transaction, each of which requires a record to have a given modify index.
// It returns the key of the first record that does not, or nil.
func (w *entryApplier) firstFailedGuard(t *txn) *Key {
	for _, g := range t.guards {
		if w.tables.lookup(g.tableKey).modifyIndex() != g.modified {
			k := g.Key()
			return &k
		}
	}
	return nil
}

func (w *entryApplier) apply(t *txn) {
	if t.otherFields.GetWipe() {
		w.removeAllExcept(t.otherFields.GetWipeKeeps())
	}
	for _, s := range t.deletes {
		w.remove(s)
	}
	for _, p := range t.puts {
		if t.otherFields.GetReseals() {
			w.reseal(p)
		} else {
			w.put(p)
		}
	}
	if t.auditEvent != nil {
		w.appendAuditEvent(t.auditEvent)
	}
}

func (w *entryApplier) recordChange(s tableKey, deleted bool) {
	w.changes = append(w.changes, change{index: w.index, key: s.key, typ: s.typ, deleted: deleted})
}

func (w *entryApplier) removeAllExcept(keeps []statev1.Type) {
	for _, t := range recordTypes {
		if slices.Contains(keeps, t) {
			continue
		}
		if t == statev1.Type_TYPE_AUDIT_EVENT {
			w.audits = nil
			continue
		}
		for _, key := range w.tables[t].records.Keys() {
			w.remove(tableKey{typ: t, key: key})
		}
	}
}

func (w *entryApplier) remove(s tableKey) {
	r, found := w.mutableRecords(s.typ).records.Delete(s.key)
	if !found {
		return
	}
	if !isLookupOnlyType(s.typ) {
		w.mutableIDIndex(s.typ).byID.Delete(s.idIndexKey())
	}
	w.hasRepeatedWrites = w.hasRepeatedWrites || r.modified == w.index
	w.recordChange(s, true)
}

// newRecord returns the table entry that a put operation stores. It panics if the record is encrypted and
// cannot be decrypted.
func (w *entryApplier) newRecord(p put, created, modified uint64) *record {
	seal, err := verifySeal(w.keys, p.tableKey, p.encoded)
	if err != nil {
		panic(fmt.Sprintf("state: entry %d: %v", w.index, err))
	}
	// Copy the bytes. They are a slice of the whole log entry, which the record would otherwise keep in
	// memory.
	return &record{created: created, modified: modified, seal: seal, encoded: bytes.Clone(p.encoded)}
}

// reseal replaces a record's stored bytes with a newly encrypted form of the same value. It keeps the
// record's indexes and logs no change, so readers notice nothing.
func (w *entryApplier) reseal(p put) {
	if before := w.tables.lookup(p.tableKey); before != nil {
		w.mutableRecords(p.typ).records.Set(p.key, w.newRecord(p, before.created, before.modified))
	}
}

// put stores a record with the entry's index.
func (w *entryApplier) put(p put) {
	r := w.newRecord(p, w.index, w.index)
	before, _ := w.mutableRecords(p.typ).records.Set(p.key, r)
	if before != nil {
		r.created = before.created
	} else if !isLookupOnlyType(p.typ) {
		w.mutableIDIndex(p.typ).byID.Set(p.idIndexKey(), p.key)
	}
	w.hasRepeatedWrites = w.hasRepeatedWrites || before.modifyIndex() == w.index
	w.recordChange(p.tableKey, false)
}
