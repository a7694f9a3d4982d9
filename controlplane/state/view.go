package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// View is the state at one index. It is immutable; callers must not modify the
// records that it returns.
type View struct {
	index    uint64
	tables   tables
	changes  changeLog
	audits   auditLog
	settings *statev1.Settings
	hash     func() [32]byte
	// memos holds the results of Memoize, unless cache is set. reader is the result that is being computed for cache.
	memos  *sync.Map
	cache  *Cache
	reader *memoResult
}

func newView(index uint64, all tables, changes changeLog, audits auditLog, settings *statev1.Settings) *View {
	v := &View{index: index, tables: all, changes: changes, audits: audits, settings: settings, memos: &sync.Map{}}
	v.hash = sync.OnceValue(v.computeHash)
	return v
}

// Index returns the index of the last applied entry, which is the version of the state.
func (v *View) Index() uint64 { return v.index }

// Get returns the record with the key, or nil if there is none. Audit events cannot be looked up with Get.
func (v *View) Get(k Key) *statev1.Record {
	if !isKnownType(k.Type) {
		return nil
	}
	v.trackReadByID(k.Type, k.ID)
	return v.tables.lookup(tableKeyOf(k)).read()
}

// List returns the records of one account and region whose id begins with the
// prefix, by id.
func (v *View) List(t statev1.Type, account, region, idPrefix string) iter.Seq[*statev1.Record] {
	v.trackReadByPrefix(t, idPrefix)
	return v.scanByKey(t, encodeKeyPrefix(account, region, idPrefix))
}

// HasAny reports whether List would return a record, at less cost. It finds no audit events.
func (v *View) HasAny(t statev1.Type, account, region, idPrefix string) (found bool) {
	if !isKnownType(t) {
		return false
	}
	v.trackReadByPrefix(t, idPrefix)
	prefix := encodeKeyPrefix(account, region, idPrefix)
	v.tables[t].records.Ascend(prefix, func(key string, _ *record) bool {
		found = strings.HasPrefix(key, prefix)
		return false
	})
	return found
}

// Ref refers to a record without decoding it.
type Ref struct {
	Key                      Key
	CreateIndex, ModifyIndex uint64
	record                   *record
}

// Read returns the record.
func (r Ref) Read() *statev1.Record { return r.record.read() }

// ListRefs is like List, but does not decode the records. It is for callers that read only a few of many
// possibly large records. If account is empty, it covers all accounts. It returns no audit events.
func (v *View) ListRefs(t statev1.Type, account, region, idPrefix string) iter.Seq[Ref] {
	v.trackReadByPrefix(t, "")
	return func(yield func(Ref) bool) {
		if !isKnownType(t) {
			return
		}
		prefix := ""
		if account != "" {
			prefix = encodeKeyPrefix(account, region, idPrefix)
		}
		v.tables[t].records.Ascend(prefix, func(key string, r *record) bool {
			return strings.HasPrefix(key, prefix) && yield(Ref{tableKey{t, key}.Key(), r.created, r.modified, r})
		})
	}
}

// Find returns the record with this id in any account, or nil if there is none.
// An empty region matches any region.
func (v *View) Find(t statev1.Type, region, id string) *statev1.Record {
	v.trackReadByID(t, id)
	prefix := escapeKeyPart(id) + terminator
	if region != "" {
		prefix += escapeKeyPart(region) + terminator
	}
	for r := range v.scanByID(t, prefix) {
		return r
	}
	return nil
}

// FindPrefix returns the records of any account whose id begins with the
// prefix, by id. An empty region matches any region.
func (v *View) FindPrefix(t statev1.Type, region, idPrefix string) iter.Seq[*statev1.Record] {
	v.trackReadByPrefix(t, idPrefix)
	all := v.scanByID(t, escapeKeyPart(idPrefix))
	if region == "" {
		return all
	}
	return func(yield func(*statev1.Record) bool) {
		for r := range all {
			if r.GetKey().GetRegion() == region && !yield(r) {
				return
			}
		}
	}
}

// All returns the records of one type, by account, region and id.
func (v *View) All(t statev1.Type) iter.Seq[*statev1.Record] {
	v.trackReadByPrefix(t, "")
	return v.scanByKey(t, "")
}

// RecordsAfter returns the records of k's type that follow k, by account, region and id.
func (v *View) RecordsAfter(k Key) iter.Seq[*statev1.Record] {
	v.trackReadByPrefix(k.Type, "")
	return func(yield func(*statev1.Record) bool) {
		if !isKnownType(k.Type) {
			return
		}
		at := tableKeyOf(k).key
		if k.Type == statev1.Type_TYPE_AUDIT_EVENT {
			v.audits.eventsFrom(at).scan(func(key string) bool { return key != at })(yield)
			return
		}
		v.tables[k.Type].records.Ascend(at, func(key string, r *record) bool {
			return key == at || yield(r.read())
		})
	}
}

// Records returns all records by type, account, region and id. The order is the
// same on all replicas.
func (v *View) Records() iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		for _, t := range recordTypes {
			for r := range v.All(t) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// EncodedRecords returns the records in the order of Records, each as an encoded statev1.Record.
func (v *View) EncodedRecords() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, t := range recordTypes {
			if t == statev1.Type_TYPE_AUDIT_EVENT {
				for _, e := range v.audits {
					if !yield(e.marshal()) {
						return
					}
				}
				continue
			}
			more := true
			v.tables[t].records.Scan(func(_ string, r *record) bool {
				more = yield(r.marshal())
				return more
			})
			if !more {
				return
			}
		}
	}
}

// Hash returns the state hash, which is equal on replicas with the same
// records. The first call reads every record; later calls on the same View
// return the cached hash.
func (v *View) Hash() [32]byte { return v.hash() }

func (v *View) computeHash() [32]byte {
	h := sha256.New()
	var length [8]byte
	var b []byte
	// Hash temporary decoded copies of the records. The stored bytes cannot be hashed, because their
	// encoding is not canonical. Using Records instead would leave every record decoded in memory.
	for encoded := range v.EncodedRecords() {
		r := &statev1.Record{}
		err := proto.Unmarshal(encoded, r)
		if err == nil {
			b, err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(b[:0], r)
		}
		if err != nil {
			panic(fmt.Sprintf("state: marshal %v: %v", KeyOf(r.GetKey()), err))
		}
		binary.BigEndian.PutUint64(length[:], uint64(len(b)))
		h.Write(length[:])
		h.Write(b)
	}
	return [32]byte(h.Sum(nil))
}

// scanByKey scans a table. An unknown type has no records.
func (v *View) scanByKey(t statev1.Type, prefix string) iter.Seq[*statev1.Record] {
	switch {
	case !isKnownType(t):
		return func(func(*statev1.Record) bool) {}
	case t == statev1.Type_TYPE_AUDIT_EVENT:
		return v.audits.scan(func(key string) bool { return strings.HasPrefix(key, prefix) })
	}
	return v.tables[t].scanByKey(prefix)
}

// scanByID returns the records whose key in the index byID (ID, region, account) starts with prefix.
func (v *View) scanByID(t statev1.Type, prefix string) iter.Seq[*statev1.Record] {
	switch {
	case !isKnownType(t):
		return func(func(*statev1.Record) bool) {}
	case isLookupOnlyType(t):
		panic(fmt.Sprintf("state: a %s is found by its key only", t))
	}
	return v.tables[t].scanByID(prefix)
}
