package experiment

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/theory/jsonpath"
	"github.com/theory/jsonpath/spec"
)

// jsonPath is a JSONPath in the dialect of Chaos Toolkit, which uses the Python package jsonpath2. In that
// dialect, the filter [?(…)] tests the preceding value itself, not its members. Filters that jsonpath2
// cannot parse, such as those with ==, follow RFC 9535 and test the members.
type jsonPath struct {
	steps steps
	// filtered is the first name in the path that is directly followed by a filter, such as items in
	// $.items[?(…)]. The parser warns about this form: if items is a list, the author probably meant
	// items[*][?(…)].
	filtered string
}

// steps is a sequence of steps that are applied in order.
type steps []step

// step maps one value to the values that it selects.
type step func(w *pathEvaluation, at any) []any

// pathEvaluation contains the state of one evaluation of a path.
type pathEvaluation struct {
	root any
	// unordered is set if the order of the results depends on the order of an object's members, which
	// decoding does not preserve.
	unordered bool
	// wildcardScalar is set if the path applied a wildcard to a scalar, as $.lost[*] does if lost is a number. It
	// holds that scalar, so that the empty result can be reported as an error instead of passing for an
	// empty list.
	wildcardScalar any
}

// find returns the values that a path selects, and the state of the evaluation.
func (p jsonPath) find(root any) ([]any, *pathEvaluation) {
	w := &pathEvaluation{root: root}
	return p.steps.apply(w, root), w
}

func (s steps) apply(w *pathEvaluation, at any) []any {
	found := []any{at}
	for _, step := range s {
		var next []any
		for _, value := range found {
			next = append(next, step(w, value)...)
		}
		found = next
	}
	return found
}

// members returns the members of a list or an object.
func (w *pathEvaluation) members(of any) []any {
	switch v := of.(type) {
	case []any:
		return v
	case map[string]any:
		w.unordered = w.unordered || len(v) > 1
		out := make([]any, 0, len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			out = append(out, v[name])
		}
		return out
	}
	return nil
}

// namedMembers implements a wildcard that follows a name, as in $.lost[*]. It returns the members of the value,
// and records the value in w.wildcardScalar if it is a scalar.
func (w *pathEvaluation) namedMembers(of any) []any {
	switch of.(type) {
	case nil, []any, map[string]any:
	default:
		w.wildcardScalar = of
	}
	return w.members(of)
}

func (w *pathEvaluation) selfAndDescendants(value any) []any {
	out := []any{value}
	for _, member := range w.members(value) {
		out = append(out, w.selfAndDescendants(member)...)
	}
	return out
}

// maxPathLength limits the length of a path, and thereby its nesting depth. Real paths are far shorter.
const maxPathLength = 4 << 10

// pathParser reads a path from left to right.
type pathParser struct{ rest, filtered string }

// parsePath parses a JSONPath. The leading $ is optional, because older experiment files omit it.
func parsePath(text string) (jsonPath, error) {
	if len(text) > maxPathLength {
		return jsonPath{}, fmt.Errorf("the path has more than %d characters", maxPathLength)
	}
	text = strings.TrimSpace(text)
	if !strings.HasPrefix(text, "$") {
		text = "$." + text
	}
	p := &pathParser{rest: text[1:]}
	out, err := p.parseSteps()
	if err == nil && p.rest != "" {
		err = p.syntaxError()
	}
	return jsonPath{out, p.filtered}, err
}

// leadingPathName returns the name that a path begins with, "" if it begins with something else.
func leadingPathName(path string) string {
	p := &pathParser{rest: path}
	for _, opening := range []string{"$", ".", "[", "'", `"`} {
		p.consume(opening)
	}
	return p.consumeName()
}

func (p *pathParser) syntaxError() error {
	if p.rest == "" {
		return errors.New("the path ends too early")
	}
	return fmt.Errorf("the path has something unexpected at %q", p.rest)
}

// consume skips spaces, and then consumes text if it comes next.
func (p *pathParser) consume(text string) bool {
	rest, ok := strings.CutPrefix(strings.TrimLeft(p.rest, " \t\r\n"), text)
	if ok {
		p.rest = rest
	}
	return ok
}

// peek reports whether the remaining input starts with text.
func (p *pathParser) peek(text string) bool {
	return strings.HasPrefix(strings.TrimLeft(p.rest, " \t\r\n"), text)
}

// consumeName consumes a name. It returns an empty string if no name comes next.
func (p *pathParser) consumeName() string {
	p.consume("")
	end := strings.IndexFunc(p.rest, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if end < 0 {
		end = len(p.rest)
	}
	name := p.rest[:end]
	p.rest = p.rest[end:]
	return name
}

// consumeKeyword consumes the next name if it equals want.
func (p *pathParser) consumeKeyword(want string) bool {
	before := p.rest
	if p.consumeName() == want {
		return true
	}
	p.rest = before
	return false
}

func (p *pathParser) parseSteps() (out steps, err error) {
	// consumeName is set if the previous step was a name.
	name := ""
	for {
		var next step
		deep := p.consume("..")
		if deep {
			name = ""
		}
		switch {
		case p.consume("["):
			next, err = p.parseBrackets(name)
			name = ""
		case deep || p.consume("."):
			next, name, err = p.parseMember(name)
		default:
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		if deep {
			out = append(out, (*pathEvaluation).selfAndDescendants)
		}
		out = append(out, next)
	}
}

// wildcardStep returns the step for the wildcard *, which selects all members. after is the name that precedes the
// wildcard.
func wildcardStep(after string) step {
	if after != "" {
		return (*pathEvaluation).namedMembers
	}
	return (*pathEvaluation).members
}

// parseMember reads what follows a dot: a name, * or a function. after is the name before it.
func (p *pathParser) parseMember(after string) (out step, name string, err error) {
	if p.consume("*") {
		return wildcardStep(after), "", nil
	}
	switch name = p.consumeName(); {
	case name == "":
		return nil, "", p.syntaxError()
	case p.consume("("):
		if name != "length" || !p.consume(")") {
			return nil, "", fmt.Errorf("the path calls %s(…), but Postern supports only length()", name)
		}
		return lengthStep, "", nil
	}
	return func(w *pathEvaluation, at any) []any { return spec.Name(name).Select(at, w.root) }, name, nil
}

// lengthStep implements jsonpath2's function length().
func lengthStep(_ *pathEvaluation, at any) []any {
	switch v := at.(type) {
	case []any:
		return []any{len(v)}
	case string:
		return []any{utf8.RuneCountInString(v)}
	}
	return nil
}

// parseBrackets parses the selectors between [ and ]. after is the name that precedes the brackets, such as items
// in items[0].
func (p *pathParser) parseBrackets(after string) (step, error) {
	var choices []step
	for {
		next, err := p.parseSelector(after)
		if err != nil {
			return nil, err
		}
		choices = append(choices, next)
		if p.consume("]") {
			break
		}
		if !p.consume(",") {
			return nil, p.syntaxError()
		}
	}
	return func(w *pathEvaluation, at any) (out []any) {
		for _, choice := range choices {
			out = append(out, choice(w, at)...)
		}
		return out
	}, nil
}

// parseSelector reads one of the comma-separated selectors between brackets.
func (p *pathParser) parseSelector(after string) (step, error) {
	before := p.rest
	if p.consume("*") {
		return wildcardStep(after), nil
	}
	if p.consume("?") && p.consume("(") {
		holds, err := p.parseAnd()
		if err == nil && p.consume(")") && (p.peek("]") || p.peek(",")) {
			if p.filtered == "" {
				p.filtered = after
			}
			return func(w *pathEvaluation, at any) []any {
				if holds(&pathEvaluation{root: w.root}, at) {
					return []any{at}
				}
				return nil
			}, nil
		}
	}
	p.rest = before
	return p.parseRFCSelector()
}

// parseRFCSelector reads a selector of RFC 9535: a name in quotes, an index, a slice or a filter.
func (p *pathParser) parseRFCSelector() (step, error) {
	text, err := p.consumeSelectorText()
	if err != nil {
		return nil, err
	}
	parsed, err := jsonpath.Parse("$[" + text + "]")
	if err != nil {
		return nil, err
	}
	selector := parsed.Query().Segments()[0].Selectors()[0]
	filter, ok := selector.(*spec.FilterSelector)
	if !ok {
		return func(w *pathEvaluation, at any) []any { return selector.Select(at, w.root) }, nil
	}
	return func(w *pathEvaluation, at any) (out []any) {
		for _, member := range w.members(at) {
			if filter.Eval(member, w.root) {
				out = append(out, member)
			}
		}
		return out
	}, nil
}

// consumeSelectorText takes the text up to the comma or bracket that ends a selector.
func (p *pathParser) consumeSelectorText() (string, error) {
	depth, quote := 0, byte(0)
	for i := 0; i < len(p.rest); i++ {
		switch c := p.rest[i]; {
		case quote != 0 && c == '\\':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case strings.IndexByte("([{", c) >= 0:
			depth++
		case depth == 0 && (c == ',' || c == ']'):
			text := p.rest[:i]
			p.rest = p.rest[i:]
			return text, nil
		case strings.IndexByte(")]}", c) >= 0:
			depth--
		}
	}
	return "", errors.New("the path has a [ without its ]")
}

// condition is the test that a jsonpath2 filter applies to a value.
type condition func(w *pathEvaluation, at any) bool

// parseAnd reads conditions joined by "and", which has lower precedence than "or".
func (p *pathParser) parseAnd() (condition, error) {
	left, err := p.parseOr()
	if err != nil || !p.consumeKeyword("and") {
		return left, err
	}
	right, err := p.parseAnd()
	return func(w *pathEvaluation, at any) bool { return left(w, at) && right(w, at) }, err
}

func (p *pathParser) parseOr() (condition, error) {
	left, err := p.parseUnaryCondition()
	if err != nil || !p.consumeKeyword("or") {
		return left, err
	}
	right, err := p.parseOr()
	return func(w *pathEvaluation, at any) bool { return left(w, at) || right(w, at) }, err
}

func (p *pathParser) parseUnaryCondition() (condition, error) {
	if p.consumeKeyword("not") {
		inner, err := p.parseUnaryCondition()
		return func(w *pathEvaluation, at any) bool { return !inner(w, at) }, err
	}
	if p.consume("(") {
		inner, err := p.parseAnd()
		if err == nil && !p.consume(")") {
			err = p.syntaxError()
		}
		return inner, err
	}
	left, err := p.parseOperand()
	if err != nil {
		return nil, err
	}
	for _, sign := range []string{"=", "!=", "<=", "<", ">=", ">", "contains"} {
		if !p.consume(sign) {
			continue
		}
		right, err := p.parseOperand()
		// Each side can select several values. The condition holds if the comparison is true for any pair
		// of them.
		return func(w *pathEvaluation, at any) bool {
			return slices.ContainsFunc(left(w, at), func(a any) bool {
				return slices.ContainsFunc(right(w, at), func(b any) bool { return compare(a, sign, b) })
			})
		}, err
	}
	return func(w *pathEvaluation, at any) bool { return len(left(w, at)) > 0 }, nil
}

// parseOperand parses one side of a comparison: a path that starts at the current value (@) or at the root ($),
// or a JSON literal.
func (p *pathParser) parseOperand() (step, error) {
	whole := p.consume("$")
	if whole || p.consume("@") {
		steps, err := p.parseSteps()
		return func(w *pathEvaluation, at any) []any {
			if whole {
				at = w.root
			}
			return steps.apply(w, at)
		}, err
	}
	var value any
	d := json.NewDecoder(strings.NewReader(p.rest))
	if err := d.Decode(&value); err != nil {
		return nil, p.syntaxError()
	}
	p.rest = p.rest[d.InputOffset():]
	return func(*pathEvaluation, any) []any { return []any{value} }, nil
}

// compare compares values as Python does, except that booleans are not numbers, and that comparing
// unordered values is not an error.
func compare(a any, sign string, b any) bool {
	switch sign {
	case "=":
		return equalJSON(a, b)
	case "!=":
		return !equalJSON(a, b)
	case "contains":
		switch a := a.(type) {
		case string:
			part, ok := b.(string)
			return ok && strings.Contains(a, part)
		case []any:
			return slices.ContainsFunc(a, func(item any) bool { return equalJSON(item, b) })
		case map[string]any:
			name, ok := b.(string)
			_, has := a[name]
			return ok && has
		}
		return false
	}
	_, text := a.(string)
	_, texts := b.(string)
	x, ok := asNumber(a)
	y, both := asNumber(b)
	if text || texts || !ok || !both {
		return false
	}
	return map[string]bool{"<": x < y, "<=": x <= y, ">": x > y, ">=": x >= y}[sign]
}
