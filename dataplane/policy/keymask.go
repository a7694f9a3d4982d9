package policy

import (
	"slices"
	"strings"
)

// keyMask evaluates, with one lookup, all exact string and Null conditions that the rules of a batch have
// on one key. Its masks have one bit for each rule.
type keyMask struct {
	inPlace uint64 // the key's bit in Request.present, if its value is stored in Request.values
	// slot is the index of the value in Request.values.
	slot Key
	// nowhere is true if the key's value can only be in Request.values or Request.Extra. A request with no
	// value in the first and a nil Extra then needs no lookup.
	nowhere bool
	// flip converts the mask of rules that list the request's value into the mask of rules that are
	// satisfied, by XOR. Its bit is set for each rule that is satisfied when the value is not listed, such
	// as a rule with a negated condition or one that does not test the key.
	flip   uint64
	values maskSet
	absent uint64 // the rules that an absent key satisfies
	asked  uint64 // the rules that test the key
	key    keyRef
	// lists collects each condition's values while the batch is being built. newBatch merges them into
	// values and then clears lists.
	lists []valueList
}

// boolMask holds all plain Bool conditions on one key.
type boolMask struct {
	// inPlace and slot locate the key's value in a Request. flip, absent and asked are bit masks of rules.
	// See keyMask for each field.
	inPlace uint64
	slot    Key
	flip    uint64
	values  [2]uint64 // the rules that require false, and those that require true
	absent  uint64
	asked   uint64
	key     keyRef
}

// addKey adds a condition to the mask of its key. It returns false if a mask can't represent the condition,
// or already contains another condition of the same rule.
func (b *batch) addKey(c *condition, bit uint64) bool {
	if !c.exactStrings() && c.op.family != familyNull {
		return false
	}
	i := slices.IndexFunc(b.keys, func(k keyMask) bool { return k.key.name == c.key.name })
	if i < 0 {
		i = len(b.keys)
		b.keys = append(b.keys, keyMask{
			key:     c.key,
			slot:    c.key.key,
			inPlace: c.key.inPlace(),
			nowhere: c.key.nowhere(),
			absent:  b.all,
			flip:    b.all,
		})
	}
	k := &b.keys[i]
	if k.asked&bit != 0 {
		return false
	}
	k.asked |= bit
	if c.op.family == familyNull {
		k.absent, k.flip = assign(k.absent, bit, c.bools[1]), assign(k.flip, bit, c.bools[0])
		return true
	}
	k.absent, k.flip = assign(k.absent, bit, c.op.negated || c.op.ifExists), assign(k.flip, bit, c.op.negated)
	k.lists = append(k.lists, valueList{&c.strings, bit})
	return true
}

// addBool adds a Bool condition to the mask of its key; bit identifies the condition's rule. It returns
// false if a mask can't represent the condition, or if the rule already has a condition in that mask.
func (b *batch) addBool(c *condition, bit uint64) bool {
	if c.op.family != familyBool || c.op.set != noSet || len(c.patterns) > 0 {
		return false
	}
	i := slices.IndexFunc(b.bools, func(m boolMask) bool { return m.key.name == c.key.name })
	if i < 0 {
		i = len(b.bools)
		b.bools = append(b.bools, boolMask{key: c.key, slot: c.key.key, inPlace: c.key.inPlace(), absent: b.all, flip: b.all})
	}
	m := &b.bools[i]
	if m.asked&bit != 0 {
		return false
	}
	m.asked |= bit
	m.absent, m.flip = assign(m.absent, bit, c.op.ifExists), assign(m.flip, bit, false)
	for v := range m.values {
		m.values[v] = assign(m.values[v], bit, c.bools[v])
	}
	return true
}

// maskSet maps values to the rules that list them: a slice for a few values, a
// map for more.
type maskSet struct {
	few []valueMask
	// lasts holds the last byte of each value when few is long. IDs usually differ there, and searching
	// bytes is fast.
	lasts string
	many  map[string]uint64
	// sole replaces many if all values come from a single condition. It is that condition's own set rather
	// than a copy, so the Programs that Bind creates share its memory. soleRules is the bit of the
	// condition's rule.
	sole      map[string]struct{}
	soleRules uint64
}

type valueMask struct {
	value string
	rules uint64
}

// fewMasks is the number of values up to which a search by last byte is as fast
// as a map.
const fewMasks = 16

// valueList is the values of one condition with the mask of its rule.
type valueList struct {
	set   *stringSet
	rules uint64
}

func newMaskSet(lists []valueList) maskSet {
	if len(lists) == 1 && len(lists[0].set.many) > fewMasks {
		return maskSet{sole: lists[0].set.many, soleRules: lists[0].rules}
	}
	many := make(map[string]uint64)
	for _, l := range lists {
		for v := range l.set.all() {
			many[v] |= l.rules
		}
	}
	if len(many) > fewMasks {
		return maskSet{many: many}
	}
	var s maskSet
	for v, rules := range many {
		s.few = append(s.few, valueMask{v, rules})
	}
	slices.SortFunc(s.few, func(x, y valueMask) int { return strings.Compare(x.value, y.value) })
	if len(s.few) <= fewStrings {
		return s
	}
	lasts := make([]byte, len(s.few))
	for i := range s.few {
		lasts[i] = lastByte(s.few[i].value)
	}
	s.lasts = string(lasts)
	return s
}

func (s *maskSet) size() int { return len(s.few) + len(s.many) + len(s.sole) }

// hits returns the rules that list a value.
func (s *maskSet) hits(v string) uint64 {
	switch {
	case s.sole != nil:
		if _, ok := s.sole[v]; ok {
			return s.soleRules
		}
	case s.many != nil:
		return s.many[v]
	case s.lasts == "":
		for i := range s.few {
			if s.few[i].value == v {
				return s.few[i].rules
			}
		}
	default:
		last := lastByte(v)
		for from := 0; from < len(s.few); from++ {
			i := strings.IndexByte(s.lasts[from:], last)
			if i < 0 {
				break
			}
			if from += i; s.few[from].value == v {
				return s.few[from].rules
			}
		}
	}
	return 0
}

// satisfied returns the rules whose condition on the key holds, or that have none.
func (k *keyMask) satisfied(r *Request) uint64 {
	if r.present&k.inPlace == 0 {
		if k.nowhere && r.Extra == nil {
			return k.absent
		}
		return k.elsewhere(r)
	}
	v := r.values[k.slot]
	if len(k.values.few) == 1 { // true for most keys of most policies
		if k.values.few[0].value == v {
			return k.values.few[0].rules ^ k.flip
		}
		return k.flip
	}
	return k.values.hits(v) ^ k.flip
}

// elsewhere is the slow path of satisfied, for a key whose value is not in Request.values.
func (k *keyMask) elsewhere(r *Request) uint64 {
	f := r.lookup(&k.key)
	if f.n == 0 {
		return k.absent
	}
	// On a list, a positive operator holds if any value matches, a negated one if
	// none does.
	var hits uint64
	for i := range f.n {
		hits |= k.values.hits(f.at(i))
	}
	return hits ^ k.flip
}

func (m *boolMask) satisfied(r *Request) uint64 {
	if r.present&m.inPlace != 0 {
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

func assign(mask, bit uint64, set bool) uint64 {
	if set {
		return mask | bit
	}
	return mask &^ bit
}
