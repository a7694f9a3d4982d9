package state

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Store holds the newest state and applies entries to it.
type Store struct {
	current atomic.Pointer[publishedView]
	// keys decrypts encrypted records. If it is nil, the store returns them still encrypted.
	keys Keyring
}

// publishedView is a View with the channel that is closed when its successor is
// published. Both are replaced atomically, so a watcher can't miss a View.
type publishedView struct {
	view *View
	next chan struct{}
}

// New returns an empty store at index 0.
func New() *Store {
	s := &Store{}
	s.current.Store(&publishedView{
		view: newView(0, newTables(), changeLog{}, nil, settingsWithDefaults(nil)),
		next: make(chan struct{}),
	})
	return s
}

// View returns the newest state.
func (s *Store) View() *View { return s.current.Load().view }

// Watch returns a channel that is closed when the next View is published. Call Watch before View, so that
// no update in between is missed.
func (s *Store) Watch() <-chan struct{} { return s.current.Load().next }

func (s *Store) publish(v *View) {
	old := s.current.Swap(&publishedView{view: v, next: make(chan struct{})})
	close(old.next)
}

// Result is the answer to one Txn.
type Result struct {
	// Index is the index of the log entry that contained the transaction. It is also the version of the
	// resulting state.
	Index uint64
	// Refused is the key of the first guard (a precondition on a record's modify index) that failed. It is
	// nil if the Txn was applied.
	Refused *Key
}

// ErrMalformed is wrapped by the errors of ValidateTxn: no replica can apply the Txn,
// and it must not enter the log.
var ErrMalformed = errors.New("malformed transaction")

// ValidateTxn returns an error if Apply can't apply the Txn. The result depends on
// the Txn alone, so it is the same on every replica.
func ValidateTxn(txn *statev1.Txn) error {
	if txn == nil {
		return fmt.Errorf("%w: none given", ErrMalformed)
	}
	for i, g := range txn.GetGuards() {
		if err := checkKey(g.GetKey()); err != nil {
			return fmt.Errorf("guard %d: %w", i, err)
		}
	}
	for i, r := range txn.GetPuts() {
		if err := checkKey(r.GetKey()); err != nil {
			return fmt.Errorf("put %d: %w", i, err)
		}
	}
	for i, k := range txn.GetDeletes() {
		if err := checkKey(k); err != nil {
			return fmt.Errorf("delete %d: %w", i, err)
		}
	}
	for _, t := range txn.GetWipeKeeps() {
		if !isKnownType(t) {
			return fmt.Errorf("%w: wipe keeps unknown record type %d", ErrMalformed, t)
		}
	}
	return nil
}

func checkKey(k *statev1.Key) error { return checkType(k.GetType(), k.GetId() != "") }

func checkType(t statev1.Type, hasID bool) error {
	if !isKnownType(t) {
		return fmt.Errorf("%w: unknown record type %d", ErrMalformed, t)
	}
	if t == statev1.Type_TYPE_AUDIT_EVENT {
		return fmt.Errorf("%w: an audit event cannot be written as a separate record", ErrMalformed)
	}
	if !hasID {
		return fmt.Errorf("%w: a %s without an id", ErrMalformed, t)
	}
	return nil
}

// Apply applies the transactions of one log entry in order, and then publishes one View. For each
// transaction it first checks all preconditions (guards). It then applies the wipe, the deletes and the
// puts, in that order, so a put wins over a delete of the same key. A guard fails if an earlier transaction
// in the same entry changed its record.
//
// Apply panics if ValidateTxn would reject a transaction, or if the index does not increase. A replica that
// continued would diverge from the others.
func (s *Store) Apply(index uint64, txns []*statev1.Txn) []Result {
	e := &Entry{}
	for i, txn := range txns {
		encoded, err := proto.Marshal(txn)
		if err = errors.Join(ValidateTxn(txn), err); err != nil {
			panic(fmt.Sprintf("state: entry %d, transaction %d: %v", index, i, err))
		}
		e.txns = append(e.txns, encoded)
	}
	return s.ApplyEntry(index, e)
}

// ApplyEntry is Apply for a decoded entry.
func (s *Store) ApplyEntry(index uint64, e *Entry) []Result {
	old := s.View()
	if index <= old.index {
		panic(fmt.Sprintf("state: entry %d applied after entry %d", index, old.index))
	}
	w := entryApplier{index: index, tables: slices.Clone(old.tables), before: old.tables, audits: old.audits, keys: s.keys}
	// A typical transaction changes one record, stores its response, and deletes an old response.
	w.changes = make([]change, 0, 3*len(e.txns))
	results := make([]Result, len(e.txns))
	var t txn
	for i, encoded := range e.txns {
		if err := t.decode(encoded); err != nil {
			panic(fmt.Sprintf("state: entry %d, transaction %d: %v", index, i, err))
		}
		results[i] = Result{Index: index, Refused: w.firstFailedGuard(&t)}
		if results[i].Refused == nil {
			w.apply(&t)
		}
	}
	if w.hasRepeatedWrites {
		w.changes = lastChangePerRecord(w.changes)
	}
	settings := old.settings
	if t := statev1.Type_TYPE_SETTINGS; w.tables[t].records != old.tables[t].records {
		settings = w.tables.settings()
	}
	s.publish(newView(index, w.tables, old.changes.withChanges(w.changes), w.audits, settings))
	return results
}

// Restore replaces all records with the given encoded records, and wakes the watchers. The records must be
// in the order that View.EncodedRecords yields. On an error nothing changes. The store's index never decreases,
// even when an older state is restored. View.ChangesSince cannot list changes from before a restore.
func (s *Store) Restore(index uint64, records iter.Seq2[[]byte, error]) error {
	all := newTables()
	n, audits := 0, auditLog(nil)
	for encoded, err := range records {
		if err != nil {
			return fmt.Errorf("restore record %d: %w", n, err)
		}
		at, r, err := parseRestoredRecord(s.keys, encoded)
		if err != nil {
			return fmt.Errorf("restore record %d: %w", n, err)
		}
		if at.typ == statev1.Type_TYPE_AUDIT_EVENT {
			audits = append(audits, auditEvent{at.key, r})
		} else {
			all[at.typ].records.Set(at.key, r)
			if !isLookupOnlyType(at.typ) {
				all[at.typ].byID.Set(at.idIndexKey(), at.key)
			}
		}
		n++
	}
	old := s.View().index
	floor := index
	if index <= old {
		// An older state is being restored, but the store's index must not decrease, so keep it. Set floor,
		// the oldest index that Changed accepts, above that index. Every reader, even an up-to-date one, is
		// then told to read all records again.
		index, floor = old, old+1
	}
	s.publish(newView(index, all, changeLog{floor: floor}, audits, all.settings()))
	return nil
}
