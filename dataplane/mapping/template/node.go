package template

import (
	"errors"
	"fmt"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// node is a part of a compiled template. Nodes are immutable.
type node interface{ render(s *state) error }

// expr is a compiled expression in a template, such as a reference, a literal or a comparison.
type expr interface {
	eval(s *state) (any, error)
	// truth evaluates the expression as the condition of an #if. It is separate from eval because Velocity
	// has its own rules for conditions: for example, arithmetic expressions and string literals are always
	// false.
	truth(s *state) (bool, error)
}

// These errors stop all or part of a rendering without failing it.
var (
	errStop  = errors.New("stop")
	errBreak = errors.New("break")
)

func (p position) errorf(format string, args ...any) error {
	return &Error{int(p.line), int(p.column), fmt.Sprintf(format, args...)}
}

type block []node

func (b block) render(s *state) error {
	for _, n := range b {
		if err := n.render(s); err != nil {
			return err
		}
	}
	return nil
}

type literalText string

func (t literalText) render(s *state) error {
	s.out = append(s.out, t...)
	if len(s.out) > s.limit {
		return errOutput
	}
	return nil
}

type set struct {
	target *reference
	value  expr
}

func (n *set) render(s *state) error {
	v, err := n.value.eval(s)
	// As in Velocity, a #set whose value is null leaves the variable unchanged.
	if err != nil || v == nil {
		return err
	}
	return n.target.assign(s, v)
}

type branch struct {
	test expr
	body block
}

type ifNode struct {
	branches  []branch
	otherwise block
}

func (n *ifNode) render(s *state) error {
	for i := range n.branches {
		if err := s.spend(1); err != nil {
			return err
		}
		ok, err := n.branches[i].test.truth(s)
		if err != nil {
			return err
		}
		if ok {
			return n.branches[i].body.render(s)
		}
	}
	return n.otherwise.render(s)
}

// loop is a running #foreach, which templates see as $foreach.
type loop struct {
	index, length int
	outer         *loop
}

type foreach struct {
	slot int
	list expr
	body block
}

func (n *foreach) render(s *state) error {
	v, err := n.list.eval(s)
	if err != nil {
		return err
	}
	var items []any
	switch v := v.(type) {
	case *jsonpath.List:
		items = v.Items
	case *jsonpath.Map:
		items = make([]any, 0, v.Len())
		for _, m := range v.Members() {
			items = append(items, m.Value)
		}
	default:
		return nil
	}
	before := s.lookup(n.slot)
	l := &loop{length: len(items), outer: s.loop}
	s.loop = l
	defer func() {
		s.loop = l.outer
		s.vars[n.slot] = before
	}()
	for i, item := range items[:min(len(items), MaxRounds)] {
		if err := s.spend(1); err != nil {
			return err
		}
		l.index = i
		s.vars[n.slot] = item
		switch err := n.body.render(s); {
		case err == nil:
		case errors.Is(err, errBreak) && (s.broken == nil || s.broken == l):
			s.broken = nil
			return nil
		default:
			return err
		}
	}
	return nil
}

type stop struct{}

func (stop) render(*state) error { return errStop }

// breakNode ends the innermost #foreach, or the one that it names.
type breakNode struct{ of expr }

func (n *breakNode) render(s *state) error {
	if n.of != nil {
		v, err := n.of.eval(s)
		if err != nil {
			return err
		}
		s.broken, _ = v.(*loop)
	}
	return errBreak
}

// defined is a block of template code stored in a variable, as #define does. It is rendered each time the
// variable is printed.
type defined struct {
	body block
	at   position
}

func (d *defined) render(s *state) error {
	if s.depth++; s.depth > MaxCalls {
		return d.at.errorf("blocks use each other more than %d levels deep", MaxCalls)
	}
	err := d.body.render(s)
	s.depth--
	if errors.Is(err, errBreak) && s.broken == nil {
		return nil
	}
	return err
}

type define struct {
	slot  int
	value *defined
}

func (n *define) render(s *state) error {
	s.vars[n.slot] = n.value
	return nil
}
