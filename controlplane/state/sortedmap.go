package state

import (
	"sync"

	"github.com/tidwall/btree"
)

// sortedMap is a copy-on-write map whose keys are in ascending order.
//
// The interface keeps the B-tree's generic type out of View. Otherwise the compiler would generate all methods of
// the B-tree again in every package that uses a View.
type sortedMap[V any] interface {
	Get(key string) (value V, found bool)
	Set(key string, value V) (previous V, replaced bool)
	Delete(key string) (previous V, found bool)
	Keys() []string
	// Scan calls yield for each entry until yield returns false.
	Scan(yield func(key string, value V) bool)
	// Ascend is like Scan, but skips the keys that are less than from.
	Ascend(from string, yield func(key string, value V) bool)
	// Clone returns a copy that shares its memory with the map until one of the two is modified.
	Clone() sortedMap[V]
}

// btreeMap is the sortedMap for arbitrary keys.
type btreeMap[V any] struct{ *btree.Map[string, V] }

// btreeDegree is the degree of a sortedMap's B-tree. It is small because a write copies the nodes on the path to its
// record, at most once per log entry.
const btreeDegree = 8

// newSortedMap returns an empty map. Inlining the function would expose the B-tree to other packages.
//
//go:noinline
func newSortedMap[V any]() sortedMap[V] { return btreeMap[V]{btree.NewMap[string, V](btreeDegree)} }

// btreeCopyMu serializes the copying of B-trees. Copy writes to the original tree, and a dry run may copy a tree at
// the same time as the Store.
var btreeCopyMu sync.Mutex

func (m btreeMap[V]) Clone() sortedMap[V] {
	btreeCopyMu.Lock()
	defer btreeCopyMu.Unlock()
	return btreeMap[V]{m.Copy()}
}
