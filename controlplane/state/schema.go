package state

import (
	"iter"
	"slices"
	"strings"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// recordTypes lists all record types by number, the order in which a state is
// persisted and hashed.
var recordTypes = func() []statev1.Type {
	var all []statev1.Type
	for n := range statev1.Type_name {
		if t := statev1.Type(n); t != statev1.Type_TYPE_UNSPECIFIED {
			all = append(all, t)
		}
	}
	slices.Sort(all)
	return all
}()

// isType reports, for each number up to the highest record type, whether it is a valid type.
var isType = func() []bool {
	is := make([]bool, recordTypes[len(recordTypes)-1]+1)
	for _, t := range recordTypes {
		is[t] = true
	}
	return is
}()

func isKnownType(t statev1.Type) bool { return t > 0 && int(t) < len(isType) && isType[t] }

// isLookupOnlyType reports whether records of a type are only ever looked up by their full key. That is true for
// tokens, the records that deduplicate retried writes. They are left out of the index by ID and of
// View.ChangesSince. Every write creates a token, so this saves a tenth of a write's CPU time.
func isLookupOnlyType(t statev1.Type) bool { return t == statev1.Type_TYPE_TOKEN }

// table holds the records of one type. Copying a table is cheap, because the copies share their nodes until
// one of them is modified.
type table struct {
	// records is ordered by account, region and ID.
	records sortedMap[*record]
	// byID indexes the records' keys by ID, region and account, so that Find can search across accounts.
	// It changes only when a record is created or deleted.
	byID sortedMap[string]
}

// tables holds a table for each known record type, indexed by the type's number.
type tables []table

func newTables() tables {
	all := make(tables, len(isType))
	for _, t := range recordTypes {
		all[t] = table{records: newSortedMap[*record](), byID: newSortedMap[string]()}
	}
	all[statev1.Type_TYPE_TOKEN].records = newTokenMap()
	return all
}

// lookup returns the record with the type and key in s, or nil if there is none.
func (t tables) lookup(s tableKey) *record {
	r, _ := t[s.typ].records.Get(s.key)
	return r
}

// scanByKey returns the records whose encoded key begins with a prefix; an empty one matches all.
func (t table) scanByKey(prefix string) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		t.records.Ascend(prefix, func(key string, r *record) bool {
			return strings.HasPrefix(key, prefix) && yield(r.read())
		})
	}
}

// scanByID returns the records whose key in the index byID (ID, region, account) starts with prefix.
func (t table) scanByID(prefix string) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		t.byID.Ascend(prefix, func(name, key string) bool {
			if !strings.HasPrefix(name, prefix) {
				return false
			}
			r, _ := t.records.Get(key)
			return yield(r.read())
		})
	}
}
