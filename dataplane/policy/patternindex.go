package policy

// patternIndex is a tree that selects the few patterns that a string can match. Each inner node reads a window of a few
// bytes from the string, and follows the branch of the patterns whose literal text requires these bytes. The index only
// excludes patterns: pattern.match decides at the leaves. Each pattern is in one leaf, and no node is visited twice.
type patternIndex struct {
	// rules marks the rules that have a pattern in this tree.
	rules uint64
	// A leaf has entries, and an inner node has a split.
	entries []indexEntry
	split   *indexSplit
}

type indexEntry struct {
	pattern *pattern
	rules   uint64
	// hash holds the pattern's window while the index is built.
	hash uint64
}

// anchor says where in a string a window is.
type anchor uint8

const (
	fromStart anchor = iota
	fromEnd
	anywhere
)

// window describes the bytes of a string that a node reads.
type window struct {
	anchor anchor
	// offset is the number of bytes before the window, or behind it for fromEnd. For anywhere, it is a minimum.
	offset int
	// width is between 1 and wordSize.
	width int
}

// multiplier returns the factor that hashes the window in the lowest bytes of a word. The higher bytes overflow, and
// different windows get different hashes.
func (w window) multiplier() uint64 { return goldenRatio << (uint(64-8*w.width) % 64) }

// hash returns the hash of an anchored window of s, and false if s is too short.
func (w window) hash(s string) (uint64, bool) {
	at := len(s) - w.offset - w.width
	if at < 0 {
		return 0, false
	}
	if w.anchor == fromStart {
		at = w.offset
	}
	return wordAt(s, at) * w.multiplier(), true
}

type indexSplit struct {
	window
	// slots is a hash table with linear probing. A slot holds an index in branches plus one, or zero if it is free.
	slots    []uint32
	branches []indexBranch
	// rest holds the patterns that require nothing of the window.
	rest patternIndex
	// filter contains a 1 for each branch of a window that can be anywhere. It is so sparse that a scan seldom
	// consults slots in vain. Its length is a power of two.
	filter []uint8
}

type indexBranch struct {
	hash uint64
	patternIndex
}

const (
	// maxScanBranches limits the branches of a window that can be anywhere, because a scan remembers which it has visited.
	maxScanBranches = 1024
	// filterShift leaves as many bits of a hash as the largest filter needs.
	filterShift = 50
)

// bucketOf maps a hash to a number below n.
func bucketOf(hash uint64, n int) uint64 { return hash >> 32 * uint64(n) >> 32 }

// findBranch returns the index of the branch with a hash, or -1.
func (s *indexSplit) findBranch(hash uint64) int {
	for slot := bucketOf(hash, len(s.slots)); ; slot++ {
		i := int(s.slots[slot&uint64(len(s.slots)-1)]) - 1
		if i < 0 || s.branches[i].hash == hash {
			return i
		}
	}
}

// clearMatching returns wanted without the rules that have a pattern which matches text.
func (x *patternIndex) clearMatching(text string, m *memo, wanted uint64) uint64 {
	for x.rules&wanted != 0 {
		s := x.split
		if s == nil {
			for i := range x.entries {
				if e := &x.entries[i]; e.rules&wanted != 0 && e.pattern.match(text, m) {
					wanted &^= e.rules
				}
			}
			break
		}
		x = &s.rest
		if s.anchor == anywhere {
			wanted = s.scan(text, m, wanted)
			continue
		}
		hash, ok := s.hash(text)
		if !ok {
			continue
		}
		switch i := s.findBranch(hash); {
		case i < 0:
		case x.rules&wanted == 0:
			x = &s.branches[i].patternIndex
		default:
			wanted = s.branches[i].clearMatching(text, m, wanted)
		}
	}
	return wanted
}

// scan is clearMatching for the branches of a window that can be anywhere.
func (s *indexSplit) scan(text string, m *memo, wanted uint64) uint64 {
	var visited [maxScanBranches / 64]uint64
	for at := s.offset; wanted != 0; at++ {
		var hash uint64
		if at, hash = s.nextCandidate(text, at); at < 0 {
			break
		}
		if i := s.findBranch(hash); i >= 0 && visited[i/64]>>(i%64)&1 == 0 {
			visited[i/64] |= 1 << (i % 64)
			wanted = s.branches[i].clearMatching(text, m, wanted)
		}
	}
	return wanted
}

// nextCandidate returns the offset and the hash of the next window that passes the filter, or the offset -1.
func (s *indexSplit) nextCandidate(text string, at int) (int, uint64) {
	multiplier := s.multiplier()
	filter := s.filter
	mask := uint64(len(filter) - 1)
	_ = filter[mask] // This removes the bounds checks below.
	passes := func(word uint64) uint8 { return filter[word*multiplier>>filterShift&mask] }
	// One word contains five windows of scanWidth.
	for ; at+wordSize <= len(text); at += 5 {
		word := loadUint64(text, at)
		if passes(word)|passes(word>>8)|passes(word>>16)|passes(word>>24)|passes(word>>32) != 0 {
			break
		}
	}
	if at >= len(text) {
		return -1, 0
	}
	// This word contains the candidate, or else the rest of the text.
	for word := wordAt(text, at); at+s.width <= len(text); word >>= 8 {
		if passes(word) != 0 {
			return at, word * multiplier
		}
		at++
	}
	return -1, 0
}
