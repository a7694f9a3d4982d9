package jsonpath

import "reflect"

// Key is the key of a member. Documents have only strings as keys, but a template can use any value. As in Java,
// keys of different types differ, so {7: 'a', '7': 'b'} has two members.
type Key struct {
	Value any
	// Text is the value as it is printed.
	Text string
}

// keyID is equal for equal keys.
type keyID struct {
	kind reflect.Type
	text string
}

func (k Key) id() keyID { return keyID{reflect.TypeOf(k.Value), k.Text} }

func (k Key) isString() bool {
	_, ok := k.Value.(string)
	return ok
}

// Key returns the key of a member.
func (m *Member) Key() Key {
	if m.other != nil {
		return *m.other
	}
	return Key{Value: m.Name, Text: m.Name}
}

func (m *Map) findKey(key Key) int {
	if key.isString() {
		return m.find(key.Text)
	}
	if i, ok := m.others[key.id()]; ok {
		return i
	}
	return -1
}

// Load is like Get, for a key of any type.
func (m *Map) Load(key Key) (any, bool) {
	if i := m.findKey(key); i >= 0 {
		return m.members[i].read(), true
	}
	return nil, false
}

// Store is like Put, for a key of any type.
func (m *Map) Store(key Key, value any) (former any) {
	if key.isString() {
		return m.Put(key.Text, value)
	}
	if i := m.findKey(key); i >= 0 {
		former = m.members[i].Value
		m.members[i].Value = value
		return former
	}
	if m.others == nil {
		m.others = map[keyID]int{}
		// Index the strings too, so that looking one up never scans the other keys.
		m.reindex()
	}
	m.others[key.id()] = len(m.members)
	m.members = append(m.members, Member{Name: key.Text, Value: value, other: new(key)})
	return nil
}
