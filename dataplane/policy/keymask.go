package policy

import "slices"

// keyMask evaluates the conditions of up to 64 rules on one condition key with a single lookup. It covers
// exact string comparisons and Null conditions. In each of its bit masks, bit i stands for rule i of the
// batch.
type keyMask struct {
	presentBit uint64 // the key's bit in Request.present, if its value is stored in Request.values
	// slot is the index of the value in Request.values.
	slot Key
	// onlyInValuesOrExtra is true if the key's value can only be in Request.values or Request.Extra. A request with no
	// value in the first and a nil Extra then needs no lookup.
	onlyInValuesOrExtra bool
	// flip is a bit mask of the rules that are satisfied when they do not list the request's value: rules
	// with a negated condition, and rules that don't test the key. XORing flip with the mask of the rules
	// that list the value yields the satisfied rules.
	flip   uint64
	values maskSet
	// absent is a bit mask of the rules that are satisfied if the request lacks the key.
	absent uint64
	// tested is a bit mask of the rules that have a condition on the key.
	tested uint64
	key    keyRef
	// lists collects each condition's values while the batch is being built. newRuleBatch merges them into
	// values and then clears lists.
	lists []valueList
}

// boolMask evaluates, with one lookup, the simple Bool conditions that the rules of a batch have on one
// key. In each of its bit masks, bit i stands for rule i.
type boolMask struct {
	// presentBit and slot locate the key's value in a Request. flip, absent and tested are bit masks with one
	// bit per rule. All five fields have the same meaning as in keyMask.
	presentBit uint64
	slot       Key
	flip       uint64
	// values[0] is a bit mask of the rules that require false, and values[1] of the rules that require
	// true.
	values [2]uint64
	absent uint64
	tested uint64
	key    keyRef
}

// tryAddKeyCondition moves a rule's condition into the batch's lookup table for its key (a keyMask); bit identifies the
// rule. It returns false if the table can't express the condition, or already contains another condition of
// the same rule.
func (b *ruleBatch) tryAddKeyCondition(c *condition, bit uint64) bool {
	if !c.isExactStringMatch() && c.op.family != familyNull {
		return false
	}
	i := slices.IndexFunc(b.keys, func(k keyMask) bool { return k.key.name == c.key.name })
	if i < 0 {
		i = len(b.keys)
		b.keys = append(b.keys, keyMask{
			key:                 c.key,
			slot:                c.key.key,
			presentBit:          c.key.presentBit(),
			onlyInValuesOrExtra: c.key.onlyInValuesOrExtra(),
			absent:              b.all,
			flip:                b.all,
		})
	}
	k := &b.keys[i]
	if k.tested&bit != 0 {
		return false
	}
	k.tested |= bit
	if c.op.family == familyNull {
		k.absent, k.flip = setOrClearBit(k.absent, bit, c.bools[1]), setOrClearBit(k.flip, bit, c.bools[0])
		return true
	}
	k.absent, k.flip = setOrClearBit(k.absent, bit, c.op.negated || c.op.ifExists), setOrClearBit(k.flip, bit, c.op.negated)
	k.lists = append(k.lists, valueList{&c.strings, bit})
	return true
}

// tryAddBoolCondition moves a rule's Bool condition into the batch's lookup table for its key (a boolMask); bit
// identifies the rule. It returns false if the table can't express the condition, or already contains
// another condition of the same rule.
func (b *ruleBatch) tryAddBoolCondition(c *condition, bit uint64) bool {
	if c.op.family != familyBool || c.op.set != noSet || len(c.patterns) > 0 {
		return false
	}
	i := slices.IndexFunc(b.bools, func(m boolMask) bool { return m.key.name == c.key.name })
	if i < 0 {
		i = len(b.bools)
		b.bools = append(b.bools, boolMask{key: c.key, slot: c.key.key, presentBit: c.key.presentBit(), absent: b.all, flip: b.all})
	}
	m := &b.bools[i]
	if m.tested&bit != 0 {
		return false
	}
	m.tested |= bit
	m.absent, m.flip = setOrClearBit(m.absent, bit, c.op.ifExists), setOrClearBit(m.flip, bit, false)
	for v := range m.values {
		m.values[v] = setOrClearBit(m.values[v], bit, c.bools[v])
	}
	return true
}

// satisfiedRulesSlow returns a bit mask of the rules that a request satisfies if the key's value is not in Request.values.
// Rules without a condition on the key are included.
func (k *keyMask) satisfiedRulesSlow(r *Request) uint64 {
	if k.onlyInValuesOrExtra && r.Extra == nil {
		return k.absent
	}
	f := r.lookup(&k.key)
	if f.n == 0 {
		return k.absent
	}
	// The key may have several values. A positive operator such as StringEquals is true if any value
	// matches, and a negated operator is true if none matches.
	var hits uint64
	for i := range f.n {
		hits |= k.values.rulesWithValue(f.at(i))
	}
	return hits ^ k.flip
}

func (m *boolMask) satisfiedRules(r *Request) uint64 {
	if r.present&m.presentBit != 0 {
		if v := parseBool(r.values[m.slot]); v >= 0 {
			return m.values[v] ^ m.flip
		}
		return m.flip
	}
	f := r.lookup(&m.key)
	if f.n == 0 {
		return m.absent
	}
	var hits uint64
	for i := range f.n {
		if v := parseBool(f.at(i)); v >= 0 {
			hits |= m.values[v]
		}
	}
	return hits ^ m.flip
}

func setOrClearBit(mask, bit uint64, set bool) uint64 {
	if set {
		return mask | bit
	}
	return mask &^ bit
}
