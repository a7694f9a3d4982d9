package template

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

var (
	errOutput = fmt.Errorf("the output, or a text, is longer than %d bytes", MaxOutput)
	errSteps  = fmt.Errorf("rendering takes more than %d steps: its loops run too often, or build too much text", MaxSteps)
)

// state is the state of one rendering.
type state struct {
	patterns *patternCache

	in  Input
	out []byte
	// limit is the maximum of len(out).
	limit int
	// left is how much of the rendering's budget of MaxSteps remains.
	left int
	// depth is the nesting depth of defined blocks.
	depth int
	vars  []any
	loop  *loop
	// broken is the loop that a pending #break exits. It is nil unless the #break named a particular loop.
	broken *loop

	known [2]known
	// reads counts how many times $context values have been read.
	reads int

	// document is the parsed JSON body. Its values are allocated from the arena in the field room.
	document any
	room     jsonpath.Room
	// kept is true if an override, such as $context.responseOverride, may still point into the parsed body
	// after rendering ends. The arena that holds the parsed body (the field room) must then not be reused.
	kept   bool
	parsed bool
	// empty is true if the body counts as empty, and unreadable if parsing the body has failed.
	empty, unreadable bool
	params            *jsonpath.Map
}

func (s *state) spend(n int) error {
	if s.left -= n; s.left < 0 {
		return errSteps
	}
	return nil
}

// built deducts the cost of building a string or list of length n from the rendering's budget of steps: one
// step per 16 bytes or items.
func (s *state) built(n int) error { return s.spend(n / 16) }

// lookup returns the value of a variable, and nil if it has none.
func (s *state) lookup(slot int) any {
	if v := s.vars[slot]; v != nil || slot > slotHasNext {
		return v
	}
	return s.builtin(slot)
}

func (s *state) builtin(slot int) any {
	switch slot {
	case slotInput:
		return inputObject{}
	case slotContext:
		return contextObject{}
	case slotVariables:
		return variablesObject{}
	case slotUtil:
		return utilObject{}
	}
	if s.loop == nil {
		return nil
	}
	switch slot {
	case slotCount:
		return int64(s.loop.index + 1)
	case slotHasNext:
		return s.loop.index+1 < s.loop.length
	}
	return s.loop
}

// capture renders a block to a string instead of to the output.
func (s *state) capture(n node) (string, error) {
	start := len(s.out)
	err := n.render(s)
	text := string(s.out[start:])
	s.out = s.out[:start]
	if err == nil {
		err = s.built(len(text))
	}
	return text, err
}

// print appends a value to the output.
func (s *state) print(v any) error {
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		s.out = append(s.out, v...)
	case int64:
		s.out = strconv.AppendInt(s.out, v, 10)
	case *defined:
		return v.render(s)
	default:
		plain, err := s.plain(v)
		if err != nil {
			return err
		}
		before := len(s.out)
		s.out, err = jsonpath.AppendText(s.out, plain, s.limit-before)
		if err != nil {
			return err
		}
		if err := s.built(len(s.out) - before); err != nil {
			return err
		}
	}
	if len(s.out) > s.limit {
		return errOutput
	}
	return nil
}

// text returns a value as text.
func (s *state) text(v any) (string, error) {
	if text, ok := v.(string); ok {
		return text, nil
	}
	return s.capture(printed{v})
}

type printed struct{ value any }

func (p printed) render(s *state) error { return s.print(p.value) }

// plain converts a value so that it can be stored in a list or map. API Gateway's built-in objects become
// maps, and #define blocks become strings.
func (s *state) plain(v any) (any, error) {
	switch v := v.(type) {
	case *defined:
		return s.capture(v)
	case object:
		m := v.entries(s)
		if m == nil {
			return "", nil
		}
		return m, nil
	}
	return v, nil
}

func (s *state) evalPlain(e expr) (any, error) {
	v, err := e.eval(s)
	if err != nil {
		return nil, err
	}
	return s.plain(v)
}

func (s *state) evalKey(e expr) (jsonpath.Key, error) {
	v, err := e.eval(s)
	if err != nil {
		return jsonpath.Key{}, err
	}
	return s.key(v)
}

// key converts a value to the key of a map.
func (s *state) key(v any) (jsonpath.Key, error) {
	v, err := s.plain(v)
	if err != nil {
		return jsonpath.Key{}, err
	}
	text, err := s.text(v)
	return jsonpath.Key{Value: v, Text: text}, err
}

// positioned adds the template position to an error.
func positioned(err error, at position) error {
	if err == nil || errors.Is(err, errStop) || errors.Is(err, errBreak) {
		return err
	}
	if _, ok := errors.AsType[*Error](err); ok {
		return err
	}
	return at.errorf("%v", err)
}
