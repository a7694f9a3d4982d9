package policy

import (
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file finds statements whose conditions contradict each other, which Validate reports only if it is
// certain. For each condition key separately, it evaluates the conditions with the key absent and with
// sample values that cover every case, such as the numbers around each limit. If it cannot build such
// samples, it assumes that some value satisfies all conditions.

// keyConditions are all conditions of a statement on one key.
type keyConditions struct {
	// name is the condition key as the statement first spells it.
	name string
	// path is the document path of the first condition.
	path   string
	offset int
	list   []*condition
	values []*keyValues // list[i] was compiled from values[i]
}

// findUnsatisfiableKey returns a key whose conditions can't all hold in the same request,
// nil if there is none. absent reports whether a key is absent from all requests.
func (d *Document) findUnsatisfiableKey(s *statement, absent func(*keyRef) bool) *keyConditions {
	compiler := compiler{variables: d.supportsVariables()}
	var keys []*keyConditions
	byName := make(map[string]*keyConditions)
	for i := range s.conditions {
		b := &s.conditions[i]
		for j := range b.keys {
			kv := &b.keys[j]
			c := compiler.compileCondition(b.op, kv)
			k := byName[c.key.name]
			if k == nil {
				k = &keyConditions{name: kv.name, path: s.path + ".Condition." + b.name + "." + kv.name, offset: kv.offset}
				byName[c.key.name] = k
				keys = append(keys, k)
			}
			k.list, k.values = append(k.list, c), append(k.values, kv)
		}
	}
	for _, k := range keys {
		if !k.holdsIfAbsent() && (absent(&k.list[0].key) || !k.mayHoldIfPresent()) {
			return k
		}
	}
	return nil
}

func (k *keyConditions) holdsIfAbsent() bool {
	return !slices.ContainsFunc(k.list, func(c *condition) bool { return !c.holdsIfAbsent() })
}

// mayHoldIfPresent reports whether some value of the key might satisfy all its conditions. It returns true
// when it cannot tell.
func (k *keyConditions) mayHoldIfPresent() bool {
	if slices.ContainsFunc(k.list, func(c *condition) bool { return c.alwaysFailsIfPresent() }) || k.hasContradiction() {
		return false
	}
	if k.list[0].key.key == keyExtra || k.list[0].key.list {
		// The key can have several values, and each condition may be satisfied by a different value.
		return true
	}
	candidates, known := k.sampleValues()
	if !known {
		return true
	}
	return slices.ContainsFunc(candidates, k.holdsFor)
}

// holdsFor reports whether the value v satisfies all conditions on the key. It skips conditions with policy
// variables, which depend on other keys.
func (k *keyConditions) holdsFor(v string) bool {
	ref := &k.list[0].key
	var r Request
	if ref.key < numKeys {
		r.Set(ref.key, v)
	} else {
		r.Extra = map[string][]string{ref.name: {v}}
	}
	return !slices.ContainsFunc(k.list, func(c *condition) bool { return !c.hasVariables && !c.holds(&r) })
}

// alwaysFailsIfPresent reports whether the condition fails for every request that has the key, whatever its value.
// An example is StringNotLike with the pattern "*".
func (c *condition) alwaysFailsIfPresent() bool {
	switch {
	case c.op.family == familyNull:
		return !c.bools[0]
	case c.op.negated:
		return c.op.set == noSet && c.matchesEverything()
	case c.op.set == forAllValues:
		// ForAllValues can always be satisfied, because an empty string counts as an empty set.
		return false
	}
	return len(c.patterns)+len(c.decimals)+len(c.instants) == 0 &&
		c.bools == [2]bool{} && c.strings.empty() && c.networks.empty()
}

func (s *stringSet) empty() bool {
	for range s.all() {
		return false
	}
	return true
}

func (s *networkSet) empty() bool {
	for range s.all() {
		return false
	}
	return true
}

// hasContradiction reports whether two conditions on the key contradict each other, such as StringEquals "a" and
// StringNotEquals ["a", "b"]. It looks for a negated operator that lists every value that the corresponding
// positive operator lists. No request can satisfy both, even with several values for the key.
func (k *keyConditions) hasContradiction() bool {
	for i := range k.list {
		p := k.list[i]
		if p.op.negated || p.op.set == forAllValues || p.op.family == familyNull {
			continue
		}
		for j := range k.list {
			n := k.list[j]
			if n.op.negated && n.op.set == noSet &&
				n.op.family == p.op.family && n.op.comparison == p.op.comparison &&
				containsAllValues(k.values[j], k.values[i]) {
				return true
			}
		}
	}
	return false
}

func containsAllValues(all, some *keyValues) bool {
	have := make(map[string]bool, len(all.values))
	for _, e := range all.values {
		have[e.text] = true
	}
	return !slices.ContainsFunc(some.values, func(e entry) bool { return !have[e.text] })
}

// sampleValues returns sample values of the key that cover every case: if no sample satisfies the conditions,
// no value does. known is false if it cannot build such samples for these conditions.
func (k *keyConditions) sampleValues() (values []string, known bool) {
	// only is the value type (family) that the operators compare, ignoring Null conditions. Samples can't
	// be built if the operators compare different types.
	only := familyNull
	for i := range k.list {
		c := k.list[i]
		positive := !c.op.negated && !c.hasVariables
		switch {
		case positive && c.op.family == familyString, positive && c.op.family == familyBinary:
			// Only the listed strings can satisfy this condition, so they are the only samples needed. Add
			// the empty string, which satisfies ForAllValues.
			return append(slices.Collect(c.strings.all()), ""), true
		case c.op.family == familyNull:
		case only == familyNull:
			only = c.op.family
		case c.op.family != only:
			return nil, false
		}
	}
	values = []string{""}
	positive := slices.ContainsFunc(k.list, func(c *condition) bool { return !c.op.negated && c.op.family != familyNull })
	var more []string
	switch {
	case !positive:
		// All operators are negated. An invalid value, such as a malformed number, satisfies such operators, so
		// samples of valid values would not cover every case.
		return nil, false
	case only == familyNumeric:
		more, known = k.sampleNumbers()
	case only == familyDate:
		more, known = k.sampleDates()
	case only == familyBool:
		more, known = []string{"true", "false"}, true
	case only == familyIP:
		more, known = k.sampleAddresses(), true
	}
	return append(values, more...), known
}

// sampleNumbers returns test values for Numeric conditions: each number in the conditions, plus a number just
// below and just above it, with more decimal places than any of them has.
func (k *keyConditions) sampleNumbers() (out []string, known bool) {
	// tooLong is a number of digits that no realistic limit in a policy reaches.
	const tooLong = 100
	fraction := 0
	var thresholds []decimal
	for i := range k.list {
		for _, d := range k.list[i].decimals {
			if len(d.whole)+len(d.fraction) > tooLong {
				return nil, false
			}
			fraction = max(fraction, len(d.fraction)+1)
			thresholds = append(thresholds, d)
		}
	}
	for _, d := range thresholds {
		scaled, _ := new(big.Int).SetString("0"+d.whole+d.fraction+strings.Repeat("0", fraction-len(d.fraction)), 10)
		if d.negative {
			scaled.Neg(scaled)
		}
		for _, step := range []int64{-1, 0, 1} {
			digits := new(big.Int).Add(scaled, big.NewInt(step))
			sign := ""
			if digits.Sign() < 0 {
				sign = "-"
			}
			text := digits.Abs(digits).String()
			if len(text) <= fraction {
				text = strings.Repeat("0", fraction-len(text)+1) + text
			}
			out = append(out, sign+text[:len(text)-fraction]+"."+text[len(text)-fraction:])
		}
	}
	return out, true
}

// sampleDates returns test values for Date conditions: each date in the conditions, plus the times just before
// and after it.
func (k *keyConditions) sampleDates() (out []string, known bool) {
	for i := range k.list {
		for _, t := range k.list[i].instants {
			at := time.Unix(t.seconds, int64(t.nanos)).UTC()
			// Give up on extreme years, because the times just before or after them may not be expressible
			// as dates.
			if at.Year() < 2 || at.Year() > 9998 {
				return nil, false
			}
			for _, step := range []time.Duration{-1, 0, 1} {
				out = append(out, at.Add(step).Format(time.RFC3339Nano))
			}
		}
	}
	return out, true
}

// sampleAddresses returns test values for IP address conditions. The conditions' ranges divide the address space
// into intervals, and sampleAddresses returns the first address of each.
func (k *keyConditions) sampleAddresses() []string {
	// Start with the lowest IPv4 address and the lowest IPv6 address. ::1:0:0:0 is the first IPv6 address
	// after the IPv4-mapped range, which counts as IPv4.
	out := []string{"0.0.0.0", "::", "::1:0:0:0"}
	for i := range k.list {
		for p := range k.list[i].networks.all() {
			out = append(out, p.Addr().String())
			if next := lastAddr(p).Next(); next.IsValid() {
				out = append(out, next.String())
			}
		}
	}
	return out
}

// lastAddr returns the last address of a prefix.
func lastAddr(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for bit := p.Bits(); bit < len(b)*8; bit++ {
		b[bit/8] |= 0x80 >> (bit % 8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}
