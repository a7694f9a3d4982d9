package jsonpath

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxPath is the maximum length of a path, in bytes, and maxNested how deep the
// conditions in it can be nested.
const (
	maxPath   = 4096
	maxNested = 32
)

// Path is a compiled path.
type Path struct {
	steps []step
	// function, if set, is applied to the values that the steps select.
	function string
	// definite is true if the path selects at most one value.
	definite bool
}

type stepKind uint8

const (
	toMember stepKind = iota
	toMembers
	toItems
	toSlice
	toAll
	toFiltered
	// toDescendants is recursive descent (..), which applies the next step at every depth.
	toDescendants
)

type step struct {
	kind    stepKind
	names   []string
	indexes []int
	from    int
	// to is the end of a slice, or noEnd if the slice extends to the last item.
	to    int
	where condition
}

const noEnd = int(^uint(0) >> 1)

// Compile parses a path such as $.store.book[0]['title']. The $ can be left out.
func Compile(text string) (*Path, error) {
	if len(text) > maxPath {
		return nil, fmt.Errorf("the path is longer than %d bytes", maxPath)
	}
	text = strings.TrimSpace(text)
	if text == "" {
		return nil, errors.New("the path is empty")
	}
	if text[0] != '$' && text[0] != '@' {
		text = "$." + text
		if text[2] == '[' {
			text = "$" + text[2:]
		}
	}
	c := compiler{text: text}
	p, err := c.path()
	if err == nil && c.at < len(text) {
		err = fmt.Errorf("unexpected %q", text[c.at:])
	}
	if err != nil {
		return nil, fmt.Errorf("path %q: %w", text, err)
	}
	return p, nil
}

type compiler struct {
	text     string
	at       int
	nested   int
	inFilter bool
}

func (c *compiler) peek() byte {
	if c.at < len(c.text) {
		return c.text[c.at]
	}
	return 0
}

func (c *compiler) space() {
	for c.peek() == ' ' || c.peek() == '\t' || c.peek() == '\n' || c.peek() == '\r' {
		c.at++
	}
}

func (c *compiler) skip(text string) bool {
	c.space()
	if strings.HasPrefix(c.text[c.at:], text) {
		c.at += len(text)
		return true
	}
	return false
}

// path reads a path, from its $ or @ on.
func (c *compiler) path() (*Path, error) {
	p := &Path{definite: true}
	c.at++
	for {
		switch c.peek() {
		case '.':
			c.at++
			if c.peek() == '.' {
				c.at++
				p.add(step{kind: toDescendants})
				if c.peek() == '[' {
					continue
				}
			}
			if err := c.dotted(p); err != nil || p.function != "" {
				return p, err
			}
		case '[':
			s, err := c.brackets()
			if err != nil {
				return nil, err
			}
			p.add(s)
		default:
			if n := len(p.steps); n > 0 && p.steps[n-1].kind == toDescendants {
				return nil, errors.New("a name or [ is missing after ..")
			}
			return p, nil
		}
	}
}

func (p *Path) add(s step) {
	p.steps = append(p.steps, s)
	p.definite = p.definite && (s.kind == toMember || s.kind == toMembers || s.kind == toItems && len(s.indexes) == 1)
}

// dotted reads what follows a dot: a name, * or a function.
func (c *compiler) dotted(p *Path) error {
	start := c.at
	for ; c.at < len(c.text); c.at++ {
		ch := c.text[c.at]
		if ch <= ' ' || strings.IndexByte(".[(", ch) >= 0 || c.inFilter && strings.IndexByte("=!<>&|),]", ch) >= 0 {
			break
		}
	}
	name := c.text[start:c.at]
	switch {
	case name == "":
		return errors.New("a name is missing after the dot")
	case c.peek() == '(':
		c.at++
		if !c.skip(")") {
			return fmt.Errorf("function %s() takes no argument here", name)
		}
		if functions[name] == nil {
			return fmt.Errorf("there is no function %s()", name)
		}
		p.function = name
	case name == "*":
		p.add(step{kind: toAll})
	default:
		p.add(step{kind: toMember, names: []string{name}})
	}
	return nil
}

func (c *compiler) brackets() (step, error) {
	c.at++
	c.space()
	var s step
	var err error
	switch c.peek() {
	case '*':
		c.at++
		s.kind = toAll
	case '?':
		c.at++
		s.kind = toFiltered
		s.where, err = c.filter()
	case '\'', '"':
		s, err = c.names()
	default:
		s, err = c.indexes()
	}
	if err == nil && !c.skip("]") {
		err = errors.New("a ] is missing")
	}
	return s, err
}

func (c *compiler) names() (step, error) {
	s := step{kind: toMember}
	for {
		c.space()
		name, err := c.quoted()
		if err != nil {
			return s, err
		}
		s.names = append(s.names, name)
		if !c.skip(",") {
			break
		}
	}
	if len(s.names) > 1 {
		s.kind = toMembers
	}
	return s, nil
}

func (c *compiler) quoted() (string, error) {
	if ch := c.peek(); ch != '\'' && ch != '"' {
		return "", errors.New("a name in quotes is missing")
	}
	p := parser{text: c.text, at: c.at}
	s, err := p.quoted()
	if err != nil {
		return "", errors.New("a closing quote is missing")
	}
	c.at = p.at
	return s, nil
}

// indexes parses the content of brackets that hold an index ([0]), a list of indexes ([0,2]) or a slice
// ([1:3]).
func (c *compiler) indexes() (step, error) {
	end := strings.IndexByte(c.text[c.at:], ']')
	if end < 0 {
		return step{}, errors.New("a ] is missing")
	}
	text := c.text[c.at : c.at+end]
	c.at += end
	number := func(text string, otherwise int) (int, error) {
		if text = strings.TrimSpace(text); text == "" && otherwise != noDefault {
			return otherwise, nil
		}
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return 0, fmt.Errorf("[%s] is not an index, a name in quotes, * or ?()", text)
		}
		return int(n), nil
	}
	if from, to, ok := strings.Cut(text, ":"); ok {
		first, err := number(from, 0)
		if err != nil {
			return step{}, err
		}
		last, err := number(to, noEnd)
		return step{kind: toSlice, from: first, to: last}, err
	}
	s := step{kind: toItems}
	for part := range strings.SplitSeq(text, ",") {
		n, err := number(part, noDefault)
		if err != nil {
			return s, err
		}
		s.indexes = append(s.indexes, n)
	}
	return s, nil
}

const noDefault = -noEnd

// ErrBudget is returned when a path takes longer than its caller allows.
var ErrBudget = errors.New("the path visits too many values")

// Read returns the values that a path selects in a document. A definite path yields its single value, or
// false if there is none; any other path yields a list. Read decrements budget for each value that it
// visits.
func (p *Path) Read(document any, budget *int) (any, bool, error) {
	r := reader{root: document, budget: budget}
	return r.read(p, document)
}

type reader struct {
	root   any
	budget *int
	found  []any
}

func (r *reader) read(p *Path, start any) (any, bool, error) {
	var v any
	if p.definite {
		value, ok, err := r.one(p.steps, start)
		if !ok || err != nil {
			return nil, false, err
		}
		v = value
	} else {
		outer := r.found
		r.found = nil
		ok, err := r.walk(p.steps, start, true, 0)
		v, r.found = &List{Items: r.found}, outer
		if !ok || err != nil {
			return nil, false, err
		}
	}
	if p.function != "" {
		v = functions[p.function](v)
	}
	return v, true, nil
}

func (r *reader) spend(n int) error {
	if *r.budget -= n; *r.budget < 0 {
		return ErrBudget
	}
	return nil
}

// one follows the steps of a path that selects at most one value, such as $.a[0].b, and returns that value.
func (r *reader) one(steps []step, v any) (any, bool, error) {
	for i := range steps {
		next, ok, err := r.single(&steps[i], v)
		if !ok || err != nil {
			return nil, false, err
		}
		v = next
	}
	return v, true, nil
}

// single applies a path step that selects at most one value.
func (r *reader) single(s *step, v any) (any, bool, error) {
	if err := r.spend(1); err != nil {
		return nil, false, err
	}
	if s.kind == toItems {
		list, ok := v.(*List)
		if !ok {
			return nil, false, nil
		}
		i := s.indexes[0]
		if i < 0 {
			i += len(list.Items)
		}
		if i < 0 || i >= len(list.Items) {
			return nil, false, nil
		}
		return list.Items[i], true, nil
	}
	m, ok := v.(*Map)
	if !ok {
		return nil, false, nil
	}
	if s.kind == toMember {
		v, ok := m.Get(s.names[0])
		return v, ok, nil
	}
	picked := &Map{}
	for _, name := range s.names {
		if v, ok := m.Get(name); ok {
			picked.Put(name, v)
		}
	}
	return picked, true, nil
}

// walk collects the values that the steps select. It returns false if a required value is missing. Values
// are required only up to the first step that can select several values.
func (r *reader) walk(steps []step, v any, required bool, depth int) (bool, error) {
	if err := r.spend(1); err != nil {
		return false, err
	}
	if len(steps) == 0 {
		r.found = append(r.found, v)
		return true, nil
	}
	s := &steps[0]
	switch {
	case s.kind == toDescendants:
		return true, r.descend(steps[1:], v, depth)
	case s.kind == toMember || s.kind == toMembers || s.kind == toItems && len(s.indexes) == 1:
		next, ok, err := r.single(s, v)
		if !ok || err != nil {
			return !required && err == nil, err
		}
		return r.walk(steps[1:], next, required, depth)
	}
	items, err := r.several(s, v)
	for _, item := range items {
		if err != nil {
			break
		}
		_, err = r.walk(steps[1:], item, false, depth)
	}
	return err == nil, err
}

// several applies a path step that can select several values.
func (r *reader) several(s *step, v any) ([]any, error) {
	list, ok := v.(*List)
	if !ok {
		m, ok := v.(*Map)
		switch {
		case !ok:
			return nil, nil
		case s.kind == toAll:
			return r.values(m)
		case s.kind == toFiltered:
			// A filter on an object tests the object itself, so treat the object as a list with one item.
			list = &List{Items: []any{m}}
		default:
			return nil, nil
		}
	}
	switch s.kind {
	case toAll:
		return list.Items, nil
	case toSlice:
		n := len(list.Items)
		from, to := bound(s.from, n), bound(s.to, n)
		return list.Items[from:max(from, to)], nil
	case toItems:
		var items []any
		for _, i := range s.indexes {
			if i < 0 {
				i += len(list.Items)
			}
			if i >= 0 && i < len(list.Items) {
				items = append(items, list.Items[i])
			}
		}
		return items, nil
	}
	var items []any
	for _, item := range list.Items {
		ok, err := s.where.holds(r, item)
		if err != nil {
			return nil, err
		}
		if ok {
			items = append(items, item)
		}
	}
	return items, nil
}

func (r *reader) values(m *Map) ([]any, error) {
	items := make([]any, 0, m.Len())
	for _, member := range m.Members() {
		items = append(items, member.Value)
	}
	return items, r.spend(len(items))
}

// bound converts the start or end of a slice expression, such as [1:3], to an index into a list with n
// items.
func bound(i, n int) int {
	if i < 0 {
		i += n
	}
	return min(max(i, 0), n)
}

// descend implements recursive descent (..): it applies the steps to a value and then to each of its
// descendants.
func (r *reader) descend(steps []step, v any, depth int) error {
	if depth > MaxDepth {
		// Parsed documents are never this deep, so a template must have inserted the value into itself.
		// Stop the endless recursion.
		return ErrBudget
	}
	var below []any
	switch v := v.(type) {
	case *List:
		below = slices.Clone(v.Items)
	case *Map:
		var err error
		if below, err = r.values(v); err != nil {
			return err
		}
	default:
		return nil
	}
	if _, err := r.walk(steps, v, false, depth+1); err != nil {
		return err
	}
	for _, item := range below {
		if err := r.descend(steps, item, depth+1); err != nil {
			return err
		}
	}
	return r.spend(len(below))
}
