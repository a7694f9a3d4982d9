package mapping

import (
	"fmt"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/route"
)

// Outgoing is a request to a backend.
type Outgoing struct {
	Method string
	URL    *url.URL
	Host   string
	Header map[string][]string
	// Replaced is true if Body is sent instead of the client's body.
	Replaced bool
	Body     []byte
}

// ReadsBody reports whether the integration needs the whole body of a request of this
// content type.
func (i *Integration) ReadsBody(contentType string) bool {
	if i.function != "" || i.Service != nil {
		return true
	}
	t, _ := i.request.pick(contentType)
	switch {
	case needsBody(i.params), t.readsBody():
		return true
	case i.Type == Mock:
		return !t.replaces()
	}
	return i.binary.ofRequest(i.handling, contentType).needsWhole()
}

// TakesText reports whether a request body of this content type is treated as UTF-8 text, so that invalid
// bytes are replaced (see Text) before the backend gets it.
func (i *Integration) TakesText(contentType string) bool {
	return i.binary.ofRequest(i.handling, contentType) == asText
}

// convertBody converts the body, if there is one. Templates and mappings then see the converted body.
func (i *Integration) convertBody(in *Input) error {
	if in.Body == nil {
		return nil
	}
	var err error
	in.Body, err = i.binary.ofRequest(i.handling, in.first("Content-Type")).convert(in, in.Body)
	return err
}

// template returns the mapping template for the request's content type, or nil if the body is passed
// through unchanged.
func (i *Integration) template(in *Input) (*template, error) {
	contentType := in.first("Content-Type")
	t, ok := i.request.pick(contentType)
	switch {
	case !ok:
		return nil, ErrMediaType
	case !t.replaces():
		return nil, nil
	case i.binary.ofRequest(i.handling, contentType) == keep:
		return nil, errBinary
	}
	return t, nil
}

// Request maps a method's request to the backend request of an HTTP, HTTP_PROXY or AWS service
// integration.
func (i *Integration) Request(in *Input) (Outgoing, error) {
	out := Outgoing{Method: i.method}
	if out.Method == "" || out.Method == "ANY" {
		out.Method = in.Method
	}
	if err := i.mapBody(in, &out); err != nil {
		return Outgoing{}, err
	}
	if in.Strict && i.unmapped != nil {
		return Outgoing{}, i.unmapped
	}
	from := &message{header: in.Header, host: in.Host, hidden: hiddenFromMappings, body: in.Body}
	var err error
	if out.URL, err = i.uri.expand(in, i.params, from, i.Type == HTTPProxy); err != nil {
		return Outgoing{}, err
	}
	out.Host = out.URL.Host
	return out, i.mapParameters(in, from, &out)
}

// mapBody converts the body, applies the request template, and initializes the headers.
func (i *Integration) mapBody(in *Input, out *Outgoing) error {
	contentType := in.first("Content-Type")
	if err := i.convertBody(in); err != nil {
		return err
	}
	out.Replaced, out.Body = in.Body != nil, in.Body
	if i.Type == HTTPProxy {
		out.Header = proxyRequestHeader(in.Header)
		return nil
	}
	out.Header = make(map[string][]string, len(i.params)+8)
	t, err := i.template(in)
	switch {
	case err != nil:
		return err
	case t != nil:
		body, err := t.render(in, in.Body, ofRequest)
		if err != nil {
			return err
		}
		out.Replaced, out.Body = true, body
		out.Header["Content-Type"] = []string{MediaType(contentType)}
	case contentType != "" && in.Method != "GET" && in.Method != "HEAD" && in.Method != "OPTIONS":
		out.Header["Content-Type"] = []string{contentType}
	}
	return nil
}

// mapParameters sets the mapped headers and then the template's overrides. Query parameters are appended to
// the URI's own query. HTTP_PROXY passes on the client's query, with mapped parameters replacing those of
// the same name.
func (i *Integration) mapParameters(in *Input, from *message, out *Outgoing) error {
	var query queryValues
	setQuery := func(name string, values []string) {
		if query == nil && i.Type == HTTPProxy {
			query = parseQuery(in.RawQuery)
		}
		query = query.set(name, values)
	}
	for n := range i.params {
		m := &i.params[n]
		if m.to == toPath {
			continue
		}
		values := m.from.values(in, from)
		if len(values) == 0 {
			continue
		}
		if m.to == toQuery {
			// Path parameters are still encoded. Decode them, or the backend would get them encoded twice.
			if m.from.kind == fromPath {
				values = []string{route.Unescape(values[0])}
			}
			setQuery(m.name, values)
		} else if err := i.setHeader(out, m.name, values); err != nil {
			return err
		}
	}
	for _, o := range in.overrides.Query {
		setQuery(o.Name, []string{o.Value})
	}
	for _, o := range in.overrides.Header {
		if err := i.setHeader(out, o.Name, []string{o.Value}); err != nil {
			return err
		}
	}
	escape := url.QueryEscape
	if i.Type == HTTP || i.Type == HTTPProxy {
		escape = escapeForBackend
	}
	rest := query.encode(escape)
	if query == nil && i.Type == HTTPProxy {
		rest = rewriteQuery(in.RawQuery)
	}
	out.URL.RawQuery = joinQueries(out.URL.RawQuery, rest)
	return nil
}

func (i *Integration) setHeader(out *Outgoing, name string, values []string) error {
	name = textproto.CanonicalMIMEHeaderKey(name)
	if slices.ContainsFunc(values, brokenValue) {
		return fmt.Errorf("value of header %s contains a line break", name)
	}
	switch {
	case mappedDropped[name] && i.function == "", name == "Referer" && i.function != "":
	case i.refuses(name):
		return errRefused(name)
	case name == "Host":
		out.Host = values[0]
	case name == "Trailer":
		// Use a lower-case name. API Gateway forwards this header, but net/http would drop it under its
		// canonical name, "Trailer".
		out.Header["trailer"] = []string{strings.Join(values, ",")}
	default:
		out.Header[name] = []string{strings.Join(values, ",")}
	}
	return nil
}

// refuses reports whether mapping the header with this canonical name fails the call.
func (i *Integration) refuses(name string) bool {
	return mappedRefused[name] || i.function != "" && refusedByFunctions[name]
}

func errRefused(name string) error { return fmt.Errorf("header %s can't be mapped", name) }

// brokenValue reports whether a value could end its header line and start another.
func brokenValue(v string) bool {
	// For a long token, three searches are much faster than strings.ContainsAny.
	return strings.Contains(v, "\r") || strings.Contains(v, "\n") || strings.Contains(v, "\x00")
}
