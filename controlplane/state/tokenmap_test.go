package state

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// randomTokenKey returns keys that often repeat and share buckets. Half of them only resemble the key of a response.
func randomTokenKey(random *rand.Rand) Key {
	digits := []byte(strings.Repeat("a", 32))
	for _, i := range []int{0, 1, 2, 3, 31} {
		digits[i] = "09f"[random.IntN(3)]
	}
	key := Key{Type: statev1.Type_TYPE_TOKEN, ID: ResponseIDPrefix + string(digits)}
	switch random.IntN(12) {
	case 0:
		key.ID = key.ID[:1+random.IntN(len(key.ID))]
	case 1:
		key.ID += "0"
	case 2:
		digits[random.IntN(len(digits))] = "AF:g\x00"[random.IntN(5)]
		key.ID = ResponseIDPrefix + string(digits)
	case 3:
		key.Account = "123456789012"
	case 4:
		key.ID = "address/" + string(digits)
	case 5:
		key.ID = "invocation/" + string(digits)
	}
	return key
}

// Each version is compared with its model while later versions are being written, as Views are read.
func TestTokenMapEqualsModel(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			var tokens sortedMap[*record] = newTokenMap()
			model := map[string]*record{}
			var readers sync.WaitGroup
			defer readers.Wait()
			for range 50 {
				old, oldModel := tokens, model
				tokens, model = tokens.Clone(), maps.Clone(model)
				for range 30 {
					applyRandomOperation(t, random, tokens, model)
				}
				from := tableKeyOf(randomTokenKey(random)).key
				limit := 1 + random.IntN(200)
				readers.Go(func() { compareWithModel(t, old, oldModel, from, limit) })
			}
		})
	}
}

func applyRandomOperation(t *testing.T, random *rand.Rand, tokens sortedMap[*record], model map[string]*record) {
	key := tableKeyOf(randomTokenKey(random)).key
	want := model[key]
	var got *record
	var found bool
	switch random.IntN(4) {
	case 0:
		got, found = tokens.Get(key)
	case 1:
		delete(model, key)
		got, found = tokens.Delete(key)
	default:
		model[key] = &record{}
		got, found = tokens.Set(key, model[key])
	}
	if got != want || found != (want != nil) {
		t.Fatalf("key %q: got record %p and %v, want %p", key, got, found, want)
	}
}

func compareWithModel(t *testing.T, tokens sortedMap[*record], model map[string]*record, from string, limit int) {
	keys := slices.Sorted(maps.Keys(model))
	if got := tokens.Keys(); !slices.Equal(got, keys) {
		t.Errorf("got keys %q, want %q", got, keys)
	}
	var got []string
	tokens.Ascend(from, func(key string, r *record) bool {
		if r != model[key] {
			t.Errorf("key %q has the wrong record", key)
		}
		got = append(got, key)
		return len(got) < limit
	})
	first, _ := slices.BinarySearch(keys, from)
	if want := keys[first:min(first+limit, len(keys))]; !slices.Equal(got, want) {
		t.Errorf("%d keys from %q: got %q, want %q", limit, from, got, want)
	}
}

// Nodes of releases before 1.2.0 store all tokens in a B-tree, and exchange raft snapshots with newer nodes.
func TestTokenMapKeepsSnapshotsAndHash(t *testing.T) {
	current, older := New(), New()
	older.View().tables[statev1.Type_TYPE_TOKEN].records = newSortedMap[*record]()
	random := rand.New(rand.NewPCG(1, 0))
	for index := range uint64(600) {
		txns := []*statev1.Txn{{
			Puts:    []*statev1.Record{NewRecord(randomTokenKey(random), &statev1.Token{ExpiresAt: int64(index)})},
			Deletes: []*statev1.Key{randomTokenKey(random).Proto()},
			Wipe:    index == 200,
		}}
		current.Apply(index+1, txns)
		older.Apply(index+1, txns)
	}
	if current.View().tables[statev1.Type_TYPE_TOKEN].records.(*tokenMap).pages[0] == nil {
		t.Error("responses are not stored in buckets")
	}
	snapshot := slices.Collect(older.View().EncodedRecords())
	if !slices.EqualFunc(slices.Collect(current.View().EncodedRecords()), snapshot, bytes.Equal) {
		t.Error("the raft snapshots differ")
	}
	restored := New()
	err := restored.Restore(older.View().Index(), func(yield func([]byte, error) bool) {
		older.View().EncodedRecords()(func(encoded []byte) bool { return yield(encoded, nil) })
	})
	if err != nil {
		t.Fatal(err)
	}
	if want := older.View().Hash(); current.View().Hash() != want || restored.View().Hash() != want {
		t.Error("the state hashes differ")
	}
}
