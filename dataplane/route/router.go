package route

import (
	"fmt"
	"strings"
)

// Route is one method of one resource.
type Route[T any] struct {
	// Path is the resource's path: segments that are literal, {name}, or, at
	// the end only, {name+}.
	Path string
	// Method is an upper-case verb or ANY. Empty declares the resource without
	// a method.
	Method string
	Value  T
}

// Router finds the API method for a request's verb and its path after the stage name. As in API Gateway,
// every prefix of a resource's path is also a resource.
type Router[T any] struct {
	root node[T]
}

// node is one resource in the routing tree. A match tries its children in the order literal, {param},
// {greedy+}. Even with backtracking, a match visits each node at most once, because a node corresponds to a
// fixed segment of the path. Parameter names are not part of the tree, so /{a} and /{b} are the same
// resource.
type node[T any] struct {
	literal map[string]*node[T]
	param   *node[T]
	greedy  *node[T]
	methods []method[T]
}

type method[T any] struct {
	verb string
	// names lists the path's parameter names, in order.
	names []string
	value T
}

// anyVerb is API Gateway's catch-all method. It matches the HTTP methods that coveredByAny lists.
const anyVerb = "ANY"

func coveredByAny(verb string) bool {
	switch verb {
	case "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT":
		return true
	}
	return false
}

// NewRouter builds a Router. It returns an error for malformed paths and for
// duplicate methods.
func NewRouter[T any](routes []Route[T]) (*Router[T], error) {
	r := &Router[T]{}
	for _, rt := range routes {
		n, names, err := r.resource(rt.Path)
		if err != nil {
			return nil, fmt.Errorf("route %s %s: %w", rt.Method, rt.Path, err)
		}
		if rt.Method == "" {
			continue
		}
		for _, m := range n.methods {
			if m.verb == rt.Method {
				return nil, fmt.Errorf("route %s %s: duplicate route", rt.Method, rt.Path)
			}
		}
		n.methods = append(n.methods, method[T]{rt.Method, names, rt.Value})
	}
	return r, nil
}

// resource returns the node of a path, created if necessary, and the names of
// its parameters.
func (r *Router[T]) resource(path string) (n *node[T], names []string, err error) {
	n = &r.root
	if path == "/" {
		return n, nil, nil
	}
	if path == "" || path[0] != '/' {
		return nil, nil, fmt.Errorf("path must begin with a slash")
	}
	for rest := path; rest != ""; {
		var part string
		part, rest = cutSegment(rest)
		inner, braces := strings.CutPrefix(part, "{")
		inner, closed := strings.CutSuffix(inner, "}")
		switch {
		case part == "":
			return nil, nil, fmt.Errorf("empty path part")
		case braces != closed || strings.ContainsAny(inner, "{}"):
			return nil, nil, fmt.Errorf("path part %q: braces must enclose the whole part", part)
		case !braces:
			n = n.child(part)
			continue
		}
		name, greedy := strings.CutSuffix(inner, "+")
		switch {
		case name == "":
			return nil, nil, fmt.Errorf("path part %q has no name", part)
		case greedy && rest != "":
			return nil, nil, fmt.Errorf("path part %q must be the last one", part)
		}
		names = append(names, name)
		next := &n.param
		if greedy {
			next = &n.greedy
		}
		if *next == nil {
			*next = &node[T]{}
		}
		n = *next
	}
	return n, names, nil
}

func (n *node[T]) child(part string) *node[T] {
	c := n.literal[part]
	if c == nil {
		if n.literal == nil {
			n.literal = make(map[string]*node[T])
		}
		c = &node[T]{}
		n.literal[part] = c
	}
	return c
}

// cutSegment takes /part off the front of a path.
func cutSegment(path string) (part, rest string) {
	path = path[1:]
	if i := strings.IndexByte(path, '/'); i >= 0 {
		return path[:i], path[i:]
	}
	return path, ""
}

// Match finds the method for a raw path below the stage. It chooses the most specific resource that has the
// verb. A resource without the verb does not hide others: if /users/me has only PATCH, a GET goes to
// /users/{id}. One trailing slash is ignored.
func (r *Router[T]) Match(rawPath, verb string, params *Params) (T, bool) {
	params.n = 0
	if rawPath == "" || rawPath[0] == '/' {
		if m := r.root.find(strings.TrimSuffix(rawPath, "/"), verb, params); m != nil {
			params.names = m.names
			return m.value, true
		}
	}
	params.n = 0
	var none T
	return none, false
}

// find matches the rest of a path below n, nil if no resource there has the verb.
func (n *node[T]) find(path, verb string, params *Params) *method[T] {
	if path == "" {
		return n.method(verb)
	}
	part, rest := cutSegment(path)
	before := params.n
	if c := n.literal[part]; c != nil {
		if m := c.find(rest, verb, params); m != nil {
			return m
		}
		params.n = before
	}
	if n.param != nil && part != "" {
		params.push(part)
		if m := n.param.find(rest, verb, params); m != nil {
			return m
		}
		params.n = before
	}
	if value := path[1:]; n.greedy != nil && value != "" {
		if m := n.greedy.method(verb); m != nil {
			params.push(value)
			return m
		}
	}
	return nil
}

// method returns the node's method for a verb: its own, or ANY.
func (n *node[T]) method(verb string) *method[T] {
	fallback := -1
	for i := range n.methods {
		switch n.methods[i].verb {
		case verb:
			if verb != anyVerb {
				return &n.methods[i]
			}
		case anyVerb:
			fallback = i
		}
	}
	if fallback >= 0 && coveredByAny(verb) {
		return &n.methods[fallback]
	}
	return nil
}
