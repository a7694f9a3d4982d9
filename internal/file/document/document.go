// Package document reads YAML and JSON files, and records the position of every value, so that errors can
// name a line and column.
//
// It handles syntax: encodings, anchors, aliases and merge keys, tabs in JSON, duplicate keys, and pasted
// characters that only look like ASCII. Callers interpret the keys. Values do not change after Parse, and
// may be shared between goroutines.
package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/file/textfile"
)

// Kind is the type of a Value.
type Kind int

// These are the kinds of values.
const (
	Null Kind = iota
	Bool
	Number
	Text
	List
	Map
)

func (k Kind) String() string {
	return [...]string{"null", "true or false", "a number", "text", "a list", "keys with values"}[k]
}

// Value is a value with its line and column, both counted from 1. The accessor methods accept a nil
// receiver, which Get returns for a missing key.
type Value struct {
	Kind         Kind
	Line, Column int
	// Text is a scalar as it is written, without quotes.
	Text string
	// Items are the values of a list.
	Items []*Value
	// Fields are the entries of a map, in document order.
	Fields []Field
	// Tag is a custom YAML tag without its exclamation mark, such as Ref for !Ref.
	Tag string

	// scalar is a bool, int64, uint64 or float64.
	scalar any
	// values counts this value and all values inside it, with aliases expanded.
	values int
	// bytes is the length of all scalars and keys inside the value.
	bytes int
}

// Field is a key with its value. A key is always text: the number 200 is "200".
type Field struct {
	Key   string
	At    *Value
	Value *Value
}

// Error is an error at a position in a document.
type Error struct {
	Line, Column int
	Message      string
	cause        error
}

// Unwrap returns ErrAliasesTooLarge if that is the cause, and nil otherwise.
func (e *Error) Unwrap() error { return e.cause }

// ErrAliasesTooLarge is the cause of the Error for a document whose aliases repeat too much.
var ErrAliasesTooLarge = errors.New("aliases repeat too much of the document")

func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Message) }

// ErrEmpty is returned for a text without any value, such as one of comments alone.
var ErrEmpty error = &Error{Line: 1, Column: 1, Message: "the document is empty"}

// Errorf returns an Error at the position of a value. If the value contains a character that only
// looks like ASCII, the message names the character.
func (v *Value) Errorf(format string, args ...any) *Error {
	e := &Error{Line: 1, Column: 1, Message: fmt.Sprintf(format, args...)}
	if v != nil {
		e.Line, e.Column = v.Line, v.Column
		if c, found := lookalike.Find(v.Text); found {
			e.Message += "; the text contains " + c.String()
		}
	}
	return e
}

// Parse reads one document. Its errors are of type *Error. maxBytes bounds its size.
func Parse(text []byte, maxBytes int) (*Value, error) { return parse(text, maxBytes, strict) }

// ParseGenerated is like Parse, for a document that a program has written. Such a program does not quote the
// characters that only look like ASCII, so ParseGenerated accepts them.
func ParseGenerated(text []byte, maxBytes int) (*Value, error) {
	return parse(text, maxBytes, generated)
}

// ParseLax is like Parse, but follows CloudFormation. A map may contain a key twice, and both entries
// appear in Fields. Unquoted yes, no, on and off are booleans, as in YAML 1.1. Stored templates must stay
// readable, so ParseLax leaves FindStray to the caller.
func ParseLax(text []byte, maxBytes int) (*Value, error) { return parse(text, maxBytes, lax) }

// dialect selects the rules of Parse, ParseGenerated or ParseLax.
type dialect int

const (
	strict dialect = iota
	generated
	lax
)

func parse(text []byte, maxBytes int, rules dialect) (*Value, error) {
	if len(text) > maxBytes {
		return nil, (*Value)(nil).Errorf("the document has %d bytes, more than %d", len(text), maxBytes)
	}
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, (*Value)(nil).Errorf("%v", err)
	}
	if wrong, ok := errors.AsType[*textfile.ByteError](textfile.Check(text)); ok {
		return nil, &Error{Line: wrong.Line, Column: wrong.Column, Message: wrong.Message()}
	}
	if rules != lax {
		if stray, found := FindStray(text); found {
			return nil, strayError(stray)
		}
	}
	maxAliased := min(max(maxBytes, minAliasLimit), maxAliasLimit)
	if trimmed := bytes.TrimLeft(text, " \t\r\n"); len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') {
		v, jsonErr := parseJSON(text, rules == lax)
		if jsonErr == nil {
			return v, nil
		}
		// The text may be YAML in flow style, which uses the same brackets.
		if v, err := parseYAML(text, rules, maxAliased); err == nil {
			return v, nil
		}
		return nil, jsonErr
	}
	return parseYAML(text, rules, maxAliased)
}

// count totals the number of values and bytes inside a list or map, and stores them in v.values and
// v.bytes. It returns an error if there are more than maxValues values.
func (v *Value) count() error {
	v.values = 1
	for _, item := range v.Items {
		v.values += item.values
		v.bytes += item.size()
	}
	for _, f := range v.Fields {
		v.values += 1 + f.Value.values
		v.bytes += len(f.Key) + f.Value.size()
	}
	if v.values > maxValues {
		return v.Errorf("more than %d values", maxValues)
	}
	return nil
}

// size returns a lower bound of the bytes that the value needs when it is written without aliases.
func (v *Value) size() int { return 2 + len(v.Text) + v.bytes }

// Get returns the value of a key, nil if there is none.
func (v *Value) Get(key string) *Value {
	if v == nil {
		return nil
	}
	for _, f := range v.Fields {
		if f.Key == key {
			return f.Value
		}
	}
	return nil
}

// IsNull reports whether a value is missing or null.
func (v *Value) IsNull() bool { return v == nil || v.Kind == Null }

// CallsFunction reports whether a value calls a function of CloudFormation, as !Sub and {Ref: a} do.
func (v *Value) CallsFunction() bool {
	return v != nil && (v.Tag != "" || len(v.Fields) == 1 && (v.Fields[0].Key == "Ref" || strings.HasPrefix(v.Fields[0].Key, "Fn::")))
}

// Canonical returns a text that is equal for values with the same meaning. The order of keys does not matter, and a tag such as
// !Ref is the same as the long form of that function.
func (v *Value) Canonical() string {
	var parts []string
	switch {
	case v.IsNull():
		return "null"
	case v.Tag != "":
		untagged := *v
		untagged.Tag = ""
		return "{" + strconv.Quote(v.Tag) + ":" + untagged.Canonical() + "}"
	case v.Kind == List:
		for _, item := range v.Items {
			parts = append(parts, item.Canonical())
		}
		return "[" + strings.Join(parts, ",") + "]"
	case v.Kind == Map:
		for _, f := range v.Fields {
			parts = append(parts, strconv.Quote(strings.TrimPrefix(f.Key, "Fn::"))+":"+f.Value.Canonical())
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ",") + "}"
	}
	return strconv.Quote(v.Text)
}

// Any returns the value as encoding/json would decode it, except that numbers are json.Number.
func (v *Value) Any() any {
	if v == nil {
		return nil
	}
	switch v.Kind {
	case Text:
		return v.Text
	case Number:
		if b, err := json.Marshal(v.scalar); err == nil {
			return json.Number(b)
		}
		// JSON cannot represent infinity.
		return v.Text
	case List:
		out := make([]any, len(v.Items))
		for i, item := range v.Items {
			out[i] = item.Any()
		}
		return out
	case Map:
		out := make(map[string]any, len(v.Fields))
		for _, f := range v.Fields {
			out[f.Key] = f.Value.Any()
		}
		return out
	default:
		return v.scalar
	}
}

// Float returns the value of a number. The second result is false if the value is not a number.
func (v *Value) Float() (float64, bool) {
	if v == nil {
		return 0, false
	}
	switch n := v.scalar.(type) {
	case int64:
		return float64(n), true
	case uint64:
		return float64(n), true
	case float64:
		return n, true
	}
	return 0, false
}

// Bool returns true or false; ok is false if the value is neither.
func (v *Value) Bool() (value, ok bool) {
	if v == nil {
		return false, false
	}
	value, ok = v.scalar.(bool)
	return value, ok
}
