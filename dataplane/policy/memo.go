package policy

import "strings"

// memo holds the values that one evaluation has looked up or converted, so that other conditions and variables need not
// repeat the work. It lives on the stack of the evaluation, so it cannot outlast a change to the Request.
type memo struct {
	request *Request
	// variables holds the values of policy variables, indexed by the hash of the key.
	variables [4]struct {
		name, value string
		ok          bool
	}
	// absentNames has the bit keyRef.hash set for tags and extra keys that the request is known to lack.
	absentNames [nameHashes / 64]uint64
	instant     parsed[instant]
	decimal     parsed[decimal]
}

// parsed is the result of converting text. The zero value is correct, because an empty string is no number or date.
type parsed[T any] struct {
	text  string
	value T
	ok    bool
}

const (
	nameHashBits = 9
	nameHashes   = 1 << nameHashBits
	// mapIterationCost is the number of lookups that cost as much as starting to iterate over a map.
	mapIterationCost = 4
)

// hashName hashes a lower-case condition key. A principal tag has the same hash with and without its prefix.
func hashName(name string) uint16 {
	name = name[strings.LastIndexByte(name, '/')+1:]
	first := lastWord(name[:min(len(name), wordSize)])
	return uint16((first>>7 + lastWord(name) + uint64(len(name))) * goldenRatio >> (64 - nameHashBits))
}

// findAbsentNames reads the names of the request's tags and extra keys, if that is cheaper than the given number of lookups.
func (m *memo) findAbsentNames(lookups int) {
	var tags map[string]string
	if p := m.request.Principal; p != nil {
		tags = p.Tags
	}
	if lookups <= mapIterationCost+len(tags)+len(m.request.Extra) {
		return
	}
	for i := range m.absentNames {
		m.absentNames[i] = allRules
	}
	for name := range tags {
		m.markPresent(name)
	}
	for name := range m.request.Extra {
		m.markPresent(name)
	}
}

func (m *memo) markPresent(name string) {
	hash := hashName(name)
	m.absentNames[hash/64] &^= 1 << (hash % 64)
}

// lacks reports whether the request is known to lack a key. m may be nil.
func (m *memo) lacks(k *keyRef) bool {
	return m != nil && m.absentNames[k.hash%nameHashes/64]>>(k.hash%64)&1 != 0 && k.isNamed()
}

// textOf returns literal text, or the value of a variable. It returns false if the variable has no value.
func (m *memo) textOf(t *token) (string, bool) {
	if t.kind == tokenText {
		return t.text, true
	}
	v := &m.variables[int(t.key.hash)%len(m.variables)]
	if v.name != t.key.name || v.name == "" {
		v.name = t.key.name
		v.value, v.ok = m.request.lookupVariable(&t.key)
	}
	if v.ok {
		return v.value, true
	}
	return t.text, t.hasDefault
}

// parseInstant also works if m is nil.
func (m *memo) parseInstant(text string) (instant, bool) {
	if m == nil {
		return parseInstant(text)
	}
	if m.instant.text != text {
		m.instant.text = text
		m.instant.value, m.instant.ok = parseInstant(text)
	}
	return m.instant.value, m.instant.ok
}

func (m *memo) parseDecimal(text string) (decimal, bool) {
	if m.decimal.text != text {
		m.decimal.text = text
		m.decimal.value, m.decimal.ok = parseDecimal(text)
	}
	return m.decimal.value, m.decimal.ok
}
