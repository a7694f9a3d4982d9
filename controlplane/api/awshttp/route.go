package awshttp

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/api/httprule"
)

// route describes how a REST operation appears in HTTP: its method and path, and which request fields are
// sent in the query string or as the raw body.
type route struct {
	*operation
	*httprule.Rule
	// query lists the members that are sent in the query string.
	query []*member
	// rawBodyField is the member that holds the raw body. It is nil for most operations.
	rawBodyField protoreflect.FieldDescriptor
}

// newRoute returns the route of an RPC.
func newRoute(m protoreflect.MethodDescriptor, op *operation) (*route, error) {
	r := &route{operation: op, Rule: httprule.Of(m)}
	if r.Rule == nil {
		return nil, fmt.Errorf("%s has no google.api.http annotation", m.FullName())
	}
	// placed is the set of request fields that are sent in the path or the body.
	placed := map[protoreflect.FieldDescriptor]bool{}
	for _, s := range r.Path {
		placed[s.Field] = true
		if strings.HasPrefix(s.Text, "{") && (s.Field == nil || s.Field.Kind() != protoreflect.StringKind || s.Field.IsList()) {
			return nil, fmt.Errorf("%s: %s in its path is not a string field of the request", m.FullName(), s.Text)
		}
	}
	in := messageShapeOf(m.Input())
	r.query = slices.Clone(in.inQuery)
	if r.Body != "*" {
		if r.Body != "" {
			r.rawBodyField = m.Input().Fields().ByName(protoreflect.Name(r.Body))
			if r.rawBodyField == nil || r.rawBodyField.Kind() != protoreflect.BytesKind {
				return nil, fmt.Errorf("%s: its body %q is not a bytes field of the request", m.FullName(), r.Body)
			}
			placed[r.rawBodyField] = true
		}
		for _, member := range slices.Concat(in.members, in.unimplemented) {
			if !placed[member.desc] {
				r.query = append(r.query, member)
			}
		}
	}
	for _, member := range r.query {
		if member.desc.Message() != nil {
			return nil, fmt.Errorf("%s: %s can't be in a query", m.FullName(), member.desc.Name())
		}
	}
	return r, nil
}

// sortRoutes puts the more specific routes first: routes that require a query parameter, and then routes
// with more literal text.
func sortRoutes(all []*route) {
	literals := func(r *route) (n int) {
		for _, s := range r.Path {
			if s.Field == nil {
				n++
			}
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b *route) int {
		return cmp.Or(cmp.Compare(len(b.Query), len(a.Query)), cmp.Compare(literals(b), literals(a)))
	})
}

// match reports in ok whether a request's method, path and query match the route. It returns the values of
// the path parameters, in order. The path is split before it is URL-decoded, so an encoded slash does not
// end a segment.
func (r *route) match(method string, path []string, query url.Values) (values []string, ok bool) {
	if method != r.Method || len(path) < len(r.Path) {
		return nil, false
	}
	for i, s := range r.Path {
		switch {
		case s.Field == nil:
			if path[i] != s.Text {
				return nil, false
			}
		case s.Rest:
			value, err := url.PathUnescape(strings.Join(path[i:], "/"))
			return append(values, value), err == nil && r.hasRequiredQuery(query)
		default:
			value, err := url.PathUnescape(path[i])
			// No ID contains a slash, and AWS rejects such a value.
			if err != nil || value == "" || strings.Contains(value, "/") {
				return nil, false
			}
			values = append(values, value)
		}
	}
	return values, len(path) == len(r.Path) && r.hasRequiredQuery(query)
}

// hasRequiredQuery reports whether the query string contains the parameter that this route requires, such as
// mode=import. That parameter distinguishes operations with the same method and path.
func (r *route) hasRequiredQuery(query url.Values) bool {
	if r.Query == "" {
		return true
	}
	name, value, _ := strings.Cut(r.Query, "=")
	return slices.Contains(query[name], value)
}
