package snapshot

import (
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Derivations maps a type of record to the function that sets the resources for one such record. The function must
// read the state only through its View.
type Derivations map[statev1.Type]func(*state.View, *statev1.Record)

// derivation is the key under which the cache tracks the reads for one record's resources.
type derivation state.Key

// UpdateDerived keeps the resources of all records with a derivation up to date. It runs a derivation again only if a record
// that it has read has changed. Both callbacks of AdvanceTo must call UpdateDerived once, with the changes if there are any.
// On the returned View, state.Memoize keeps its results across versions.
func (o *ResourceSet) UpdateDerived(v *state.View, changes []state.Change, derivations Derivations) *state.View {
	v, discarded := o.cache.Advance(v)
	if o.derived == nil {
		o.derived = map[state.Key]map[string]bool{}
		for t, derive := range derivations {
			for r := range v.All(t) {
				o.deriveRecord(v, state.KeyOf(r.GetKey()), derive)
			}
		}
	}
	for _, key := range discarded {
		if k, ok := key.(derivation); ok {
			o.deriveRecord(v, state.Key(k), derivations[k.Type])
		}
	}
	for _, c := range changes {
		if derive := derivations[c.Key.Type]; derive != nil {
			o.deriveRecord(v, c.Key, derive)
		}
	}
	return v
}

func (o *ResourceSet) deriveRecord(v *state.View, k state.Key, derive func(*state.View, *statev1.Record)) {
	if v.Get(k) == nil {
		o.RebuildGroup(o.derived[k], func() {})
		delete(o.derived, k)
		return
	}
	o.derived[k] = state.Memoize(v, derivation(k), func(v *state.View) map[string]bool {
		return o.RebuildGroup(o.derived[k], func() { derive(v, v.Get(k)) })
	})
}
