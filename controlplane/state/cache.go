package state

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Cache keeps the results of Memoize from one version to the next. It records which records each computation has read, and
// discards a result when the value of such a record changes. A result must therefore not depend on the indexes of
// records or Views.
//
// The zero value is an empty Cache. A Cache and its Views must not be used concurrently.
type Cache struct {
	view    *View
	results map[any]*memoResult
	readers map[topic]map[*memoResult]bool
	// needRecompute holds the discarded results of MemoizeStable whose dependents remain until the new values are known.
	needRecompute []*memoResult
}

// topic groups the records of a type whose IDs have the same first segment. An empty segment stands for all IDs.
type topic struct {
	typ     statev1.Type
	segment string
}

// memoResult is a value that Memoize has computed.
type memoResult struct {
	key, value any
	// reads holds the conditions that select the records on which the value depends.
	reads map[topic][]func(*statev1.Record) bool
	// inputs holds the results from which the value was computed, and dependents those that were computed from it.
	inputs, dependents map[*memoResult]bool
	// recompute is set for a result of MemoizeStable.
	recompute func(*View) any
}

// Advance moves the cache to the version of v. It returns a View of that version on which Memoize uses the cache, and the
// keys of the discarded results in no particular order.
func (c *Cache) Advance(v *View) (cached *View, discarded []any) {
	var changes []Change
	continues := c.view != nil && c.view.index <= v.index
	if continues {
		changes, continues = v.ChangesSince(c.view.index)
	}
	if !continues {
		discarded = slices.Collect(maps.Keys(c.results))
		c.results = map[any]*memoResult{}
		c.readers = map[topic]map[*memoResult]bool{}
	}
	for _, change := range changes {
		for _, r := range c.resultsAffectedBy(change) {
			discarded = c.discard(r, discarded)
		}
	}
	c.view = v
	copied := *v
	copied.cache = c
	return &copied, c.recomputeStableResults(&copied, discarded)
}

// recomputeStableResults computes the results in needRecompute again. It discards the dependents of those that
// differ, and appends their keys to keys.
func (c *Cache) recomputeStableResults(v *View, keys []any) []any {
	for i := 0; i < len(c.needRecompute); i++ {
		old := c.needRecompute[i]
		same := len(old.dependents) > 0 && old.recompute(v) == old.value
		for user := range old.dependents {
			if same {
				delete(user.inputs, old)
				user.addInput(c.results[old.key])
			} else {
				keys = c.discard(user, keys)
			}
		}
	}
	c.needRecompute = nil
	return keys
}

func (r *memoResult) addInput(input *memoResult) {
	r.inputs[input] = true
	input.dependents[r] = true
}

// resultsAffectedBy returns the results that have read a changed record, or would read it now.
func (c *Cache) resultsAffectedBy(change Change) (all []*memoResult) {
	segment, _, _ := strings.Cut(change.Key.ID, "/")
	topics := []topic{{change.Key.Type, segment}, {change.Key.Type, ""}}
	if len(c.readers[topics[0]])+len(c.readers[topics[1]]) == 0 {
		return nil
	}
	before, after := c.view.Get(change.Key), change.Record
	// Services rewrite an unchanged parent record to serialize the writes to its children.
	if proto.Equal(&statev1.Record{Value: before.GetValue()}, &statev1.Record{Value: after.GetValue()}) {
		return nil
	}
	selects := func(match func(*statev1.Record) bool) bool {
		return before != nil && match(before) || after != nil && match(after)
	}
	for _, t := range topics {
		for r := range c.readers[t] {
			if slices.ContainsFunc(r.reads[t], selects) {
				all = append(all, r)
			}
		}
	}
	return all
}

// discard removes a result and its dependents, and appends their keys to keys.
func (c *Cache) discard(r *memoResult, keys []any) []any {
	if c.results[r.key] != r {
		return keys
	}
	delete(c.results, r.key)
	for t := range r.reads {
		delete(c.readers[t], r)
		if len(c.readers[t]) == 0 {
			delete(c.readers, t)
		}
	}
	for input := range r.inputs {
		delete(input.dependents, r)
	}
	if r.recompute != nil {
		c.needRecompute = append(c.needRecompute, r)
		return keys
	}
	for user := range r.dependents {
		keys = c.discard(user, keys)
	}
	return append(keys, r.key)
}

// Memoize returns the result of compute, which must read the state only through its argument. The result is stored under
// key for the life of v or, if v comes from a Cache, until a record that compute has read changes. As with the keys of
// a context, each caller declares its own type for key. Callers must not modify the result.
func Memoize[K comparable, V any](v *View, key K, compute func(*View) V) V {
	var stored any
	if v.cache != nil {
		stored = v.getOrCompute(key, func(v *View) any { return compute(v) })
	} else if known, ok := v.memos.Load(key); ok {
		stored = known
	} else {
		stored, _ = v.memos.LoadOrStore(key, compute(v))
	}
	value, _ := stored.(V)
	return value
}

// MemoizeStable is like Memoize, for a small value that depends on many records but rarely changes. The results that use the value
// stay in a Cache while the value stays the same. compute may be called on later Views, so it must not capture records.
func MemoizeStable[K, V comparable](v *View, key K, compute func(*View) V) V {
	value := Memoize(v, key, compute)
	if v.cache != nil {
		v.cache.results[key].recompute = func(v *View) any { return MemoizeStable(v, key, compute) }
	}
	return value
}

func (v *View) getOrCompute(key any, compute func(*View) any) any {
	r := v.cache.results[key]
	if r == nil {
		r = &memoResult{
			key:        key,
			reads:      map[topic][]func(*statev1.Record) bool{},
			inputs:     map[*memoResult]bool{},
			dependents: map[*memoResult]bool{},
		}
		inner := *v
		inner.reader = r
		r.value = compute(&inner)
		v.cache.results[key] = r
	}
	if v.reader != nil {
		v.reader.addInput(r)
	}
	return r.value
}

// trackRead records that the running computation depends on the records of a topic that match.
func (v *View) trackRead(t topic, match func(*statev1.Record) bool) {
	v.reader.reads[t] = append(v.reader.reads[t], match)
	if v.cache.readers[t] == nil {
		v.cache.readers[t] = map[*memoResult]bool{}
	}
	v.cache.readers[t][v.reader] = true
}

// trackReadByID records a dependency on the records with an ID in all accounts.
func (v *View) trackReadByID(t statev1.Type, id string) {
	if v.reader == nil {
		return
	}
	segment, _, _ := strings.Cut(id, "/")
	v.trackRead(topic{t, segment}, func(r *statev1.Record) bool { return r.GetKey().GetId() == id })
}

// trackReadByPrefix records a dependency on the records in all accounts whose IDs begin with a prefix.
func (v *View) trackReadByPrefix(t statev1.Type, prefix string) {
	v.trackReadMatching(t, prefix, func(*statev1.Record) bool { return true })
}

func (v *View) trackReadMatching(t statev1.Type, prefix string, match func(*statev1.Record) bool) {
	if v.reader == nil {
		return
	}
	segment, _, complete := strings.Cut(prefix, "/")
	if !complete {
		segment = ""
	}
	v.trackRead(topic{t, segment}, func(r *statev1.Record) bool { return strings.HasPrefix(r.GetKey().GetId(), prefix) && match(r) })
}

// Where returns the records of one type that match, by account, region and ID. A result in a Cache then depends only on
// the matching records, whereas a loop over All depends on every record. match must depend only on its argument.
func (v *View) Where(t statev1.Type, match func(*statev1.Record) bool) []*statev1.Record {
	v.trackReadMatching(t, "", match)
	return collectMatching(v.scanByKey(t, ""), match)
}

// WherePrefix is like Where, for the records whose IDs begin with a prefix. It returns them by ID.
func (v *View) WherePrefix(t statev1.Type, idPrefix string, match func(*statev1.Record) bool) []*statev1.Record {
	v.trackReadMatching(t, idPrefix, match)
	return collectMatching(v.scanByID(t, escapeKeyPart(idPrefix)), match)
}

func collectMatching(records iter.Seq[*statev1.Record], match func(*statev1.Record) bool) []*statev1.Record {
	var all []*statev1.Record
	for r := range records {
		if match(r) {
			all = append(all, r)
		}
	}
	return all
}
