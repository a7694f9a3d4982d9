package template

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

func (p *parser) space() {
	for p.at < len(p.text) && strings.IndexByte(" \t\r\n", p.text[p.at]) >= 0 {
		p.at++
	}
}

// unexpected returns an error that states what was expected and what was found.
func (p *parser) unexpected(expected string) error {
	if p.at == len(p.text) {
		return p.errorAt(p.at, "%s: the template ends here", expected)
	}
	rest := p.text[p.at:]
	if end := strings.IndexAny(rest, "\r\n"); end >= 0 {
		rest = rest[:end]
	}
	return p.errorAt(p.at, "%s: found %.20q", expected, rest)
}

// operators lists the binary operators by precedence, lowest first. Each has a symbol and may also have a
// keyword.
var operators = [][]struct {
	sign, word string
	op         operator
}{
	{{"||", "or", opOr}},
	{{"&&", "and", opAnd}},
	{{"==", "eq", opEqual}, {"!=", "ne", opUnequal}},
	{{"<=", "le", opAtMost}, {">=", "ge", opAtLeast}, {"<", "lt", opLess}, {">", "gt", opMore}},
	{{"+", "", opAdd}, {"-", "", opSubtract}},
	{{"*", "", opMultiply}, {"/", "", opDivide}, {"%", "", opModulo}},
}

func (p *parser) expression() (expr, error) {
	if err := p.enter(); err != nil {
		return nil, err
	}
	defer func() { p.nested-- }()
	return p.binary(0)
}

func (p *parser) binary(level int) (expr, error) {
	if level == len(operators) {
		return p.unary()
	}
	left, err := p.binary(level + 1)
	for err == nil {
		p.space()
		at := p.at
		op, ok := p.operator(level)
		if !ok {
			break
		}
		if op == opSubtract && isDigit(p.peek(0)) {
			return nil, p.errorAt(at, "Velocity reads -%c as a number: write a blank after the minus sign", p.peek(0))
		}
		var right expr
		if right, err = p.binary(level + 1); err == nil {
			left = &binary{op: op, left: left, right: right}
		}
	}
	return left, err
}

func (p *parser) operator(level int) (operator, bool) {
	rest := p.text[p.at:]
	for _, o := range operators[level] {
		if strings.HasPrefix(rest, o.sign) {
			p.at += len(o.sign)
			return o.op, true
		}
		if o.word != "" && p.keyword(o.word) {
			return o.op, true
		}
	}
	return 0, false
}

// keyword consumes word if it comes next in the template and is not the beginning of a longer word.
func (p *parser) keyword(word string) bool {
	if !strings.HasPrefix(p.text[p.at:], word) {
		return false
	}
	if c := p.peek(len(word)); isLetter(c) || isDigit(c) || c == '_' {
		return false
	}
	p.at += len(word)
	return true
}

func (p *parser) unary() (expr, error) {
	p.space()
	if p.peek(0) == '!' {
		p.at++
	} else if !p.keyword("not") {
		return p.operand()
	}
	if err := p.enter(); err != nil {
		return nil, err
	}
	defer func() { p.nested-- }()
	e, err := p.unary()
	return not{e}, err
}

func (p *parser) operand() (expr, error) {
	if p.peek(0) != '(' {
		return p.primary()
	}
	p.at++
	e, err := p.expression()
	if err != nil {
		return nil, err
	}
	if p.space(); p.peek(0) != ')' {
		return nil, p.unexpected("a ) is missing")
	}
	p.at++
	return e, nil
}

// primary parses a single value without operators: a reference, string, number, boolean, list or map. Only
// such values are allowed as method arguments and inside lists and maps.
func (p *parser) primary() (expr, error) {
	if err := p.enter(); err != nil {
		return nil, err
	}
	defer func() { p.nested-- }()
	p.space()
	switch c := p.peek(0); {
	case c == '$':
		r, err := p.reference()
		if err != nil {
			return nil, err
		}
		if r == nil {
			return nil, p.unexpected("a name is missing after the $")
		}
		return r, nil
	case c == '"' || c == '\'':
		return p.quoted(c)
	case c == '\\' && (p.peek(1) == '"' || p.peek(1) == '\''):
		// The quote is preceded by a backslash, a common over-escaping error in API definitions. API
		// Gateway treats it as a plain quote, so skip the backslash.
		p.at++
		return p.quoted(p.peek(0))
	case c == '[':
		return p.list()
	case c == '{':
		return p.mapping()
	case isDigit(c) || (c == '-' || c == '.') && (isDigit(p.peek(1)) || p.peek(1) == '.' && isDigit(p.peek(2))):
		return p.number()
	case p.keyword("true"):
		return constant{true}, nil
	case p.keyword("false"):
		return constant{false}, nil
	case p.keyword("null"):
		return nil, p.errorAt(p.at-4, "there is no null: compare with an empty string, as in $a == \"\"")
	}
	return nil, p.unexpected("a variable, a text in quotes, a number, [list] or {map} is missing")
}

func (p *parser) number() (expr, error) {
	start := p.at
	if p.peek(0) == '-' {
		p.at++
	}
	digits := func() {
		for isDigit(p.peek(0)) {
			p.at++
		}
	}
	digits()
	real := false
	// A single dot is a decimal point. Two dots, as in 1..3, form a range.
	if p.peek(0) == '.' && p.peek(1) != '.' {
		real = true
		p.at++
		digits()
	}
	if p.peek(0)|0x20 == 'e' {
		mark := p.at
		if p.at++; p.peek(0) == '-' || p.peek(0) == '+' {
			p.at++
		}
		if real = isDigit(p.peek(0)) || real; isDigit(p.peek(0)) {
			digits()
		} else {
			p.at = mark
		}
	}
	text := p.text[start:p.at]
	if len(text) > 100 {
		return nil, p.errorAt(start, "the number has more than 100 digits")
	}
	if real {
		// Ignore the error. A number that is too large becomes infinity, as in Java.
		f, _ := strconv.ParseFloat(text, 64)
		return constant{f}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return constant{n}, nil
	}
	n, _ := new(big.Int).SetString(text, 10)
	return constant{n}, nil
}

// quoted reads a string literal, in which a quote is escaped by doubling it. In double quotes, references
// and directives are evaluated, and \uXXXX is the only escape sequence.
func (p *parser) quoted(quote byte) (expr, error) {
	start := p.at
	p.at++
	for {
		end := strings.IndexByte(p.text[p.at:], quote)
		if end < 0 {
			return nil, p.errorAt(start, "the text has no closing %c", quote)
		}
		if p.at += end + 1; p.peek(0) != quote {
			break
		}
		p.at++
	}
	text := p.text[start+1 : p.at-1]
	// If a backslash preceded the opening quote, as in \"abc\", expect one before the closing quote too.
	if start > 0 && p.text[start-1] == '\\' {
		text = strings.TrimSuffix(text, `\`)
	}
	text = strings.ReplaceAll(text, string([]byte{quote, quote}), string(quote))
	if quote == '\'' {
		return constant{text}, nil
	}
	text = unescape(text)
	if !strings.ContainsAny(text, "$#") {
		return constant{text}, nil
	}
	inner := parser{text: text, base: p.base + start + 1, nested: p.nested, names: p.names}
	b, end, err := inner.block()
	switch {
	case err != nil:
		return nil, err
	case end.word != "":
		return nil, p.errorAt(start, "the text has a #%s without an #if: write it in single quotes", end.word)
	case len(b) == 0:
		return constant{""}, nil
	case len(b) == 1:
		if text, ok := b[0].(literalText); ok {
			return constant{string(text)}, nil
		}
	}
	return interpolated(b), nil
}

func unescape(text string) string {
	if !strings.Contains(text, `\u`) {
		return text
	}
	var b strings.Builder
	for {
		i := strings.Index(text, `\u`)
		if i < 0 || len(text) < i+6 {
			break
		}
		b.WriteString(text[:i])
		if n, err := strconv.ParseUint(text[i+2:i+6], 16, 16); err == nil {
			b.WriteRune(rune(n))
		} else {
			b.WriteString(text[i : i+6])
		}
		text = text[i+6:]
	}
	return b.String() + text
}

// list reads [a, b] or [1..5].
func (p *parser) list() (expr, error) {
	at := p.at
	p.at++
	var items listOf
	for {
		if p.space(); p.peek(0) == ']' && len(items) == 0 {
			p.at++
			return items, nil
		}
		item, err := p.primary()
		if err != nil {
			return nil, err
		}
		items = append(items, item)
		p.space()
		switch {
		case p.peek(0) == ']':
			p.at++
			return items, nil
		case p.peek(0) == ',':
			p.at++
		case p.peek(0) == '.' && p.peek(1) == '.' && len(items) == 1:
			p.at += 2
			to, err := p.primary()
			if err != nil {
				return nil, err
			}
			if p.space(); p.peek(0) != ']' {
				return nil, p.unexpected("a ] is missing at the end of the range")
			}
			p.at++
			return &rangeOf{from: item, to: to, at: p.here(at)}, nil
		default:
			return nil, p.unexpected("a comma or ] is missing in the list")
		}
	}
}

// mapping reads {"a": 1, "b": 2}.
func (p *parser) mapping() (expr, error) {
	p.at++
	var m mapOf
	for {
		if p.space(); p.peek(0) == '}' && len(m) == 0 {
			p.at++
			return m, nil
		}
		word := isLetter(p.peek(0))
		at := p.at
		name, err := p.primary()
		switch {
		case err != nil && word:
			p.at = at
			return nil, p.unexpected("the names in a map need quotes")
		case err != nil:
			return nil, err
		}
		if p.space(); p.peek(0) != ':' {
			return nil, p.unexpected("a colon is missing after the name in the map")
		}
		p.at++
		value, err := p.primary()
		if err != nil {
			return nil, err
		}
		m = append(m, [2]expr{name, value})
		switch p.space(); p.peek(0) {
		case '}':
			p.at++
			return m, nil
		case ',':
			p.at++
		default:
			return nil, p.unexpected("a comma or } is missing in the map")
		}
	}
}

// reference reads $name, $!name or ${name}, with any properties, methods and indexes that follow. If no
// name follows the $, it consumes nothing and returns no reference.
func (p *parser) reference() (*reference, error) {
	start := p.at
	if p.peek(0) != '$' {
		return nil, nil
	}
	at := p.at + 1
	if at < len(p.text) && p.text[at] == '!' {
		at++
	}
	braces := at < len(p.text) && p.text[at] == '{'
	if braces {
		at++
	}
	if at == len(p.text) || !isLetter(p.text[at]) && p.text[at] != '_' {
		return nil, nil
	}
	p.at = at
	name := p.identifier()
	r := &reference{slot: p.names.slot(name), at: p.here(start)}
	if err := p.parts(r); err != nil {
		return nil, err
	}
	if braces {
		if p.peek(0) != '}' {
			return nil, p.unexpected(fmt.Sprintf("a } is missing after ${%s", name))
		}
		p.at++
	}
	r.prepare()
	p.names.check(r)
	return r, nil
}

func (p *parser) identifier() string {
	start := p.at
	for c := p.peek(0); isLetter(c) || isDigit(c) || c == '_' || c == '-'; c = p.peek(0) {
		p.at++
	}
	return p.text[start:p.at]
}

func (p *parser) parts(r *reference) error {
	for {
		at := p.here(p.at)
		switch {
		case p.peek(0) == '[':
			p.at++
			const fix = "write ${name}[ if the bracket is text"
			key, err := p.primary()
			if err != nil {
				if mistake, ok := errors.AsType[*Error](err); ok {
					mistake.Message += "; " + fix
				}
				return err
			}
			if p.space(); p.peek(0) != ']' {
				return p.unexpected("a ] is missing after the index; " + fix)
			}
			p.at++
			r.parts = append(r.parts, part{kind: index, args: []expr{key}, at: at})
		case p.peek(0) == '.' && isLetter(p.peek(1)):
			p.at++
			next := part{kind: property, name: p.identifier(), at: at}
			if p.peek(0) == '(' {
				next.kind = method
				var err error
				if next.args, err = p.parameters(next.name); err != nil {
					return err
				}
				next.name += "/" + strconv.Itoa(len(next.args))
			}
			r.parts = append(r.parts, next)
		default:
			return nil
		}
	}
}

// parameters reads the arguments of a method.
func (p *parser) parameters(name string) ([]expr, error) {
	p.at++
	var args []expr
	for {
		if p.space(); p.peek(0) == ')' && len(args) == 0 {
			p.at++
			return nil, nil
		}
		arg, err := p.primary()
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
		switch p.space(); p.peek(0) {
		case ')':
			p.at++
			return args, nil
		case ',':
			p.at++
		default:
			return nil, p.unexpected("a comma or ) is missing in the arguments of " + name +
				"(), which can't calculate: #set a variable before")
		}
	}
}

// constant is a literal value.
type constant struct{ value any }

func (c constant) eval(*state) (any, error) { return c.value, nil }

// truth evaluates the literal as an #if condition. As in Velocity, every literal except true counts as
// false.
func (c constant) truth(*state) (bool, error) { return c.value == true, nil }

// interpolated is a text in double quotes with references or directives.
type interpolated block

func (t interpolated) eval(s *state) (any, error) { return s.capture(block(t)) }
func (interpolated) truth(*state) (bool, error)   { return false, nil }

type listOf []expr

func (l listOf) eval(s *state) (any, error) {
	list := &jsonpath.List{Java: true, Items: make([]any, 0, len(l))}
	for _, e := range l {
		v, err := s.evalPlain(e)
		if err != nil {
			return nil, err
		}
		list.Items = append(list.Items, v)
	}
	return list, s.spend(len(l))
}

func (listOf) truth(*state) (bool, error) { return false, nil }

type mapOf [][2]expr

func (m mapOf) eval(s *state) (any, error) {
	result := &jsonpath.Map{}
	for _, e := range m {
		key, err := s.evalKey(e[0])
		if err != nil {
			return nil, err
		}
		v, err := s.evalPlain(e[1])
		if err != nil {
			return nil, err
		}
		result.Store(key, v)
	}
	return result, s.spend(len(m))
}

func (mapOf) truth(*state) (bool, error) { return false, nil }

// rangeOf is [from..to], which can count down.
type rangeOf struct {
	from, to expr
	at       position
}

func (r *rangeOf) eval(s *state) (any, error) {
	from, err := r.from.eval(s)
	if err != nil {
		return nil, err
	}
	to, err := r.to.eval(s)
	if err != nil {
		return nil, err
	}
	first, ok1 := from.(int64)
	last, ok2 := to.(int64)
	if !ok1 || !ok2 {
		return nil, nil
	}
	step, n := int64(1), last-first
	if n < 0 {
		step, n = -1, -n
	}
	if n < 0 || n > MaxSteps {
		return nil, r.at.errorf("the range has more than %d numbers", MaxSteps)
	}
	if err := s.spend(int(n)); err != nil {
		return nil, err
	}
	list := &jsonpath.List{Java: true, Items: make([]any, 0, n+1)}
	for i := first; ; i += step {
		list.Items = append(list.Items, i)
		if i == last {
			return list, nil
		}
	}
}

func (*rangeOf) truth(*state) (bool, error) { return false, nil }
