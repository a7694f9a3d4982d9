package policy

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/dataplane/policy/prefixtrie"
)

// condition is one compiled test from a statement's Condition element: an operator such as StringEquals, a
// condition key, and the values to compare with.
type condition struct {
	op   operator
	key  keyRef
	cost int
	// strings holds the values that are compared byte by byte.
	strings stringSet
	// patternSet holds the values that have wildcards or policy variables, or that are compared ignoring case.
	patternSet
	// decimals and instants are sorted.
	decimals []decimal
	instants []instant
	// bools records whether false and true are among the values of a Bool or Null condition.
	bools    [2]bool
	networks networkSet
}

// compileCondition compiles one operator applied to one condition key. It drops values that are invalid for
// the operator's type, such as "abc" for NumericEquals. Such values match nothing, so they satisfy a
// negated operator.
func (c *compiler) compileCondition(op operator, kv *keyValues) *condition {
	cond := &condition{op: op, key: newKeyRef(kv.name)}
	for _, v := range kv.values {
		c.addValue(cond, v.text)
	}
	cond.buildIndex()
	slices.SortFunc(cond.decimals, decimal.compare)
	slices.SortFunc(cond.instants, instant.compare)
	cond.cost = 1 + 4*len(cond.patterns) + 2*(len(cond.decimals)+len(cond.instants))
	if op.family == familyIP {
		cond.cost = 2
	}
	return cond
}

func (c *compiler) addValue(cond *condition, text string) {
	switch family := cond.op.family; family {
	case familyString, familyStringLike:
		cond.addStringOrPattern(parsePattern(text, family == familyStringLike, c.variables), text)
	case familyARN:
		if p, ok := c.compileARN(text); ok {
			cond.addStringOrPattern(p, text)
		}
	case familyStringFold:
		cond.add(parseFoldedPattern(text, c.variables), text)
	case familyNumeric:
		if d, ok := parseDecimal(text); ok {
			cond.decimals = append(cond.decimals, d)
		}
	case familyDate:
		if t, ok := parseInstant(text); ok {
			cond.instants = append(cond.instants, t)
		}
	case familyBool, familyNull:
		if b := parseBool(text); b >= 0 {
			cond.bools[b] = true
		} else if c.variables && family.takesVariables() {
			cond.add(parseFoldedPattern(text, true), text)
		}
	case familyBinary:
		if b, ok := parseBinary(text); ok {
			cond.strings.add(b)
		}
	case familyIP:
		if n, ok := parseCIDR(text); ok {
			cond.networks.add(n)
		}
	}
}

func (c *condition) addStringOrPattern(p pattern, source string) {
	if p.exact && p.head == nil {
		c.strings.add(p.prefix)
	} else {
		c.add(p, source)
	}
}

// comparesOnlyStrings reports whether all values of the condition are in c.strings.
func (c *condition) comparesOnlyStrings() bool {
	switch c.op.family {
	case familyString, familyStringLike, familyARN, familyBinary:
		return len(c.patterns) == 0
	}
	return false
}

// needsMemo reports whether evaluating the condition requires a memo. The current time usually needs no conversion.
func (c *condition) needsMemo() bool {
	return c.hasVariables || c.op.family == familyNumeric || c.op.family == familyDate && c.key.key != KeyCurrentTime
}

// isCheap reports whether the condition should be tested before the resource.
func (c *condition) isCheap() bool { return c.cost <= 2 }

func sortByCost(list []*condition) {
	slices.SortStableFunc(list, func(a, b *condition) int { return a.cost - b.cost })
}

// holds reports whether the request satisfies the condition.
func (c *condition) holds(r *Request) bool { return c.evaluate(r, &memo{request: r}) }

// holdsIfAbsent reports whether a request without the key satisfies the condition.
func (c *condition) holdsIfAbsent() bool {
	if c.op.family == familyNull {
		return c.bools[1]
	}
	return c.op.ifExists || c.op.requiresEveryValue()
}

// evaluate is holds within an evaluation. It handles absent keys, negation, IfExists, ForAllValues and ForAnyValue, and
// leaves the comparison of a single value to matchesValue.
func (c *condition) evaluate(r *Request, m *memo) bool {
	if c.op.family == familyIP && c.op.set == noSet {
		// This is the common case: the address is already parsed.
		if a, ok := r.lookupAddr(&c.key); ok {
			return c.networks.contains(a) != c.op.negated
		}
	}
	if c.op.family == familyDate {
		if t, ok := r.lookupTime(&c.key); ok {
			return holdsForAny(c.op.comparison, t, c.instants) != c.op.negated
		}
	}
	f := r.lookup(&c.key)
	every := c.op.requiresEveryValue()
	switch {
	case f.n == 0:
		return c.holdsIfAbsent()
	case c.op.family == familyNull:
		return c.bools[0]
	case c.op.set != noSet && f.isEmptySet():
		// IfExists has no effect here, because the key is present.
		return every
	}
	for i := range f.n {
		if satisfied := c.matchesValue(f.at(i), m) != c.op.negated; satisfied != every {
			return satisfied
		}
	}
	return every
}

// matchesValue reports whether one value of the request matches any of the policy's values. It ignores negation,
// so it treats StringNotEquals as StringEquals. A value that can't be parsed as the operator's type matches
// nothing.
func (c *condition) matchesValue(v string, m *memo) bool {
	switch c.op.family {
	case familyStringFold:
		table := patternTable{lists: []patternList{{&c.patternSet, allRules}}, usesIndex: c.index != nil}
		return table.matchFold(v, m, allRules) != 0
	case familyNumeric:
		d, ok := m.parseDecimal(v)
		return ok && holdsForAny(c.op.comparison, d, c.decimals)
	case familyDate:
		t, ok := m.parseInstant(v)
		return ok && holdsForAny(c.op.comparison, t, c.instants)
	case familyBool:
		b := parseBool(v)
		return b >= 0 && (c.bools[b] || c.matchEach(v, m))
	case familyIP:
		a, ok := parseAddr(v)
		return ok && c.networks.contains(a)
	}
	return c.strings.has(v) || c.matchAny(v, m)
}

// stringSet is a set of strings: a slice for a few, a map for more.
type stringSet struct {
	few  []string
	many map[string]struct{}
}

const fewStrings = 4

func (s *stringSet) add(v string) {
	switch {
	case s.has(v):
	case s.many != nil:
		s.many[v] = struct{}{}
	case len(s.few) < fewStrings:
		s.few = append(s.few, v)
	default:
		s.many = make(map[string]struct{})
		for _, old := range s.few {
			s.many[old] = struct{}{}
		}
		s.many[v] = struct{}{}
		s.few = nil
	}
}

// len returns the number of values.
func (s *stringSet) len() int { return len(s.few) + len(s.many) }

// all yields the values in no particular order.
func (s *stringSet) all() iter.Seq[string] {
	if s.many != nil {
		return maps.Keys(s.many)
	}
	return slices.Values(s.few)
}

func (s *stringSet) has(v string) bool {
	if s.many != nil {
		_, ok := s.many[v]
		return ok
	}
	for _, e := range s.few {
		if len(e) == len(v) && lastByte(e) == lastByte(v) && e == v {
			return true
		}
	}
	return false
}

// lastByte returns the last byte of s, 0 if s is empty.
func lastByte(s string) byte {
	if s == "" {
		return 0
	}
	return s[len(s)-1]
}

// networkSet is a set of prefixes: a slice for a few, a trie for more.
type networkSet struct {
	few  []netip.Prefix
	many prefixtrie.Set
}

const fewNetworks = 4

func (s *networkSet) add(p netip.Prefix) {
	switch {
	case s.many != nil:
		s.many.Insert(p)
	case len(s.few) < fewNetworks:
		s.few = append(s.few, p)
	default:
		s.many = prefixtrie.NewSet()
		for _, old := range s.few {
			s.many.Insert(old)
		}
		s.many.Insert(p)
		s.few = nil
	}
}

// all yields the prefixes in no particular order.
func (s *networkSet) all() iter.Seq[netip.Prefix] {
	if s.many != nil {
		return s.many.All()
	}
	return slices.Values(s.few)
}

// contains reports whether a is in one of the prefixes. IPv4 addresses are
// never in IPv6 prefixes, nor the reverse, and the zero Addr is in none.
func (s *networkSet) contains(a netip.Addr) bool {
	if s.many != nil {
		return a.IsValid() && s.many.Contains(a)
	}
	for _, p := range s.few {
		if p.Contains(a) {
			return true
		}
	}
	return false
}
