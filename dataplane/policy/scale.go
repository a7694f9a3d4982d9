package policy

import "slices"

// ordered is a number or a date.
type ordered[T any] interface {
	compare(T) int
	// truncated returns an integer between -10^18 and 10^18 that never decreases as the value grows.
	truncated() int64
}

// holdsForAny reports whether comparing v with any of the sorted bounds satisfies c.
func holdsForAny[T ordered[T]](c comparison, v T, bounds []T) bool {
	switch {
	case len(bounds) == 0:
		return false
	case c == less || c == lessOrEqual:
		return c.holds(v.compare(bounds[len(bounds)-1]))
	case c == greater || c == greaterOrEqual:
		return c.holds(v.compare(bounds[0]))
	}
	_, found := slices.BinarySearchFunc(bounds, v, T.compare)
	return found
}

// scale evaluates the Numeric or Date conditions of a batch with one binary search. The values that the conditions list
// divide all values into ranges, and the same conditions hold throughout each range.
type scale[T ordered[T]] struct {
	bounds []T
	// truncated holds the bounds as integers, which are faster to search.
	truncated []int64
	// rules[2*i] marks the rules that match the values just below bounds[i], and rules[2*i+1] those that match the bound.
	rules []uint64
}

func newScale[T ordered[T]](conditions []conditionMask, boundsOf func(*condition) []T) *scale[T] {
	var s scale[T]
	for _, c := range conditions {
		s.bounds = append(s.bounds, boundsOf(c.condition)...)
	}
	slices.SortFunc(s.bounds, T.compare)
	s.bounds = slices.CompactFunc(s.bounds, func(a, b T) bool { return a.compare(b) == 0 })
	s.truncated = make([]int64, len(s.bounds))
	for i, bound := range s.bounds {
		s.truncated[i] = bound.truncated()
	}
	s.rules = make([]uint64, 2*len(s.bounds)+1)
	for _, c := range conditions {
		s.add(c.op.comparison, boundsOf(c.condition), c.rules)
	}
	return &s
}

func (s *scale[T]) add(c comparison, bounds []T, rules uint64) {
	rangeOf := func(v T) int { return s.rangeOf(v, v.truncated()) }
	if c == equal || len(bounds) == 0 {
		for _, bound := range bounds {
			s.rules[rangeOf(bound)] |= rules
		}
		return
	}
	lowest := rangeOf(bounds[0])
	highest := rangeOf(bounds[len(bounds)-1])
	for i := range s.rules {
		if c.holds(i-lowest) || c.holds(i-highest) {
			s.rules[i] |= rules
		}
	}
}

// rangeOf returns the index in s.rules of the range that contains v. The caller passes v.truncated(), which the compiler
// could not inline here.
func (s *scale[T]) rangeOf(v T, whole int64) int {
	low := countBelow(s.truncated, whole)
	if low == len(s.truncated) || s.truncated[low] != whole {
		return 2 * low
	}
	// These bounds differ from v at most in their fractions.
	for high := countBelow(s.truncated, whole+1); low < high; {
		middle := (low + high) / 2
		switch order := v.compare(s.bounds[middle]); {
		case order == 0:
			return 2*middle + 1
		case order < 0:
			high = middle
		default:
			low = middle + 1
		}
	}
	return 2 * low
}

// countBelow returns how many of the sorted integers are less than v. It has no branch that depends on v, because the
// CPU could not predict such a branch.
func countBelow(sorted []int64, v int64) int {
	at := 0
	for n := len(sorted); n > 0; n >>= 1 {
		// The sign fills below with ones if the middle integer is less than v.
		below := (sorted[at+n>>1] - v) >> 63
		at += (n + 1) >> 1 & int(below)
	}
	return at
}
