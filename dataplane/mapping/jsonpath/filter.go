package jsonpath

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// condition is a filter expression, the part inside [?()].
type condition interface {
	holds(r *reader, item any) (bool, error)
}

type (
	allOf     []condition
	anyOf     []condition
	negation  struct{ condition }
	existence struct{ operand }
	// comparison compares two operands.
	comparison struct {
		left, right operand
		operator    string
		// pattern is set for the operator =~.
		pattern *regexp.Regexp
	}
)

// operand is a literal value, or a path into the document or the current item.
type operand struct {
	value    any
	path     *Path
	fromRoot bool
}

// filter reads a condition in parentheses.
func (c *compiler) filter() (condition, error) {
	if !c.skip("(") {
		return nil, errors.New("a ( is missing after ?")
	}
	outside := c.inFilter
	c.inFilter = true
	cond, err := c.or()
	c.inFilter = outside
	if err == nil && !c.skip(")") {
		err = fmt.Errorf("a ) is missing before %q", c.text[c.at:])
	}
	return cond, err
}

func (c *compiler) or() (condition, error) {
	if c.nested++; c.nested > maxNested {
		return nil, fmt.Errorf("conditions are nested deeper than %d levels", maxNested)
	}
	defer func() { c.nested-- }()
	var list anyOf
	for {
		cond, err := c.and()
		if err != nil {
			return nil, err
		}
		list = append(list, cond)
		if !c.skip("||") {
			return list, nil
		}
	}
}

func (c *compiler) and() (condition, error) {
	var list allOf
	for {
		cond, err := c.term()
		if err != nil {
			return nil, err
		}
		list = append(list, cond)
		if !c.skip("&&") {
			return list, nil
		}
	}
}

func (c *compiler) term() (condition, error) {
	negated := false
	for c.skip("!") {
		negated = !negated
	}
	var cond condition
	var err error
	if c.skip("(") {
		cond, err = c.or()
		if err == nil && !c.skip(")") {
			err = errors.New("a ) is missing")
		}
	} else {
		cond, err = c.comparison()
	}
	if negated && err == nil {
		cond = negation{cond}
	}
	return cond, err
}

// operators lists the comparison operators. Each comes before any operator that is a prefix of it.
var operators = []string{"===", "!==", "==", "!=", "<=", ">=", "=~", "<", ">",
	"in", "nin", "subsetof", "anyof", "noneof", "size", "empty", "contains"}

func (c *compiler) comparison() (condition, error) {
	left, err := c.operand()
	if err != nil {
		return nil, err
	}
	cmp := comparison{left: left}
	c.space()
	for _, op := range operators {
		end := c.at + len(op)
		if len(c.text) < end || !strings.EqualFold(c.text[c.at:end], op) {
			continue
		}
		if isLetter(op[0]) && end < len(c.text) && isLetter(c.text[end]) {
			continue
		}
		cmp.operator = op
		c.at = end
		break
	}
	if cmp.operator == "" {
		if left.path == nil {
			return nil, errors.New("a condition needs an operator such as ==")
		}
		return existence{left}, nil
	}
	if cmp.operator == "=~" {
		cmp.pattern, err = c.pattern()
		return cmp, err
	}
	cmp.right, err = c.operand()
	return cmp, err
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

// pattern parses a regular expression literal, such as /abc/ or /abc/i.
func (c *compiler) pattern() (*regexp.Regexp, error) {
	if !c.skip("/") {
		return nil, errors.New("the pattern after =~ must be written as /pattern/")
	}
	start := c.at
	for c.peek() != '/' {
		if c.peek() == '\\' {
			c.at++
		}
		if c.at++; c.at >= len(c.text) {
			return nil, errors.New("the / that ends the pattern is missing")
		}
	}
	text := c.text[start:c.at]
	c.at++
	flags := ""
	for isLetter(c.peek()) {
		flags += string(c.peek())
		c.at++
	}
	if flags != "" {
		text = "(?" + flags + ")" + text
	}
	return regexp.Compile(`\A(?:` + text + `)\z`)
}

func (c *compiler) operand() (operand, error) {
	c.space()
	switch ch := c.peek(); ch {
	case '@', '$':
		p, err := c.path()
		return operand{path: p, fromRoot: ch == '$'}, err
	case '\'', '"':
		s, err := c.quoted()
		return operand{value: s}, err
	case '[', '{':
		p := parser{text: c.text, at: c.at, open: new(open), room: new(Room), shared: true}
		v, err := p.value(first)
		c.at = p.at
		return operand{value: v}, err
	}
	start := c.at
	for c.at < len(c.text) && strings.IndexByte(" \t\r\n=!<>&|),", c.text[c.at]) < 0 {
		c.at++
	}
	word := c.text[start:c.at]
	v, err := bare(word)
	if _, text := v.(string); text && err == nil {
		err = fmt.Errorf("%q must be a path, a number, or a text in quotes", word)
	}
	return operand{value: v}, err
}

func (o *operand) read(r *reader, item any) (any, bool, error) {
	switch {
	case o.path == nil:
		return o.value, true, nil
	case o.fromRoot:
		return r.read(o.path, r.root)
	}
	return r.read(o.path, item)
}

func (list allOf) holds(r *reader, item any) (bool, error) {
	for _, c := range list {
		if ok, err := c.holds(r, item); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

func (list anyOf) holds(r *reader, item any) (bool, error) {
	for _, c := range list {
		if ok, err := c.holds(r, item); ok || err != nil {
			return ok, err
		}
	}
	return false, nil
}

func (n negation) holds(r *reader, item any) (bool, error) {
	ok, err := n.condition.holds(r, item)
	return !ok, err
}

func (e existence) holds(r *reader, item any) (bool, error) {
	_, ok, err := e.read(r, item)
	return ok, err
}

func (c comparison) holds(r *reader, item any) (bool, error) {
	if err := r.spend(1); err != nil {
		return false, err
	}
	left, leftOK, err := c.left.read(r, item)
	if err != nil {
		return false, err
	}
	if c.pattern != nil {
		text, ok := left.(string)
		if !ok {
			return false, nil
		}
		return c.pattern.MatchString(text), r.spend(len(text) / 16)
	}
	right, rightOK, err := c.right.read(r, item)
	if err != nil {
		return false, err
	}
	if !leftOK || !rightOK {
		// A missing value is unequal to everything, including null, so only the negative operators are
		// true.
		return c.operator == "!=" || c.operator == "!==" || c.operator == "nin", nil
	}
	return compare(r, c.operator, left, right)
}
