package policy

// pathByteFilter is a prefilter that eliminates rules by looking at a single byte of the request's path (the part
// of the ARN after the fifth colon). Rules for different stages, methods and resources require different
// bytes, so only a few patterns remain to be matched in full.
type pathByteFilter struct {
	// at is the offset of the tested byte in the request's path.
	at int
	// class maps each value of the tested byte to an index in masks.
	class [256]uint8
	masks []uint64
	// short is a bit mask of the rules that can still match if the request's path is too short to have a
	// byte at this position.
	short uint64
}

const (
	// maxPathByteFilters limits how many bytes of a request's path are used to prefilter rules. Testing more
	// bytes would cost as much time as it saves.
	maxPathByteFilters = 3
	// maxPathAt limits the position of a tested byte in the path.
	maxPathAt = 64
	// minPathRules is the smallest number of rules for which prefiltering by single path bytes is faster
	// than matching each rule's patterns.
	minPathRules = 3
)

func (m *pathByteFilter) candidateRules(path string) uint64 {
	if m.at >= len(path) {
		return m.short
	}
	return m.masks[m.class[path[m.at]]]
}

// byteSet is a set of bytes.
type byteSet [4]uint64

func (s *byteSet) add(b byte)      { s[b/64] |= 1 << (b % 64) }
func (s *byteSet) has(b byte) bool { return s[b/64]>>(b%64)&1 != 0 }

func (s *byteSet) intersects(t *byteSet) bool {
	return s[0]&t[0]|s[1]&t[1]|s[2]&t[2]|s[3]&t[3] != 0
}

var anyByte = byteSet{^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)}

// possibleBytesAt returns the byte values that a path can have at offset at if it matches one of the set's
// patterns. open is true if the patterns don't fix that byte, so that the path may have any byte there or
// be shorter. All patterns must have the same first five ARN parts (s.sameHead).
func (s *resourceSet) possibleBytesAt(at int) (set byteSet, open bool) {
	for i := range s.paths {
		lead, at := s.pathPrefix, at
		if at >= len(lead) {
			lead, at = s.paths[i].literalPrefix(), at-len(lead)
		}
		if at >= len(lead) {
			return anyByte, true
		}
		set.add(lead[at])
	}
	return set, false
}

// newPathByteFilters builds up to maxPathByteFilters filters, each of which rules out rules by one byte of the
// request's path. It picks the byte positions at which the most pairs of rules differ. The filters apply
// only to the rules in the bit mask eligible, and let all other rules pass.
func newPathByteFilters(rules []rule, eligible uint64) []pathByteFilter {
	// list holds the indexes of the rules whose bit is set in eligible.
	var list []int
	for i := range rules {
		if eligible>>i&1 != 0 {
			list = append(list, i)
		}
	}
	if len(list) < minPathRules {
		return nil
	}
	var sets [maxPathAt][]byteSet
	for at := range sets {
		for _, i := range list {
			set, _ := rules[i].resources.possibleBytesAt(at)
			sets[at] = append(sets[at], set)
		}
	}
	type pair struct{ i, j int }
	var alike []pair
	for i := range list {
		for j := range i {
			alike = append(alike, pair{i, j})
		}
	}
	var out []pathByteFilter
	for len(out) < maxPathByteFilters {
		best, told := -1, 0
		for at := range sets {
			n := 0
			for _, p := range alike {
				if !sets[at][p.i].intersects(&sets[at][p.j]) {
					n++
				}
			}
			if n > told {
				best, told = at, n
			}
		}
		if best < 0 {
			break
		}
		left := alike[:0]
		for _, p := range alike {
			if sets[best][p.i].intersects(&sets[best][p.j]) {
				left = append(left, p)
			}
		}
		alike = left
		out = append(out, newPathByteFilter(rules, eligible, best))
	}
	return out
}

func newPathByteFilter(rules []rule, eligible uint64, at int) pathByteFilter {
	m := pathByteFilter{at: at}
	var byByte [256]uint64
	for i := range rules {
		set, open := anyByte, true
		if eligible>>i&1 != 0 {
			set, open = rules[i].resources.possibleBytesAt(at)
		}
		if open {
			m.short |= 1 << i
		}
		for b := range byByte {
			if set.has(byte(b)) {
				byByte[b] |= 1 << i
			}
		}
	}
	classes := make(map[uint64]uint8)
	for b, mask := range byByte {
		c, ok := classes[mask]
		if !ok {
			c = uint8(len(m.masks))
			classes[mask] = c
			m.masks = append(m.masks, mask)
		}
		m.class[b] = c
	}
	return m
}
