package template

import (
	"errors"
	"fmt"
	"sync"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// Limits on the size of a template and on the cost of one rendering.
const (
	// MaxTemplate limits the size of a template, in bytes.
	MaxTemplate = 300 << 10
	// MaxOutput limits the size of a template's output, in bytes.
	MaxOutput = 10 << 20
	// MaxRounds limits the iterations of a #foreach, which then ends without an error.
	MaxRounds = 1000
	// MaxCalls limits the depth of nested blocks that #define has stored.
	MaxCalls = 20
	// MaxSteps limits the references, directives and operators evaluated. Building 16 bytes of text also
	// counts as one step.
	MaxSteps = 2_000_000
)

// maxNested is how deep directives, brackets and strings can be nested.
const maxNested = 100

// Error is a syntax error in a template, or an error that stopped its rendering.
type Error struct {
	// Line and Column locate the error in the template. Both count from 1.
	Line, Column int
	Message      string
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Message)
}

// BodyError wraps the error of a template that reads a body which is not valid JSON.
type BodyError struct{ error }

// Unwrap returns the wrapped error.
func (e BodyError) Unwrap() error { return e.error }

// Template is a compiled template.
type Template struct {
	root block
	// literal is the constant output of a template that has no references or directives.
	literal string
	// slots is the number of variables that the template uses.
	slots  int
	doubts []*Error

	patterns patternCache
}

// Parse compiles a template. Its error is an *Error that says what to write instead.
func Parse(text string) (*Template, error) {
	if len(text) > MaxTemplate {
		return nil, &Error{1, 1, fmt.Sprintf("the template has %d bytes, and at most %d are allowed: split it, or let the backend transform the body",
			len(text), MaxTemplate)}
	}
	n := newNames(text)
	p := parser{text: text, names: n}
	root, end, err := p.block()
	if err != nil {
		return nil, err
	}
	if end.word != "" {
		return nil, p.errorAt(end.at,
			"#%s belongs to no #if, #foreach, #macro or #define: remove it, or write \\#%s for text",
			end.word, end.word)
	}
	t := &Template{root: root, slots: len(n.slots), doubts: n.doubts}
	switch {
	case len(root) == 0:
		t.root = nil
	case len(root) == 1:
		if text, ok := root[0].(literalText); ok {
			t.literal, t.root = string(text), nil
		}
	}
	return t, nil
}

// Literal returns the text that the template renders for every request, and false if
// that depends on the request.
func (t *Template) Literal() (string, bool) { return t.literal, t.root == nil }

var states = sync.Pool{New: func() any { return new(state) }}

// Render renders the template for in, and appends the output to dst. If an error can be attributed to a
// position in the template, it is an *Error. After an error the output is incomplete.
func (t *Template) Render(dst []byte, in *Input) ([]byte, error) { return t.render(dst, in, MaxSteps) }

func (t *Template) render(dst []byte, in *Input, steps int) ([]byte, error) {
	if t.root == nil {
		return append(dst, t.literal...), nil
	}
	s := states.Get().(*state)
	s.in = *in
	s.out = dst
	s.limit = len(dst) + MaxOutput
	s.left = steps
	s.patterns = &t.patterns
	if cap(s.vars) < t.slots {
		s.vars = make([]any, t.slots)
	}
	s.vars = s.vars[:t.slots]
	err := t.root.render(s)
	if errors.Is(err, errStop) || errors.Is(err, errBreak) {
		err = nil
	}
	if err != nil && s.unreadable {
		err = BodyError{err}
	}
	dst = s.out
	clear(s.vars)
	if s.kept {
		s.room = jsonpath.Room{}
	} else {
		s.room.Reset()
	}
	*s = state{vars: s.vars, room: s.room}
	states.Put(s)
	return dst, err
}
