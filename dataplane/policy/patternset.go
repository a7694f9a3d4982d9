package policy

import "slices"

// patternSet holds the patterns of one element or condition.
type patternSet struct {
	patterns []pattern
	// index is nil if the patterns are too few to need one.
	index        *patternIndex
	hasVariables bool
}

// fewPatterns is the number of patterns, or sets of patterns, up to which trying each is as fast as an index.
const fewPatterns = 3

func (s *patternSet) add(p pattern, source string) {
	p.source = source
	s.patterns = append(s.patterns, p)
	s.hasVariables = s.hasVariables || p.hasVariables
}

// buildIndex must be called after the last pattern was added.
func (s *patternSet) buildIndex() {
	if len(s.patterns) <= fewPatterns {
		return
	}
	entries := make([]indexEntry, len(s.patterns))
	for i := range entries {
		entries[i] = indexEntry{pattern: &s.patterns[i], rules: allRules}
	}
	s.index = newPatternIndex(entries)
}

func (s *patternSet) matchesEverything() bool {
	for i := range s.patterns {
		if s.patterns[i].matchesEverything() {
			return true
		}
	}
	return false
}

// matchAny reports whether any of the patterns matches text.
func (s *patternSet) matchAny(text string, m *memo) bool {
	if s.index != nil {
		return s.index.clearMatching(text, m, allRules) == 0
	}
	return s.matchEach(text, m)
}

// matchEach is matchAny without the index.
func (s *patternSet) matchEach(text string, m *memo) bool {
	for i := range s.patterns {
		if s.patterns[i].match(text, m) {
			return true
		}
	}
	return false
}

// patternTable finds the rules of a batch that have a pattern which matches a string.
type patternTable struct {
	lists []patternList
	// merged indexes the patterns of all lists. It is nil if the lists are few. Their own indexes are then used, which
	// all Programs that Bind derives from a policy share.
	merged *patternIndex
	// usesIndex is true if the table or one of its lists has an index.
	usesIndex bool
}

// patternList is a set of patterns with the rules that have it.
type patternList struct {
	set   *patternSet
	rules uint64
}

func (t *patternTable) add(set *patternSet, rules uint64) {
	if len(set.patterns) == 0 {
		return
	}
	t.usesIndex = t.usesIndex || set.index != nil
	if i := slices.IndexFunc(t.lists, func(l patternList) bool { return l.set == set }); i >= 0 {
		t.lists[i].rules |= rules
		return
	}
	t.lists = append(t.lists, patternList{set, rules})
}

// buildIndex must be called after the last set was added.
func (t *patternTable) buildIndex() {
	if len(t.lists) <= fewPatterns {
		return
	}
	n := 0
	for _, list := range t.lists {
		n += len(list.set.patterns)
	}
	entries := make([]indexEntry, 0, n)
	bySource := make(map[string]int, n)
	for _, list := range t.lists {
		for i := range list.set.patterns {
			p := &list.set.patterns[i]
			at, ok := bySource[p.source]
			if !ok {
				at = len(entries)
				bySource[p.source] = at
				entries = append(entries, indexEntry{pattern: p})
			}
			entries[at].rules |= list.rules
		}
	}
	t.merged = newPatternIndex(entries)
	t.usesIndex = true
}

// match returns the rules with a pattern that matches text. It may omit rules that are not wanted.
func (t *patternTable) match(text string, m *memo, wanted uint64) (hits uint64) {
	if t.merged != nil {
		return wanted &^ t.merged.clearMatching(text, m, wanted)
	}
	for _, list := range t.lists {
		if list.rules&wanted != 0 && list.set.matchAny(text, m) {
			hits |= list.rules
		}
	}
	return hits
}

// elementMask evaluates the Action or the Resource elements of a batch.
type elementMask struct {
	patternTable
	// required marks the rules that need a matching pattern. The other rules have a negated element or none.
	required uint64
}

func (e *elementMask) add(set *patternSet, negated bool, bit uint64) {
	e.patternTable.add(set, bit)
	e.required = setOrClearBit(e.required, bit, !negated)
}

// filter returns the rules among alive whose element accepts text.
func (e *elementMask) filter(text string, m *memo, alive uint64) uint64 {
	return alive &^ (e.match(text, m, alive) ^ e.required)
}
