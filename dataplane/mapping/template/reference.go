package template

import (
	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// reference is a variable with the properties, indexes and methods that follow it. A reference without a
// value evaluates to the empty string, as observed on API Gateway.
type reference struct {
	slot  int
	parts []part
	at    position
}

type partKind uint8

const (
	property partKind = iota
	index
	method
)

type part struct {
	kind partKind
	// name includes the number of arguments if the part is a method, as in get/1.
	name string
	args []expr
	// path is the precompiled JSONPath argument of $input.path or $input.json. It is nil unless that
	// argument is a constant.
	path *jsonpath.Path
	at   position
}

// prepare does the work that doesn't depend on the request, at parse time: it joins dotted $context names,
// and compiles a constant JSON path.
func (r *reference) prepare() {
	if r.slot == slotContext {
		// Join nested $context properties into one dotted name, such as identity.sourceIp, so that
		// rendering needs a single lookup.
		for len(r.parts) > 1 && r.parts[0].kind == property && r.parts[1].kind == property && isGroup(r.parts[0].name) {
			r.parts[1].name = r.parts[0].name + "." + r.parts[1].name
			r.parts = r.parts[1:]
		}
	}
	if r.slot != slotInput || len(r.parts) == 0 {
		return
	}
	if p := &r.parts[0]; p.kind == method && (p.name == "path/1" || p.name == "json/1") {
		if c, ok := p.args[0].(constant); ok {
			text, _ := c.value.(string)
			// An invalid path is reported when it is used.
			p.path, _ = jsonpath.Compile(text)
		}
	}
}

func (r *reference) value(s *state) (any, error) {
	if err := s.spend(1); err != nil {
		return nil, err
	}
	v := s.lookup(r.slot)
	var err error
	for i := range r.parts {
		if v == nil || err != nil {
			break
		}
		if v, err = r.parts[i].of(s, v); err != nil {
			return nil, positioned(err, r.parts[i].at)
		}
	}
	return v, err
}

func (r *reference) eval(s *state) (any, error) {
	v, err := r.value(s)
	if v == nil && err == nil {
		return "", nil
	}
	return v, err
}

func (r *reference) truth(s *state) (bool, error) {
	v, err := r.value(s)
	return v != false, err
}

func (r *reference) render(s *state) error {
	v, err := r.value(s)
	if err != nil {
		return err
	}
	return positioned(s.print(v), r.at)
}

// of applies the property, index or method to v. It returns nil if there is no result.
func (p *part) of(s *state, v any) (any, error) {
	switch p.kind {
	case property:
		return s.property(v, p.name), nil
	case index:
		key, err := p.args[0].eval(s)
		if err != nil {
			return nil, err
		}
		return s.index(v, key)
	}
	if p.path != nil {
		if _, ok := v.(inputObject); ok {
			return s.selected(p.name, p.path)
		}
	}
	var room [3]any
	args := room[:0]
	for _, e := range p.args {
		arg, err := s.evalPlain(e)
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
	return s.call(v, p.name, args)
}

func (s *state) property(v any, name string) any {
	switch v := v.(type) {
	case *jsonpath.Map:
		value, _ := v.Get(name)
		return value
	case object:
		return v.property(s, name)
	case *loop:
		return v.property(name)
	case *jsonpath.Member:
		switch name {
		case "key":
			return v.Key().Value
		case "value":
			return v.Value
		}
	case *jsonpath.List:
		if name == "empty" {
			return len(v.Items) == 0
		}
	case string:
		if name == "empty" {
			return v == ""
		}
	}
	return nil
}

func (l *loop) property(name string) any {
	switch name {
	case "index":
		return int64(l.index)
	case "count":
		return int64(l.index + 1)
	case "hasNext":
		return l.index+1 < l.length
	case "first":
		return l.index == 0
	case "last":
		return l.index+1 == l.length
	case "parent":
		if l.outer != nil {
			return l.outer
		}
	case "topmost":
		for l.outer != nil {
			l = l.outer
		}
		return l
	}
	return nil
}

func (s *state) index(v, key any) (any, error) {
	if list, ok := v.(*jsonpath.List); ok {
		i, ok := key.(int64)
		if !ok {
			return nil, nil
		}
		return item(list, i)
	}
	member, err := s.key(key)
	if err != nil {
		return nil, err
	}
	if m, ok := v.(*jsonpath.Map); ok {
		value, _ := m.Load(member)
		return value, nil
	}
	return s.property(v, member.Text), nil
}

// assign sets the variable, property or item that the reference names. It does nothing if the containing
// object does not exist.
func (r *reference) assign(s *state, v any) error {
	if err := s.spend(1); err != nil {
		return err
	}
	if len(r.parts) == 0 {
		s.vars[r.slot] = v
		return nil
	}
	last := &r.parts[len(r.parts)-1]
	holder := reference{slot: r.slot, parts: r.parts[:len(r.parts)-1], at: r.at}
	target, err := holder.value(s)
	if err != nil {
		return err
	}
	if v, err = s.plain(v); err != nil {
		return err
	}
	var key any = last.name
	if last.kind == index {
		if key, err = last.args[0].eval(s); err != nil {
			return err
		}
	}
	if list, ok := target.(*jsonpath.List); ok {
		if i, ok := key.(int64); ok {
			_, err = item(list, i)
			if err == nil {
				list.Items[position0(list, i)] = v
			}
		}
		return positioned(err, last.at)
	}
	member, err := s.key(key)
	if err != nil {
		return err
	}
	switch target := target.(type) {
	case *jsonpath.Map:
		target.Store(member, v)
	case contextObject:
		err = target.set(s, member.Text, v)
	}
	return positioned(err, last.at)
}
