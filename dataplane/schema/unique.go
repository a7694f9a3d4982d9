package schema

import (
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/posternhq/postern/internal/rawjson"
)

var hashSeed = maphash.MakeSeed()

// checkUniqueItems reads an array. Items with different hashes are certainly different.
func (c *scan) checkUniqueItems() result {
	hashes := make([]uint64, 0, 16)
	for more := c.Enter(']'); more; more = c.More(']') {
		hashes = append(hashes, c.hashValue())
	}
	if hasDuplicates(hashes) {
		return undecided
	}
	return match
}

func hasDuplicates(hashes []uint64) bool {
	slices.Sort(hashes)
	return len(slices.Compact(hashes)) < len(hashes)
}

// hashValue reads a value, and returns a hash that does not depend on its spelling or on the order of its members.
func (c *scan) hashValue() (hash uint64) {
	switch c.Peek() {
	case '{':
		names := make([]uint64, 0, 16)
		for more := c.Enter('}'); more; more = c.More('}') {
			name := maphash.Bytes(hashSeed, c.name())
			names = append(names, name)
			hash += maphash.Comparable(hashSeed, [2]uint64{name, c.hashValue()})
		}
		if hasDuplicates(names) {
			c.Stop()
		}
	case '[':
		for more := c.Enter(']'); more; more = c.More(']') {
			hash = maphash.Comparable(hashSeed, [2]uint64{hash, c.hashValue()})
		}
	case '"':
		content, isEscaped := c.Quoted()
		if isEscaped {
			content = rawjson.Unescape(nil, content)
		}
		hash = maphash.Bytes(hashSeed, content)
	case 't', 'f', 'n':
		hash = maphash.Bytes(hashSeed, c.Value())
	default:
		// A number beyond the range becomes infinite.
		number, _ := strconv.ParseFloat(string(c.Value()), 64)
		hash = maphash.Comparable(hashSeed, number)
	}
	return hash
}
