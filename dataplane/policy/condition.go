package policy

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy/prefixtrie"
)

// condition is one compiled test from a statement's Condition element: an operator such as StringEquals, a
// condition key, and the values to compare with.
type condition struct {
	op   operator
	key  keyRef
	cost int
	// strings holds the values of a Binary condition, or of a string equality condition without policy
	// variables.
	strings stringSet
	// patterns holds the values that have wildcards or policy variables, or that are compared ignoring
	// case.
	patterns []pattern
	decimals []decimal
	instants []instant
	// bools records whether false and true are among the values of a Bool or Null condition.
	bools    [2]bool
	arns     []arnPattern
	networks networkSet
}

// arnPattern is a value of an Arn operator: six parts, each a pattern.
type arnPattern [arnParts]pattern

// compileCondition compiles one operator applied to one condition key. It drops values that are invalid for
// the operator's type, such as "abc" for NumericEquals. Such values match nothing, so they satisfy a
// negated operator.
func compileCondition(op operator, kv *keyValues, variables bool) condition {
	c := condition{op: op, key: newKeyRef(kv.name)}
	variables = variables && op.family.takesVariables()
	for _, v := range kv.values {
		switch op.family {
		case familyString, familyStringLike, familyStringFold:
			p := parsePattern(v.text, op.family == familyStringLike, variables)
			if p.exact && op.family != familyStringFold {
				c.strings.add(p.prefix)
			} else {
				c.patterns = append(c.patterns, p)
			}
		case familyNumeric:
			if d, ok := parseDecimal(v.text); ok {
				c.decimals = append(c.decimals, d)
			}
		case familyDate:
			if t, ok := parseInstant(v.text); ok {
				c.instants = append(c.instants, t)
			}
		case familyBool, familyNull:
			if b := parseBool(v.text); b >= 0 {
				c.bools[b] = true
			} else if variables {
				c.patterns = append(c.patterns, parsePattern(v.text, false, true))
			}
		case familyBinary:
			if b, ok := parseBinary(v.text); ok {
				c.strings.add(b)
			}
		case familyIP:
			if n, ok := parseCIDR(v.text); ok {
				c.networks.add(n)
			}
		case familyARN:
			if parts, n := splitARNTokens(tokenize(v.text, true, variables)); n == arnParts {
				var a arnPattern
				for i := range parts {
					a[i] = newPattern(parts[i])
				}
				c.arns = append(c.arns, a)
			}
		}
	}
	c.cost = 1 + 4*len(c.patterns) + 8*len(c.arns) + 2*(len(c.decimals)+len(c.instants))
	if op.family == familyIP {
		c.cost = 2
	}
	return c
}

// isExactStringMatch reports whether the condition only compares with fixed strings.
func (c *condition) isExactStringMatch() bool {
	return c.op.set == noSet && (c.op.family == familyString || c.op.family == familyStringLike) && len(c.patterns) == 0
}

// isCheap reports whether the condition should be tested before the resource.
func (c *condition) isCheap() bool { return c.cost <= 2 }

func sortByCost(list []condition) {
	slices.SortStableFunc(list, func(a, b condition) int { return a.cost - b.cost })
}

// holds reports whether the request satisfies the condition. It handles absent keys, negation, IfExists,
// ForAllValues and ForAnyValue, and leaves the comparison of a single value to matchesValue.
func (c *condition) holds(r *Request) bool {
	if c.op.family == familyIP && c.op.set == noSet {
		// This is the common case: the address is already parsed.
		if a, ok := r.lookupAddr(&c.key); ok {
			return c.networks.contains(a) != c.op.negated
		}
	}
	f := r.lookup(&c.key)
	switch {
	case c.op.family == familyNull:
		return f.n == 0 && c.bools[1] || f.n > 0 && c.bools[0]
	case c.op.set == noSet:
		if f.n == 0 {
			return c.op.negated || c.op.ifExists
		}
		// The key may have several values. A positive operator such as StringEquals is true if any value
		// matches, and a negated operator is true if none matches.
		for i := range f.n {
			if c.matchesValue(f.at(i), r) {
				return !c.op.negated
			}
		}
		return c.op.negated
	case f.n == 0:
		return c.op.set == forAllValues || c.op.ifExists
	case f.n == 1 && f.at(0) == "":
		// ForAllValues and ForAnyValue treat a single empty string as an empty set, which satisfies only
		// ForAllValues. IfExists has no effect here, because the key is present.
		return c.op.set == forAllValues
	}
	for i := range f.n {
		satisfied := c.matchesValue(f.at(i), r) != c.op.negated
		if satisfied != (c.op.set == forAllValues) {
			// The first value that satisfies ForAnyValue makes it true, and the first that fails
			// ForAllValues makes it false.
			return satisfied
		}
	}
	return c.op.set == forAllValues
}

// matchesValue reports whether one value of the request matches any of the policy's values. It ignores negation,
// so it treats StringNotEquals as StringEquals. A value that can't be parsed as the operator's type matches
// nothing.
func (c *condition) matchesValue(v string, r *Request) bool {
	switch c.op.family {
	case familyString, familyStringLike:
		if c.strings.has(v) {
			return true
		}
		for i := range c.patterns {
			if c.patterns[i].match(v, r) {
				return true
			}
		}
	case familyStringFold:
		for i := range c.patterns {
			if c.patterns[i].matchFold(v, r) {
				return true
			}
		}
	case familyNumeric:
		if d, ok := parseDecimal(v); ok {
			for i := range c.decimals {
				if c.op.comparison.holds(d.compare(c.decimals[i])) {
					return true
				}
			}
		}
	case familyDate:
		if t, ok := parseInstant(v); ok {
			for i := range c.instants {
				if c.op.comparison.holds(t.compare(c.instants[i])) {
					return true
				}
			}
		}
	case familyBool:
		b := parseBool(v)
		if b < 0 {
			return false
		}
		if c.bools[b] {
			return true
		}
		for i := range c.patterns {
			if c.patterns[i].matchFold(v, r) {
				return true
			}
		}
	case familyBinary:
		return c.strings.has(v)
	case familyIP:
		a, ok := parseAddr(v)
		return ok && c.networks.contains(a)
	case familyARN:
		return c.matchesARN(v, r)
	}
	return false
}

func (c *condition) matchesARN(v string, r *Request) bool {
	parts, n := splitARN(v)
	if n != arnParts {
		return false
	}
next:
	for i := range c.arns {
		for j := arnParts - 1; j >= 0; j-- {
			if !c.arns[i][j].match(parts[j], r) {
				continue next
			}
		}
		return true
	}
	return false
}

// matchFold reports whether s equals the pattern, ignoring case. The pattern has no wildcards. It is a
// single string, or a sequence of strings and policy variables that are matched in turn.
func (p *pattern) matchFold(s string, r *Request) bool {
	if p.tokens == nil {
		return strings.EqualFold(s, p.prefix)
	}
	return matchTokensFold(p.tokens, s, r)
}

func matchTokensFold(tokens []token, s string, r *Request) bool {
	for i := range tokens {
		text := tokens[i].text
		if tokens[i].kind == tokenVar {
			var ok bool
			if text, ok = tokens[i].resolve(r); !ok {
				return false
			}
		}
		size, ok := matchPrefixFold(s, text)
		if !ok {
			return false
		}
		s = s[size:]
	}
	return s == ""
}

// matchPrefixFold reports whether s starts with text, ignoring case, and returns the length of that prefix in s.
// The length can differ from len(text), because the two cases of a letter may have different lengths in
// UTF-8.
func matchPrefixFold(s, text string) (int, bool) {
	n := 0
	for range text {
		i := n
		for i++; i < len(s) && s[i]&0xC0 == 0x80; i++ {
		}
		if n >= len(s) {
			return 0, false
		}
		n = i
	}
	return n, strings.EqualFold(s[:n], text)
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
