package policy

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
)

const (
	// maxIndexDepth keeps the time to build an index linear, even if every split separates only one pattern.
	maxIndexDepth = 24
	// scanWidth is the preferred width of a window that can be anywhere. Most literals have four bytes, and four bytes
	// seldom occur by chance.
	scanWidth = 4
	// filterBytesPerBranch lets at most one window in 64 pass a filter by chance.
	filterBytesPerBranch = 64
)

// newPatternIndex builds an index, which reorders and retains entries.
func newPatternIndex(entries []indexEntry) *patternIndex {
	x := buildIndexNode(entries, maxIndexDepth)
	return &x
}

func buildIndexNode(entries []indexEntry, depth int) patternIndex {
	var x patternIndex
	for i := range entries {
		x.rules |= entries[i].rules
	}
	if len(entries) > fewPatterns && depth > 0 {
		if w, n := chooseWindow(entries); n > 0 {
			x.split = buildSplit(w, entries, n, depth-1)
			return x
		}
	}
	x.entries = entries
	return x
}

// chooseWindow finds a window that tells patterns apart. It prefers an anchored window, which needs no scan. The n
// entries that require something of the window get their hash, and move to the front. n is 0 if no window helps.
func chooseWindow(entries []indexEntry) (w window, n int) {
	for _, a := range [...]anchor{fromStart, fromEnd} {
		if w, ok := firstDifference(entries, a); ok {
			return w, assignHashes(entries, func(p *pattern) (uint64, bool) { return w.hash(a.literalOf(p)) })
		}
	}
	w = window{anchor: anywhere, offset: math.MaxInt}
	for i := range entries {
		w.offset = min(w.offset, len(entries[i].pattern.literalPrefix()))
	}
	for w.width = scanWidth; w.width > 0; w.width-- {
		if n = assignRarestWindows(entries, w); 2*n >= len(entries) {
			return w, n
		}
	}
	return w, 0
}

func (a anchor) literalOf(p *pattern) string {
	if a == fromEnd {
		return p.literalSuffix()
	}
	return p.literalPrefix()
}

// commonLength returns how many bytes s and t have in common at the anchor, up to limit. Both have at least limit bytes.
func (a anchor) commonLength(s, t string, limit int) (n int) {
	if a == fromEnd {
		for n < limit && s[len(s)-1-n] == t[len(t)-1-n] {
			n++
		}
		return n
	}
	for n+wordSize <= limit && loadUint64(s, n) == loadUint64(t, n) {
		n += wordSize
	}
	for n < limit && s[n] == t[n] {
		n++
	}
	return n
}

// firstDifference returns the anchored window that begins at the first byte for which two patterns require different
// values. It returns false if there is no such byte.
func firstDifference(entries []indexEntry, a anchor) (window, bool) {
	w := window{anchor: a, offset: math.MaxInt, width: wordSize}
	longest := ""
	for i := range entries {
		literal := a.literalOf(entries[i].pattern)
		limit := min(len(literal), len(longest), w.offset)
		if n := a.commonLength(literal, longest, limit); n < limit {
			w.offset = n
		}
		if len(literal) > len(longest) {
			longest = literal
		}
	}
	for i := range entries {
		if left := len(a.literalOf(entries[i].pattern)) - w.offset; left > 0 {
			w.width = min(w.width, left)
		}
	}
	return w, w.offset != math.MaxInt
}

// assignRarestWindows gives each pattern the window of its literal text that the fewest other patterns contain. Its
// result is that of assignHashes.
func assignRarestWindows(entries []indexEntry, w window) int {
	// Windows may share a counter, which at worst makes a pattern choose a more frequent window.
	const countersPerPattern = 64
	uses := make([]uint32, countersPerPattern*len(entries))
	hashes := make([]uint64, 0, 128)
	for i := range entries {
		hashes = w.appendHashes(hashes[:0], entries[i].pattern)
		for _, hash := range hashes {
			uses[bucketOf(hash, len(uses))]++
		}
	}
	return assignHashes(entries, func(p *pattern) (rarest uint64, ok bool) {
		fewest := uint32(len(entries))
		for _, hash := range w.appendHashes(hashes[:0], p) {
			if n := uses[bucketOf(hash, len(uses))]; n < fewest {
				fewest = n
				rarest = hash
				ok = true
			}
		}
		return rarest, ok
	})
}

// appendHashes appends the hashes of the windows that a scan finds in every string that matches p.
func (w window) appendHashes(hashes []uint64, p *pattern) []uint64 {
	literals := p.appendLiterals(make([]string, 0, 20))
	literals[0] = literals[0][w.offset:]
	multiplier := w.multiplier()
	for _, literal := range literals {
		for at := 0; at+w.width <= len(literal); at++ {
			hashes = append(hashes, wordAt(literal, at)*multiplier)
		}
	}
	return hashes
}

// assignHashes moves the entries for which hashOf succeeds to the front, stores their hashes, and returns their number.
func assignHashes(entries []indexEntry, hashOf func(*pattern) (uint64, bool)) (n int) {
	for i := range entries {
		if hash, ok := hashOf(entries[i].pattern); ok {
			entries[i].hash = hash
			entries[i], entries[n] = entries[n], entries[i]
			n++
		}
	}
	return n
}

// buildSplit creates a branch for each hash among the first n entries.
func buildSplit(w window, entries []indexEntry, n, depth int) *indexSplit {
	slices.SortFunc(entries[:n], func(a, b indexEntry) int { return cmp.Compare(a.hash, b.hash) })
	count := 1
	for i := 1; i < n; i++ {
		if entries[i].hash != entries[i-1].hash {
			count++
		}
	}
	s := &indexSplit{window: w}
	if w.anchor == anywhere {
		count = min(count, maxScanBranches)
		s.filter = make([]uint8, min(filterBytesPerBranch<<bits.Len(uint(count)), 1<<(64-filterShift)))
	}
	s.branches = make([]indexBranch, 0, count)
	s.slots = make([]uint32, 2<<bits.Len(uint(count)))
	end := 0
	for range count {
		start := end
		hash := entries[start].hash
		for end < n && entries[end].hash == hash {
			end++
		}
		s.addBranch(hash, buildIndexNode(entries[start:end], depth))
	}
	s.rest = buildIndexNode(entries[end:], depth)
	return s
}

func (s *indexSplit) addBranch(hash uint64, x patternIndex) {
	s.branches = append(s.branches, indexBranch{hash, x})
	slot := bucketOf(hash, len(s.slots))
	for s.slots[slot] != 0 {
		slot = (slot + 1) % uint64(len(s.slots))
	}
	s.slots[slot] = uint32(len(s.branches))
	if s.filter != nil {
		s.filter[hash>>filterShift%uint64(len(s.filter))] = 1
	}
}
