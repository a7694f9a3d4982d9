package mapping

import (
	"cmp"
	"fmt"
	"net/textproto"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
	"github.com/posternhq/postern/internal/aws/lambda"
)

// side says whether a parameter mapping applies to the request or to the response.
type side uint8

const (
	requestSide side = iota
	responseSide
)

// place is the part of a message that a mapping sets, such as a header.
type place uint8

const (
	toPath place = iota
	toQuery
	toHeader
)

// mapping sets one parameter from a source (API Gateway Developer Guide, "Parameter
// mapping source reference for REST APIs in API Gateway").
type mapping struct {
	to   place
	name string
	from source
}

type sourceKind uint8

const (
	fromNothing sourceKind = iota
	fromText
	fromPath
	fromQuery
	fromQueryList
	fromHeader
	fromHeaderList
	fromBody
	fromBodyField
	fromContext
)

// source is where a value comes from.
type source struct {
	kind sourceKind
	name string
	// path is the JSONPath that selects the value in the body. It is set only for sources of the kind
	// fromBodyField.
	path *jsonpath.Path
	// within is a path into the JSON contained in a function's errorMessage. It is nil for other sources.
	within *jsonpath.Path
}

// parseMappings reads a requestParameters or responseParameters map, in the
// order of its keys.
func parseMappings(entries, variables map[string]string, s side) ([]mapping, error) {
	list := make([]mapping, 0, len(entries))
	for key, expression := range entries {
		m := mapping{}
		var ok bool
		switch {
		case s == responseSide:
			m.to = toHeader
			m.name, ok = strings.CutPrefix(key, "method.response.header.")
		case strings.HasPrefix(key, "integration.request.path."):
			m.to = toPath
			m.name, ok = strings.CutPrefix(key, "integration.request.path.")
		case strings.HasPrefix(key, "integration.request.querystring."):
			m.to = toQuery
			m.name, ok = strings.CutPrefix(key, "integration.request.querystring.")
		default:
			m.to = toHeader
			m.name, ok = strings.CutPrefix(key, "integration.request.header.")
		}
		if !ok || m.name == "" {
			return nil, fmt.Errorf("parameter %q can't be mapped", key)
		}
		var err error
		if m.from, err = parseSource(expression, variables, s); err != nil {
			return nil, fmt.Errorf("parameter %q: %w", key, err)
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b mapping) int {
		return cmp.Or(cmp.Compare(a.to, b.to), cmp.Compare(a.name, b.name))
	})
	return list, nil
}

func parseSource(expression string, variables map[string]string, s side) (source, error) {
	if n := len(expression); n >= 2 && expression[0] == '\'' && expression[n-1] == '\'' {
		return source{kind: fromText, name: expression[1 : n-1]}, nil
	}
	if name, ok := strings.CutPrefix(expression, "stageVariables."); ok {
		v, ok := variables[name]
		if !ok {
			return source{kind: fromNothing}, nil
		}
		return source{kind: fromText, name: v}, nil
	}
	if name, ok := strings.CutPrefix(expression, "context."); ok {
		return source{kind: fromContext, name: name}, nil
	}
	prefix := "method.request."
	if s == responseSide {
		prefix = "integration.response."
	}
	rest, ok := strings.CutPrefix(expression, prefix)
	if !ok {
		return source{}, fmt.Errorf("unknown source %q", expression)
	}
	if rest == "body" {
		return source{kind: fromBody}, nil
	}
	where, name, _ := strings.Cut(rest, ".")
	src := source{name: name}
	switch {
	case name == "":
	case where == "header":
		src.kind = fromHeader
	case where == "multivalueheader":
		src.kind = fromHeaderList
	case where == "body":
		path, err := jsonpath.Compile(name)
		if err != nil {
			return source{}, fmt.Errorf("source %q: %w", expression, err)
		}
		src.kind, src.path = fromBodyField, path
		if rest, ok := strings.CutPrefix(name, "errorMessage"); ok && s == responseSide && strings.HasPrefix(rest, ".") {
			if src.within, err = jsonpath.Compile(rest[1:]); err != nil {
				return source{}, fmt.Errorf("source %q: %w", expression, err)
			}
		}
	case s == responseSide:
	case where == "path":
		src.kind = fromPath
	case where == "querystring":
		src.kind = fromQuery
	case where == "multivaluequerystring":
		src.kind = fromQueryList
	}
	if src.kind == fromNothing {
		return source{}, fmt.Errorf("unknown source %q", expression)
	}
	return src, nil
}

// needsBody reports whether some mapping reads the body.
func needsBody(list []mapping) bool {
	return slices.ContainsFunc(list, func(m mapping) bool { return m.from.kind == fromBody || m.from.kind == fromBodyField })
}

// message is the HTTP message that a mapping reads: the method's request for request mappings, or the
// backend's response for response mappings.
type message struct {
	header map[string][]string
	host   string // value of the Host header
	// hidden is the set of headers that mappings are not allowed to read.
	hidden map[string]bool
	body   []byte
	// document parses the body once for all mappings. It is nil until the first one needs the body.
	document func() (any, error)
}

// values returns the values of a source. An empty result means that the parameter is omitted. If a header
// or query parameter has several values, a plain source returns the last one and a multi-value source
// returns them all.
func (s *source) values(in *Input, from *message) []string {
	switch s.kind {
	case fromText:
		return []string{s.name}
	case fromPath:
		if v, ok := in.Path.Raw(s.name); ok {
			return []string{v}
		}
	case fromQuery:
		return last(in.queryValues().get(s.name))
	case fromQueryList:
		return in.queryValues().get(s.name)
	case fromHeader:
		return last(from.values(s.name))
	case fromHeaderList:
		return from.values(s.name)
	case fromBody:
		return []string{string(from.body)}
	case fromBodyField:
		v, ok := from.field(s.path)
		if !ok && s.within != nil {
			v, ok = errorField(from.body, s.within)
		}
		if ok {
			return []string{v}
		}
	case fromContext:
		if v, ok := in.Context.ContextValue(s.name); ok {
			return []string{v}
		}
	}
	return nil
}

func last(values []string) []string { return values[max(0, len(values)-1):] }

// values returns the values of a header.
func (m *message) values(name string) []string {
	name = textproto.CanonicalMIMEHeaderKey(name)
	switch {
	case m.hidden[name]:
		return nil
	case name == "Host" && m.host != "":
		return []string{m.host}
	}
	return m.header[name]
}

// field returns a value in a JSON body: strings without quotes, anything else as JSON.
func (m *message) field(path *jsonpath.Path) (string, bool) {
	body := m.body
	if m.document == nil {
		m.document = sync.OnceValues(func() (any, error) { return jsonpath.Parse(string(body)) })
	}
	document, err := m.document()
	if err != nil {
		return "", false
	}
	budget := maxVisited
	v, ok, err := path.Read(document, &budget)
	if !ok || err != nil {
		return "", false
	}
	if text, ok := v.(string); ok {
		return text, true
	}
	text, err := jsonpath.AppendJSON(nil, v, len(body)+maxVisited)
	return string(text), err == nil
}

// errorField extracts a value from a function's error message. The message is always a string, but the
// string may contain JSON (API Gateway Developer Guide, "Handle Lambda errors in API Gateway").
func errorField(body []byte, path *jsonpath.Path) (string, bool) {
	members, err := lambda.Members(body)
	i := slices.IndexFunc(members, func(m lambda.Member) bool { return m.Name == "errorMessage" })
	if err != nil || i < 0 {
		return "", false
	}
	text, _ := members[i].Text()
	return (&message{body: []byte(text)}).field(path)
}

// maxVisited limits how many JSON values one JSONPath lookup in a body may visit.
const maxVisited = 1 << 20
