package openapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// everything is the wildcard by which a documentation part applies to all HTTP methods or all status codes.
const everything = "*"

// location identifies the element of an API, such as a method or a header, that a documentation part
// describes.
type location = apigatewayv1.DocumentationPartLocation

// place says which of the fields path, method, status code and name a documentation location of one type
// can have. For example, the type METHOD has a path and a method.
type place struct {
	path, method, status, name bool
	// nameless is true if a documentation location of this type may omit the name.
	nameless bool
	// inherited is true if the documentation also applies to paths below the location's path, unless they
	// have their own.
	inherited bool
}

var places = map[string]place{
	"API":             {},
	"AUTHORIZER":      {name: true, nameless: true},
	"MODEL":           {name: true, nameless: true},
	"RESOURCE":        {path: true},
	"METHOD":          {path: true, method: true, inherited: true},
	"PATH_PARAMETER":  {path: true, method: true, name: true, inherited: true},
	"QUERY_PARAMETER": {path: true, method: true, name: true, nameless: true, inherited: true},
	"REQUEST_HEADER":  {path: true, method: true, name: true, inherited: true},
	"REQUEST_BODY":    {path: true, method: true, inherited: true},
	"RESPONSE":        {path: true, method: true, status: true, inherited: true},
	"RESPONSE_HEADER": {path: true, method: true, status: true, name: true, inherited: true},
	"RESPONSE_BODY":   {path: true, method: true, status: true, inherited: true},
}

// parameterPlaces maps the locations of method request parameters to documentation location types.
var parameterPlaces = map[string]string{"path": "PATH_PARAMETER", "querystring": "QUERY_PARAMETER", "header": "REQUEST_HEADER"}

// Located returns the location with the defaults for its type filled in, or an error if the location is
// invalid.
func Located(given *location) (*location, error) {
	p, ok := places[given.GetType()]
	if !ok {
		return nil, fmt.Errorf("Invalid documentation part type specified: %q. It must be one of %s",
			given.GetType(), strings.Join(slices.Sorted(maps.Keys(places)), ", "))
	}
	l := &location{Type: given.Type}
	for _, f := range []struct {
		name      string
		has       bool
		to        **string
		value     string
		otherwise string
	}{
		{"path", p.path, &l.Path, given.GetPath(), "/"},
		{"method", p.method, &l.Method, strings.ToUpper(given.GetMethod()), everything},
		{"statusCode", p.status, &l.StatusCode, given.GetStatusCode(), everything},
		{"name", p.name, &l.Name, given.GetName(), ""},
	} {
		value := cmp.Or(f.value, f.otherwise)
		switch {
		case !f.has && f.value != "":
			return nil, fmt.Errorf("Invalid location specified for a documentation part: type %s has no %s", l.GetType(), f.name)
		case f.has && value != "":
			*f.to = &value
		case f.has && !p.nameless:
			return nil, fmt.Errorf("Invalid location specified for a documentation part: type %s needs a %s", l.GetType(), f.name)
		}
	}
	switch {
	case p.path && !strings.HasPrefix(l.GetPath(), "/"):
		return nil, fmt.Errorf("Invalid location specified for a documentation part: the path %q must begin with /", l.GetPath())
	case p.method && l.GetMethod() != everything && !slices.Contains(slices.Collect(maps.Values(verbs)), l.GetMethod()):
		return nil, fmt.Errorf("Invalid location specified for a documentation part: the method %q must be a verb or *", l.GetMethod())
	case p.status && l.GetStatusCode() != everything && !isStatus(l.GetStatusCode()):
		return nil, fmt.Errorf(
			"Invalid location specified for a documentation part: the statusCode %q must be from 100 to 599 or *",
			l.GetStatusCode())
	}
	return l, nil
}

// Place formats a documentation location for messages, such as "type 'METHOD', path '/pets', method 'GET'".
func Place(l *location) string {
	text := "type '" + l.GetType() + "'"
	for _, f := range []struct{ name, value string }{
		{"path", l.GetPath()}, {"method", l.GetMethod()}, {"statusCode", l.GetStatusCode()}, {"name", l.GetName()},
	} {
		if f.value != "" {
			text += ", " + f.name + " '" + f.value + "'"
		}
	}
	return text
}

// documentation indexes documentation parts by location type and name.
type documentation map[string][]*apigatewayv1.DocumentationPart

func newDocumentation(parts []*apigatewayv1.DocumentationPart) documentation {
	d := make(documentation)
	for _, m := range parts {
		key := m.GetLocation().GetType() + " " + m.GetLocation().GetName()
		d[key] = append(d[key], m)
	}
	return d
}

// about returns the most specific part for a location, or nil if there is none. The path takes precedence
// over the status code, and the status code over the HTTP method.
func (d documentation) about(l *location) *apigatewayv1.DocumentationPart {
	covers := func(general, special string) bool { return general == special || general == everything }
	specific := func(l *location) []int {
		is := []int{len(l.GetPath()), 0, 0}
		if l.GetStatusCode() != everything {
			is[1] = 1
		}
		if l.GetMethod() != everything {
			is[2] = 1
		}
		return is
	}
	var best *apigatewayv1.DocumentationPart
	for _, m := range d[l.GetType()+" "+l.GetName()] {
		at := m.GetLocation()
		below := places[l.GetType()].inherited && strings.HasPrefix(l.GetPath(), strings.TrimSuffix(at.GetPath(), "/")+"/")
		if (at.GetPath() == l.GetPath() || below) &&
			covers(at.GetMethod(), l.GetMethod()) &&
			covers(at.GetStatusCode(), l.GetStatusCode()) &&
			(best == nil || slices.Compare(specific(at), specific(best.GetLocation())) > 0) {
			best = m
		}
	}
	return best
}

// Undocumented returns an empty part for each element of the API that no documentation part covers.
func Undocumented(c *content, parts []*apigatewayv1.DocumentationPart) []*apigatewayv1.DocumentationPart {
	d := newDocumentation(parts)
	var out []*apigatewayv1.DocumentationPart
	for _, l := range entities(c) {
		if d.about(l) == nil {
			out = append(out, &apigatewayv1.DocumentationPart{Location: l})
		}
	}
	return out
}

// entities returns the locations of all elements of the API that can be documented.
func entities(c *content) []*location {
	out := []*location{{Type: new("API")}}
	for _, m := range c.GetAuthorizers() {
		out = append(out, &location{Type: new("AUTHORIZER"), Name: m.Name})
	}
	for _, m := range c.GetModels() {
		out = append(out, &location{Type: new("MODEL"), Name: m.Name})
	}
	for _, r := range c.GetResources() {
		out = append(out, &location{Type: new("RESOURCE"), Path: r.Path})
		for verb, m := range r.GetResourceMethods() {
			at := func(kind, status, name string) {
				l := &location{Type: &kind, Path: r.Path, Method: new(verb)}
				if status != "" {
					l.StatusCode = &status
				}
				if name != "" {
					l.Name = &name
				}
				out = append(out, l)
			}
			at("METHOD", "", "")
			for key := range m.GetRequestParameters().GetEntries() {
				in, name, _ := strings.Cut(strings.TrimPrefix(key, "method.request."), ".")
				at(parameterPlaces[in], "", name)
			}
			if len(m.GetRequestModels().GetEntries()) > 0 {
				at("REQUEST_BODY", "", "")
			}
			for status, response := range m.GetMethodResponses() {
				at("RESPONSE", status, "")
				for key := range response.GetResponseParameters().GetEntries() {
					at("RESPONSE_HEADER", status, strings.TrimPrefix(key, "method.response.header."))
				}
				if len(response.GetResponseModels().GetEntries()) > 0 {
					at("RESPONSE_BODY", status, "")
				}
			}
		}
	}
	return out
}
