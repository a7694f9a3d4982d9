package mapping

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/route"
)

// uri is the URI of a backend with {placeholders}. Stage variables are already
// filled in.
type uri struct {
	// fixed is the parsed URL if the URI has no placeholders.
	fixed *url.URL
	parts []uriPart
}

// uriPart is one piece of a backend's URI: literal text, or the name of a placeholder. A placeholder before
// the path may be filled only with a plain host name. Otherwise a client could redirect the call to a host
// that the configuration does not allow.
type uriPart struct {
	text        string
	placeholder bool
	authority   bool
	query       bool
	// greedy is true if the placeholder is written {name+}.
	greedy bool
}

var errURL = errors.New("uri is not an http or https URL")

func parseURI(text string, variables map[string]string) (uri, error) {
	text, err := FillVariables(text, variables)
	if err != nil {
		return uri{}, fmt.Errorf("uri %w", err)
	}
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok || !strings.EqualFold(scheme, "http") && !strings.EqualFold(scheme, "https") {
		return uri{}, errURL
	}
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		rest = rest[:i] + escapeOdd(rest[i:])
	}
	if !strings.Contains(rest, "{") {
		u, err := parseURL(scheme + "://" + rest)
		return uri{fixed: u}, err
	}
	u := uri{parts: []uriPart{{text: scheme + "://"}}}
	authority, query := true, false
	for rest != "" {
		before, after, found := strings.Cut(rest, "{")
		if strings.ContainsAny(before, "/?") {
			authority = false
		}
		query = query || strings.Contains(before, "?")
		if before != "" {
			u.parts = append(u.parts, uriPart{text: before})
		}
		if !found {
			break
		}
		name, tail, closed := strings.Cut(after, "}")
		name, greedy := strings.CutSuffix(name, "+")
		if !closed || name == "" {
			return uri{}, fmt.Errorf("uri has an unclosed brace at %q", "{"+after)
		}
		u.parts = append(u.parts, uriPart{text: name, placeholder: true, authority: authority, query: query, greedy: greedy})
		rest = tail
	}
	return u, nil
}

// escapeOdd percent-encodes the characters that are not valid in URLs, except the braces of placeholders.
// This is a security measure. If a path contains even one such character, net/url decodes the whole path
// and encodes it again. A %2F that the client put into the path would then reach the backend as a slash,
// giving a path that no policy had checked.
func escapeOdd(text string) string {
	var b strings.Builder
	for i := range len(text) {
		c := text[i]
		if c <= ' ' || c >= 0x7f || strings.IndexByte("\"<>\\^`|", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// FillVariables replaces each ${stageVariables.NAME} in text with the variable's value. Its error messages
// have no subject, so the caller should prefix them with the name of the field that holds text.
func FillVariables(text string, variables map[string]string) (string, error) {
	const open = "${stageVariables."
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, open)
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		name, tail, closed := strings.Cut(after, "}")
		if !closed {
			return "", fmt.Errorf("has an unclosed brace at %q", open+after)
		}
		v, ok := variables[name]
		if !ok {
			return "", fmt.Errorf("requires stage variable %q, which is not set", name)
		}
		b.WriteString(v)
		text = tail
	}
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("parse uri: %w", err)
	}
	if u.Host == "" || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errURL
	}
	u.Fragment, u.RawFragment = "", ""
	return u, nil
}

// unmapped returns an error for the first placeholder that AWS leaves in the URI. Only a proxy integration needs a
// mapping for each placeholder, because the templates of other integrations can supply the values.
func (u *uri) unmapped(mappings []mapping, proxy bool) error {
	for _, p := range u.parts {
		mapped := slices.ContainsFunc(mappings, func(m mapping) bool { return m.to == toPath && m.name == p.text })
		switch {
		case p.greedy:
			return fmt.Errorf("uri has the placeholder {%s+}, which no mapping can fill: write {%[1]s}", p.text)
		case p.placeholder && proxy && !mapped:
			return fmt.Errorf("uri has the placeholder {%s} without a mapping: "+
				"add integration.request.path.%[1]s to the integration's requestParameters", p.text)
		}
	}
	return nil
}

// expand returns the URL for one call, which the caller may modify. Values come
// from the path mappings; an HTTP_PROXY integration falls back to the request's
// own path parameters. Path parameters are inserted raw, exactly as the policy
// and the router saw them; other values are escaped.
func (u *uri) expand(in *Input, paths []mapping, from *message, proxy bool) (*url.URL, error) {
	if u.fixed != nil {
		copied := *u.fixed
		return &copied, nil
	}
	var b strings.Builder
	for i := range u.parts {
		p := &u.parts[i]
		if !p.placeholder {
			b.WriteString(p.text)
			continue
		}
		value, ok := pathValue(p.text, in, paths, from, proxy)
		if !ok {
			return nil, fmt.Errorf("uri requires path parameter %q, which has no value", p.text)
		}
		if p.authority && !plainHost(value) {
			return nil, fmt.Errorf("path parameter %q is not a host name", p.text)
		}
		if p.query {
			value = url.QueryEscape(route.Unescape(value))
		}
		b.WriteString(value)
	}
	return parseURL(b.String())
}

// pathValue returns the escaped value of a placeholder.
func pathValue(name string, in *Input, paths []mapping, from *message, proxy bool) (string, bool) {
	for _, o := range in.overrides.Path {
		if o.Name == name {
			// Decode before escaping, because a value that the template took from $input.params is still
			// percent-encoded.
			return url.PathEscape(route.Unescape(o.Value)), true
		}
	}
	for i := range paths {
		m := &paths[i]
		if m.to != toPath || m.name != name {
			continue
		}
		if m.from.kind == fromPath {
			return in.Path.Raw(m.from.name)
		}
		if v := m.from.values(in, from); len(v) > 0 {
			return url.PathEscape(v[0]), true
		}
		return "", false
	}
	if proxy {
		return in.Path.Raw(name)
	}
	return "", false
}

func plainHost(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '-', c == '_':
		default:
			return false
		}
	}
	return s != ""
}
