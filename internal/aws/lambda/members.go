package lambda

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/posternhq/postern/internal/rawjson"
)

// Member is a member of a JSON object that a function returned.
type Member struct {
	Name  string
	Value json.RawMessage
}

// Members parses a JSON object that a function returned, preserving the order of its members. Names are
// case-sensitive, as on AWS, whereas encoding/json would match struct fields in any case. The values share memory with payload.
func Members(payload []byte) ([]Member, error) {
	s := rawjson.Scanner{Text: payload}
	if s.Peek() != '{' {
		return decodeMembers(payload)
	}
	var list []Member
	for more := s.Enter('}'); more; more = s.More('}') {
		name, _ := s.Name()
		list = append(list, Member{Name: string(rawjson.Unescape(nil, name)), Value: s.Value()})
	}
	if s.HasStopped() {
		return decodeMembers(payload)
	}
	return list, nil
}

// decodeMembers is slower than Members, but describes errors and has no limits.
func decodeMembers(payload []byte) ([]Member, error) {
	dec := json.NewDecoder(bytes.NewReader(payload))
	if t, err := dec.Token(); err != nil {
		return nil, err
	} else if t != json.Delim('{') {
		return nil, fmt.Errorf("expected an object, not %.40q", bytes.TrimSpace(payload))
	}
	var list []Member
	for dec.More() {
		name, err := dec.Token()
		if err != nil {
			return nil, err
		}
		// The decoder returns an error for a name that is not a string.
		m := Member{Name: name.(string)}
		if err := dec.Decode(&m.Value); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	_, err := dec.Token()
	return list, err
}

// Text returns the member's value as a string: a JSON string is decoded, and a number or boolean is
// returned as written, so that a long number keeps its digits. ok is false for other values.
func (m *Member) Text() (text string, ok bool) {
	switch m.Kind() {
	case "string":
		return string(m.Unquoted()), true
	case "number", "bool":
		return string(m.Value), true
	}
	return "", false
}

// Unquoted decodes a value whose Kind is string.
func (m *Member) Unquoted() []byte { return rawjson.Unescape([]byte{}, m.Value[1:len(m.Value)-1]) }

// Kind returns the type of the value: object, array, string, number, bool or null.
func (m *Member) Kind() string {
	switch m.Value[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "bool"
	case 'n':
		return "null"
	}
	return "number"
}
