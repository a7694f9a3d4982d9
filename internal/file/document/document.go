// Package document reads files that people write in YAML or JSON, and keeps the place
// of every value, so that a mistake can be named by its line and column.
//
// It owns syntax: encodings, anchors, aliases and merge keys, tabs in JSON, duplicate
// keys. What the keys mean is left to the callers. Values don't change after Parse, and
// may be shared between goroutines.
package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/file/textfile"
)

const (
	// maxDepth is far above what people nest, and keeps the stack small.
	maxDepth = 200
	// maxValues bounds a document after its aliases are replaced: a few lines of them
	// can stand for billions of values.
	maxValues = 4 << 20
	// Aliases may add as many bytes as the document itself may have, within these bounds.
	minAliasLimit = 1 << 20
	maxAliasLimit = 16 << 20
)

// Kind is the type of a Value.
type Kind int

// The kinds of values.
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

// Value is a value with the place where it stands, both counted from 1. The methods
// that look into a value accept nil, which is what Get returns for a missing key.
type Value struct {
	Kind         Kind
	Line, Column int
	// Text is a scalar as it is written, without quotes.
	Text string
	// Items are the values of a list.
	Items []*Value
	// Fields are those of a map, in their order.
	Fields []Field
	// Tag is a type of the document's own, such as Ref of !Ref in YAML.
	Tag string

	scalar any // bool, int64, uint64 or float64
	values int // that this one stands for, itself included
	bytes  int // bytes is the length of all scalars and keys inside the value.
}

// Field is a key with its value. A key is always text: the number 200 is "200".
type Field struct {
	Key   string
	At    *Value
	Value *Value
}

// Error is a mistake in a document.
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
func Parse(text []byte, maxBytes int) (*Value, error) { return parse(text, maxBytes, false) }

// ParseLax is Parse as CloudFormation has it: a map may have a key twice, which is then twice among its
// Fields, and yes, no, on and off without quotes are true and false, as in YAML 1.1.
func ParseLax(text []byte, maxBytes int) (*Value, error) { return parse(text, maxBytes, true) }

func parse(text []byte, maxBytes int, lax bool) (*Value, error) {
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
	maxAliased := min(max(maxBytes, minAliasLimit), maxAliasLimit)
	if trimmed := bytes.TrimLeft(text, " \t\r\n"); len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') {
		v, jsonErr := parseJSON(text, lax)
		if jsonErr == nil {
			return v, nil
		}
		// YAML has the same brackets, with fewer quotes.
		if v, err := parseYAML(text, lax, maxAliased); err == nil {
			return v, nil
		}
		return nil, jsonErr
	}
	return parseYAML(text, lax, maxAliased)
}

// count sets how many values a list or map stands for.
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

// Any returns the value as encoding/json would, but for numbers, which are json.Number.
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
		return v.Text // infinity, which JSON lacks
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

// Float returns a number; false if the value is none.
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
