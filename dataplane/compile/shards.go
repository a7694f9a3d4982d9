package compile

import (
	"hash/maphash"
	"iter"
	"maps"
)

// shards is an immutable map with string keys. It is split into sub-maps, so that a modified version has to
// copy only the sub-maps that change. In a map of ten thousand entries, changing one entry copies about
// forty.
type shards[V any] struct {
	// pieces holds the sub-maps, indexed by a hash of the key. It is nil while there are no entries.
	pieces *[shardCount]map[string]V
}

const shardCount = 256

var shardSeed = maphash.MakeSeed()

func shardOf(key string) uint8 { return uint8(maphash.String(shardSeed, key)) }

func shardOfBytes(key []byte) uint8 { return uint8(maphash.Bytes(shardSeed, key)) }

// piece returns piece i of the map, which may be nil.
func (s *shards[V]) piece(i uint8) map[string]V {
	if s.pieces == nil {
		return nil
	}
	return s.pieces[i]
}

func (s *shards[V]) get(key string) (V, bool) {
	v, ok := s.piece(shardOf(key))[key]
	return v, ok
}

func (s *shards[V]) all() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		if s.pieces == nil {
			return
		}
		for _, piece := range s.pieces {
			for k, v := range piece {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

func (s *shards[V]) len() (n int) {
	if s.pieces == nil {
		return 0
	}
	for _, piece := range s.pieces {
		n += len(piece)
	}
	return n
}

// edit is a mutable, copy-on-write version of a shards map, which is used while the next table is built.
// Only one goroutine may use it until another version is derived from it.
type edit[V any] struct {
	shards[V]
	// owned marks the pieces that were already copied and so may be modified. It is nil until something
	// changes.
	owned *[shardCount]bool
}

func (s *shards[V]) edit() *edit[V] { return &edit[V]{shards: *s} }

// own returns the sub-map that holds key, ready to be modified. It copies the sub-map first if it is still
// shared with the previous version.
func (e *edit[V]) own(key string) map[string]V {
	if e.owned == nil {
		var pieces [shardCount]map[string]V
		if e.pieces != nil {
			pieces = *e.pieces
		}
		e.pieces, e.owned = &pieces, &[shardCount]bool{}
	}
	i := shardOf(key)
	if !e.owned[i] {
		piece := make(map[string]V, len(e.pieces[i])+1)
		maps.Copy(piece, e.pieces[i])
		e.pieces[i], e.owned[i] = piece, true
	}
	return e.pieces[i]
}

func (e *edit[V]) set(key string, v V) { e.own(key)[key] = v }

func (e *edit[V]) remove(key string) {
	if _, ok := e.get(key); ok {
		delete(e.own(key), key)
	}
}
