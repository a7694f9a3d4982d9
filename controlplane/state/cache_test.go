package state

import (
	"maps"
	"slices"
	"strings"
	"testing"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A result is computed again if and only if a write has changed something that it has read.
func TestCache(t *testing.T) {
	const place = statev1.Type_TYPE_PLACE
	zone := func(v *View) string { return v.Get(Key{Type: place, ID: "a/1"}).GetPlace().GetAz() }
	readers := map[string]func(*View){
		"get":    func(v *View) { zone(v) },
		"list":   func(v *View) { v.List(place, "", "", "a/") },
		"nested": func(v *View) { Memoize(v, 1, zone) },
		"stable": func(v *View) { MemoizeStable(v, 2, zone) },
		"where":  func(v *View) { v.Where(place, func(r *statev1.Record) bool { return r.GetPlace().GetAz() == "east" }) },
	}
	var cache Cache
	store := New()
	for i, step := range []struct{ id, zone, kind, want string }{
		{"b/1", "west", "", "get list nested stable where"},
		{"b/2", "west", "", ""},
		{"b/1", "east", "", "where"},
		{"b/1", "west", "", "where"},
		{"a/2", "west", "", "list"},
		{"a/1", "west", "", "get list nested stable"},
		{"a/1", "west", "", ""},
		{"a/1", "west", "edge", "get list nested"},
		{"a/1", "north", "edge", "get list nested stable"},
	} {
		r := NewRecord(Key{Type: place, ID: step.id}, &statev1.Place{Az: step.zone, Kind: step.kind})
		store.Apply(uint64(i+1), []*statev1.Txn{{Puts: []*statev1.Record{r}}})
		v, _ := cache.Advance(store.View())
		var computed []string
		for _, name := range slices.Sorted(maps.Keys(readers)) {
			Memoize(v, name, func(v *View) bool {
				computed = append(computed, name)
				readers[name](v)
				return true
			})
		}
		if got := strings.Join(computed, " "); got != step.want {
			t.Errorf("step %d: computed %q, want %q", i, got, step.want)
		}
	}
}
