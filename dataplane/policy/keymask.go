package policy

import "slices"

// keyMask evaluates conditions of one type on one key for up to 64 rules, with one lookup for each value of the
// request. In each of its bit masks, bit i stands for rule i of the batch. A rule has at most one condition in a
// keyMask, so the two ends of a time window are in two.
type keyMask struct {
	// tested marks the rules that have a condition here.
	tested uint64
	// flip marks the rules that are satisfied if they do not match a value: rules with a negated condition or with none.
	// XORing flip with the rules that match the value yields the satisfied rules.
	flip uint64
	// directBit is the key's bit in Request.present if the value in Request.values or Request.addrs can be looked up
	// directly, and 0 otherwise. slot is the value's index in that array.
	directBit uint64
	slot      uint8
	family    operandType
	// absent marks the rules that are satisfied if the request lacks the key.
	absent uint64
	key    *keyRef

	// The family determines which of these tables are used.
	strings  maskSet
	bools    [2]uint64
	networks *networkTable
	patterns *patternTable
	decimals *scale[decimal]
	instants *scale[instant]

	// everyValue marks the rules that all of the request's values must satisfy.
	everyValue uint64
	// setOperators marks the rules with ForAllValues or ForAnyValue.
	setOperators uint64
}

// conditionMask is a condition with the bit of its rule.
type conditionMask struct {
	*condition
	rules uint64
}

// lookupFamily returns the family of the keyMask that evaluates the condition.
func (c *condition) lookupFamily() operandType {
	if c.op.family == familyNull || c.comparesOnlyStrings() {
		return familyString
	}
	return c.op.family
}

// newKeyMasks compiles all conditions of a batch's rules. The cheapest lookups come first.
func newKeyMasks(rules []rule) []keyMask {
	type identity struct {
		name   string
		family operandType
		// repetition counts the earlier conditions of the rule with the same name and family.
		repetition int
	}
	var groups [][]conditionMask
	positions := make(map[identity]int)
	for i := range rules {
		bit := uint64(1) << i
		for _, c := range rules[i].conditions {
			id := identity{name: c.key.name, family: c.lookupFamily()}
			at, ok := positions[id]
			for ok && groups[at][len(groups[at])-1].rules == bit {
				id.repetition++
				at, ok = positions[id]
			}
			if !ok {
				at = len(groups)
				positions[id] = at
				groups = append(groups, nil)
			}
			groups[at] = append(groups[at], conditionMask{c, bit})
		}
	}
	slices.SortStableFunc(groups, func(a, b []conditionMask) int { return a[0].cost - b[0].cost })
	masks := make([]keyMask, len(groups))
	for i, conditions := range groups {
		masks[i] = newKeyMask(conditions)
	}
	return masks
}

func newKeyMask(conditions []conditionMask) keyMask {
	k := keyMask{key: &conditions[0].key, family: conditions[0].lookupFamily(), flip: allRules, absent: allRules}
	for _, c := range conditions {
		k.tested |= c.rules
		k.absent = setOrClearBit(k.absent, c.rules, c.holdsIfAbsent())
		if c.op.family == familyNull {
			k.flip = setOrClearBit(k.flip, c.rules, c.bools[0])
			continue
		}
		k.flip = setOrClearBit(k.flip, c.rules, c.op.negated)
		k.everyValue = setOrClearBit(k.everyValue, c.rules, c.op.requiresEveryValue())
		k.setOperators = setOrClearBit(k.setOperators, c.rules, c.op.set != noSet)
	}
	k.buildTables(conditions)
	switch {
	case k.setOperators != 0 || k.patterns != nil:
	case k.family == familyString || k.family == familyBool:
		k.directBit = k.key.presentBit()
		k.slot = uint8(k.key.key)
	case k.family == familyIP && addrSlot(k.key.key) >= 0:
		k.directBit = 1 << k.key.key
		k.slot = uint8(addrSlot(k.key.key))
	}
	return k
}

func (k *keyMask) buildTables(conditions []conditionMask) {
	switch k.family {
	case familyNumeric:
		k.decimals = newScale(conditions, func(c *condition) []decimal { return c.decimals })
	case familyDate:
		k.instants = newScale(conditions, func(c *condition) []instant { return c.instants })
	case familyIP:
		k.networks = newNetworkTable(conditions)
	}
	var lists []valueList
	var patterns patternTable
	for _, c := range conditions {
		if c.strings.len() > 0 {
			lists = append(lists, valueList{&c.strings, c.rules})
		}
		patterns.add(&c.patternSet, c.rules)
		for b, listed := range c.bools {
			k.bools[b] = setOrClearBit(k.bools[b], c.rules, listed)
		}
	}
	if len(lists) > 0 {
		k.strings = newMaskSet(lists)
	}
	if len(patterns.lists) > 0 {
		patterns.buildIndex()
		k.patterns = new(patterns)
	}
}

// satisfiedRules returns the rules that the request satisfies, including rules without a condition here. The result is
// valid only for the wanted rules.
func (k *keyMask) satisfiedRules(r *Request, m *memo, wanted uint64) uint64 {
	if k.family == familyDate {
		if t, ok := r.lookupTime(k.key); ok {
			return k.instants.rules[k.instants.rangeOf(t, t.truncated())] ^ k.flip
		}
	}
	if r.present&k.key.presentBit() != 0 && k.setOperators == 0 {
		return k.rulesMatching(r.values[k.key.key], m, wanted&k.tested) ^ k.flip
	}
	values := r.lookup(k.key)
	if values.n == 0 {
		return k.absent
	}
	if values.n == 1 && k.setOperators == 0 {
		return k.rulesMatching(values.at(0), m, wanted&k.tested) ^ k.flip
	}
	byAny, byAll := uint64(0), allRules
	wanted &= k.tested
	for i := 0; i < values.n && wanted != 0; i++ {
		satisfied := k.rulesMatching(values.at(i), m, wanted) ^ k.flip
		byAny |= satisfied
		byAll &= satisfied
		// A rule is decided by the first value that fails it if all must satisfy it, or else by the first that satisfies it.
		wanted &^= satisfied ^ k.everyValue
	}
	if k.setOperators != 0 && values.isEmptySet() {
		byAny &^= k.setOperators
		byAll |= k.setOperators
	}
	return byAll&k.everyValue | byAny&^k.everyValue
}

// rulesMatching is condition.matchesValue for all rules at once. It may omit rules that are not wanted.
func (k *keyMask) rulesMatching(v string, m *memo, wanted uint64) (hits uint64) {
	switch k.family {
	case familyNumeric:
		if d, ok := m.parseDecimal(v); ok {
			hits = k.decimals.rules[k.decimals.rangeOf(d, d.truncated())]
		}
	case familyDate:
		if t, ok := m.parseInstant(v); ok {
			hits = k.instants.rules[k.instants.rangeOf(t, t.truncated())]
		}
	case familyIP:
		if a, ok := parseAddr(v); ok {
			hits = k.networks.rulesContaining(a)
		}
	case familyBool:
		b := parseBool(v)
		if b < 0 {
			return 0
		}
		hits = k.bools[b]
		fallthrough
	case familyStringFold:
		if k.patterns != nil {
			hits |= k.patterns.matchFold(v, m, wanted)
		}
	default:
		if k.strings.len() > 0 {
			hits = k.strings.rulesWithValue(v)
		}
		if k.patterns != nil {
			hits |= k.patterns.match(v, m, wanted&^hits)
		}
	}
	return hits
}

func setOrClearBit(mask, bit uint64, set bool) uint64 {
	if set {
		return mask | bit
	}
	return mask &^ bit
}
