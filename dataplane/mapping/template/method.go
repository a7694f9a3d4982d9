package template

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

// call calls a method on a value. The name ends with the number of arguments, as in get/1, because Java
// overloads methods by arity. The result is nil if the method returns nothing or does not exist; the latter
// is not an error in a template.
func (s *state) call(v any, name string, args []any) (any, error) {
	switch name {
	case "toString/0":
		return s.text(v)
	case "hashCode/0":
		text, err := s.text(v)
		return hashCode(text), err
	case "equals/1":
		same, err := s.same(v, args[0], 0)
		return same, err
	}
	switch v := v.(type) {
	case string:
		return s.callString(v, name, args)
	case *jsonpath.List:
		return s.callList(v, name, args)
	case *jsonpath.Map:
		return s.callMap(v, name, args)
	case *jsonpath.Member:
		switch name {
		case "getKey/0":
			return v.Key().Value, nil
		case "getValue/0":
			return v.Value, nil
		}
	case inputObject:
		return v.call(s, name, args)
	case utilObject:
		return v.call(s, name, args)
	case object:
		if c, ok := v.(contextObject); ok && name == "put/2" {
			key, err := s.text(args[0])
			if err != nil {
				return nil, err
			}
			return nil, c.set(s, key, args[1])
		}
		return s.callMap(v.entries(s), name, args)
	case *loop:
		return v.property(getter(name)), nil
	default:
		if isNumber(v) {
			return callNumber(v, name, args)
		}
	}
	return nil, nil
}

// getter returns the property that a method such as getIndex/0 returns.
func getter(name string) string {
	name = strings.TrimSuffix(name, "/0")
	if rest, ok := strings.CutPrefix(name, "get"); ok && rest != "" {
		return strings.ToLower(rest[:1]) + rest[1:]
	}
	return name
}

// item returns an item of a list. A negative index counts from the end.
func item(list *jsonpath.List, i int64) (any, error) {
	at := position0(list, i)
	if at < 0 || at >= len(list.Items) {
		return nil, fmt.Errorf("the list has %d items, and none at index %d", len(list.Items), i)
	}
	return list.Items[at], nil
}

// position0 converts a list index, in which negative values count from the end, to a zero-based position.
func position0(list *jsonpath.List, i int64) int {
	n := int64(len(list.Items))
	if i < 0 {
		i += n
	}
	return int(min(max(i, -1), n))
}

func number(args []any, i int) (int64, bool) {
	if i >= len(args) {
		return 0, false
	}
	n, ok := args[i].(int64)
	return n, ok
}

func (s *state) callList(l *jsonpath.List, name string, args []any) (any, error) {
	n, isInt := number(args, 0)
	switch name {
	case "size/0":
		return int64(len(l.Items)), nil
	case "isEmpty/0":
		return len(l.Items) == 0, nil
	case "get/1":
		if isInt {
			return item(l, n)
		}
	case "add/1":
		l.Items = append(l.Items, args[0])
		return true, s.spend(1)
	case "add/2":
		if isInt && n >= 0 && n <= int64(len(l.Items)) {
			l.Items = slices.Insert(l.Items, int(n), args[1])
			return nil, s.built(len(l.Items))
		}
		return nil, fmt.Errorf("the list has %d items, and can't get one at index %v", len(l.Items), args[0])
	case "addAll/1":
		more, ok := args[0].(*jsonpath.List)
		if !ok {
			return nil, nil
		}
		if err := s.spend(len(more.Items)); err != nil {
			return nil, err
		}
		l.Items = append(l.Items, more.Items...)
		return len(more.Items) > 0, nil
	case "set/2":
		before, err := item(l, n)
		if err == nil && isInt {
			l.Items[position0(l, n)] = args[1]
		}
		return before, err
	case "remove/1":
		if isInt {
			before, err := item(l, n)
			if err == nil {
				at := position0(l, n)
				l.Items = slices.Delete(l.Items, at, at+1)
			}
			return before, err
		}
		i, err := s.indexOf(l, args[0])
		if i >= 0 {
			l.Items = slices.Delete(l.Items, i, i+1)
		}
		return i >= 0, err
	case "clear/0":
		l.Items = nil
	case "contains/1":
		i, err := s.indexOf(l, args[0])
		return i >= 0, err
	case "containsAll/1":
		wanted, ok := args[0].(*jsonpath.List)
		if !ok {
			return nil, nil
		}
		for _, v := range wanted.Items {
			if i, err := s.indexOf(l, v); i < 0 || err != nil {
				return false, err
			}
		}
		return true, nil
	case "indexOf/1":
		i, err := s.indexOf(l, args[0])
		return int64(i), err
	case "subList/2":
		to, _ := number(args, 1)
		if n < 0 || to < n || to > int64(len(l.Items)) {
			return nil, fmt.Errorf("the list has %d items, and no part from %d to %d", len(l.Items), n, to)
		}
		return &jsonpath.List{Java: true, Items: slices.Clone(l.Items[n:to])}, s.spend(int(to - n))
	case "toArray/0", "iterator/0":
		return l, nil
	}
	return nil, nil
}

func (s *state) indexOf(l *jsonpath.List, v any) (int, error) {
	for i, item := range l.Items {
		if same, err := s.same(item, v, 0); same || err != nil {
			return i, err
		}
	}
	return -1, nil
}

func (s *state) callMap(m *jsonpath.Map, name string, args []any) (any, error) {
	var key jsonpath.Key
	if len(args) > 0 {
		var err error
		if key, err = s.key(args[0]); err != nil {
			return nil, err
		}
	}
	switch name {
	case "size/0":
		return int64(m.Len()), nil
	case "isEmpty/0":
		return m.Len() == 0, nil
	case "get/1":
		v, _ := m.Load(key)
		return v, nil
	case "getOrDefault/2":
		if v, ok := m.Load(key); ok {
			return v, nil
		}
		return args[1], nil
	case "put/2":
		return m.Store(key, args[1]), s.spend(1)
	case "putIfAbsent/2":
		if v, ok := m.Load(key); ok && v != nil {
			return v, nil
		}
		return m.Store(key, args[1]), s.spend(1)
	case "putAll/1":
		if more, ok := args[0].(*jsonpath.Map); ok {
			for _, member := range slices.Clone(more.Members()) {
				m.Store(member.Key(), member.Value)
			}
			return nil, s.spend(more.Len())
		}
	case "remove/1":
		return m.Remove(key), s.built(m.Len())
	case "clear/0":
		m.Clear()
	case "containsKey/1":
		_, ok := m.Load(key)
		return ok, nil
	case "containsValue/1":
		i, err := s.indexOf(listed(m, func(m *jsonpath.Member) any { return m.Value }), args[0])
		return i >= 0, err
	case "keySet/0":
		return listed(m, func(m *jsonpath.Member) any { return m.Key().Value }), s.spend(m.Len())
	case "values/0":
		return listed(m, func(m *jsonpath.Member) any { return m.Value }), s.spend(m.Len())
	case "entrySet/0":
		return listed(m, func(m *jsonpath.Member) any { return new(*m) }), s.spend(m.Len())
	}
	return nil, nil
}

func listed(m *jsonpath.Map, of func(*jsonpath.Member) any) *jsonpath.List {
	list := &jsonpath.List{Java: true, Items: make([]any, m.Len())}
	members := m.Members()
	for i := range members {
		list.Items[i] = of(&members[i])
	}
	return list
}
