package mapping

import (
	"maps"
	"slices"

	vtl "github.com/posternhq/postern/dataplane/mapping/template"
	"github.com/posternhq/postern/dataplane/route"
)

// Input is the client's request in the form that parameter mappings and templates read.
type Input struct {
	Method string
	Host   string
	// Header holds the request's headers, keyed by canonical name.
	Header   map[string][]string
	RawQuery string
	// Path holds the path parameters.
	Path *route.Params
	// Body is the whole body if the integration reads it (ReadsBody).
	Body    []byte
	Context Context
	// Strict is true if the cluster is strict.
	Strict bool
	// Damaged is set by the mapping if decoding a body as text changed it.
	Damaged bool
	// Authorizer is the authorizer's context that is passed to functions, or nil if the method has no
	// authorizer.
	Authorizer any

	// Late, if not nil, adds the headers that the gateway sets, such as X-Forwarded-For. It is called only
	// when a template is about to read a header that could be one of them.
	Late Late
	// Spelling supplies the spelling of header names that functions and templates see. If it is nil, the
	// names in Header are used.
	Spelling Spelling

	query  queryValues
	parsed bool

	// overrides holds the values that the request's templates have set. They take precedence over parameter
	// mappings.
	overrides vtl.Overrides
}

// Context supplies the $context values of a request.
type Context interface {
	// ContextValue returns a value by its name without "$context.", and false if
	// there is none.
	ContextValue(name string) (string, bool)
}

// Late adds the gateway's own headers, such as X-Forwarded-For, to a request on demand. This saves the work
// for requests whose templates never read those headers.
type Late interface{ AddForwardedHeaders() }

// Spelling knows how the client wrote the names of headers.
type Spelling interface {
	// OriginalHeaderNames maps canonical names to the client's spelling. Some names may be missing.
	OriginalHeaderNames() map[string]string
}

// written returns the client's spelling of the header names, if it is known.
func (in *Input) written() map[string]string {
	if in.Spelling == nil {
		return nil
	}
	return in.Spelling.OriginalHeaderNames()
}

// complete adds the gateway's own headers, such as X-Forwarded-For, if the header that is about to be read
// could be one of them. That is the case if name begins with "X-". An empty name means that all headers are
// about to be read.
func (in *Input) complete(name string) {
	if in.Late != nil && (len(name) < 2 || name[0]|0x20 == 'x' && name[1] == '-') {
		in.Late.AddForwardedHeaders()
		in.Late = nil
	}
}

// Override returns what a template has set in $context.requestOverride or
// $context.responseOverride, by its name without "$context.".
func (in *Input) Override(name string) (string, bool) { return in.overrides.Value(name) }

// first returns the first value of a header, by its canonical name.
func (in *Input) first(name string) string {
	if v := in.Header[name]; len(v) > 0 {
		return v[0]
	}
	return ""
}

// queryValues parses the query once.
func (in *Input) queryValues() queryValues {
	if !in.parsed {
		in.query, in.parsed = parseQuery(in.RawQuery), true
	}
	return in.query
}

// parameters adapts an Input to the interface through which templates read $input.params().
type parameters Input

// Parameter returns a value of $input.params().
func (p *parameters) Parameter(from vtl.Place, name string) (string, bool) {
	in := (*Input)(p)
	var values []string
	switch from {
	case vtl.Path:
		if in.Path == nil {
			return "", false
		}
		return in.Path.Raw(name)
	case vtl.Query:
		values = in.queryValues().get(name)
	case vtl.Header:
		in.complete(name)
		source := message{header: in.Header, host: in.Host, hidden: hiddenFromMappings}
		values = source.values(name)
	}
	if len(values) == 0 {
		return "", false
	}
	return values[len(values)-1], true
}

// Names returns the names in $input.params().
func (p *parameters) Names(from vtl.Place) []string {
	in := (*Input)(p)
	found := make(map[string]bool)
	switch from {
	case vtl.Path:
		for i := 0; in.Path != nil && i < in.Path.Len(); i++ {
			name, _ := in.Path.At(i)
			found[name] = true
		}
	case vtl.Query:
		for _, v := range in.queryValues() {
			found[v.name] = true
		}
	case vtl.Header:
		in.complete("")
		written := in.written()
		for name := range in.Header {
			found[shown(name, written)] = !hiddenFromMappings[name]
		}
		found["Host"] = in.Host != ""
		maps.DeleteFunc(found, func(_ string, readable bool) bool { return !readable })
	}
	return slices.Sorted(maps.Keys(found))
}
