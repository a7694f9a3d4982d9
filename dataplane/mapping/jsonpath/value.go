package jsonpath

import "math/big"

// A value is nil, a bool, a string, an int64, a *big.Int, a float64, a Decimal, a *Map, a *List,
// or a *Member, which templates get when they list the members of an object.

// Decimal is a number with more digits than a float64 can hold, as it was written.
type Decimal string

// List is an array.
type List struct {
	Items []any

	// Java is true for a list that a template created. Such a list prints in Java's format, [a, b], whereas
	// a list from a parsed document prints as JSON.
	Java bool
}

// Member is a name in an object, with its value.
type Member struct {
	Name  string
	Value any
	// other is the member's key if that is not a string. It is a pointer to keep the members of documents small.
	other *Key
}

// Map is an object. Its members have the order in which they were added.
type Map struct {
	members []Member
	// index maps a name to its position in members. It is nil while the object is small enough for a linear
	// search.
	index map[string]int
	// others holds the positions of the members whose keys are not strings.
	others map[keyID]int
}

// fewMembers is the size up to which a linear search is faster than hashing.
const fewMembers = 12

// unread is how the parser stores an object member's string value until it is first read. Storing a string
// in an interface allocates, storing a pointer does not, and most strings are never read. The type never
// leaves this package.
type unread *string

// read returns the value of a member.
func (m *Member) read() any {
	if text, ok := m.Value.(unread); ok {
		m.Value = *text
	}
	return m.Value
}

// Len returns the number of members.
func (m *Map) Len() int { return len(m.members) }

// Members returns the members in their order. The slice is valid until the map changes.
func (m *Map) Members() []Member {
	for i := range m.members {
		m.members[i].read()
	}
	return m.members
}

func (m *Map) find(name string) int {
	if m.index != nil {
		if i, ok := m.index[name]; ok {
			return i
		}
		return -1
	}
	for i := range m.members {
		if m.members[i].Name == name && m.members[i].other == nil {
			return i
		}
	}
	return -1
}

// Get returns the value of a member, and false if there is none.
func (m *Map) Get(name string) (any, bool) {
	if i := m.find(name); i >= 0 {
		return m.members[i].read(), true
	}
	return nil, false
}

// Put sets the value of a member, and returns its former value. A new member comes last.
func (m *Map) Put(name string, value any) (former any) {
	if i := m.find(name); i >= 0 {
		former, m.members[i].Value = m.members[i].read(), value
		return former
	}
	m.members = append(m.members, Member{Name: name, Value: value})
	switch {
	case m.index != nil:
		m.index[name] = len(m.members) - 1
	case len(m.members) > fewMembers:
		m.reindex()
	}
	return nil
}

// Remove removes a member, and returns its value.
func (m *Map) Remove(key Key) (former any) {
	i := m.findKey(key)
	if i < 0 {
		return nil
	}
	former = m.members[i].read()
	m.members = append(m.members[:i], m.members[i+1:]...)
	m.index = nil
	if len(m.members) > fewMembers || m.others != nil {
		m.reindex()
	}
	return former
}

// Clear removes all members.
func (m *Map) Clear() { *m = Map{} }

func (m *Map) reindex() {
	m.index = make(map[string]int, 2*len(m.members))
	clear(m.others)
	for i, member := range m.members {
		if member.other != nil {
			m.others[member.other.id()] = i
		} else {
			m.index[member.Name] = i
		}
	}
}

// Float returns a number as a float64, and false for a value that is no number.
func Float(v any) (float64, bool) {
	switch n := v.(type) {
	case int64:
		return float64(n), true
	case float64:
		return n, true
	case *big.Int:
		f, _ := new(big.Float).SetInt(n).Float64()
		return f, true
	case Decimal:
		f, _, err := big.ParseFloat(string(n), 10, 64, big.ToNearestEven)
		if err != nil {
			return 0, false
		}
		x, _ := f.Float64()
		return x, true
	}
	return 0, false
}
