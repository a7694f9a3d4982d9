package sigv4

import (
	"bytes"
	"net/http"
	"sort"
	"strings"
)

// canonical appends the canonical request up to its payload hash.
func (v *Verifier) canonical(b []byte, r *http.Request, f form) ([]byte, error) {
	b = append(b, r.Method...)
	b = append(b, '\n')
	if v.Stored {
		b = append(b, sentPath(r)...)
	} else {
		b = appendPath(b, sentPath(r), f.normal)
	}
	b = append(b, '\n')
	b = v.params(b, r.URL.RawQuery, f.bare)
	b = append(b, '\n')
	return v.headers(b, r, f.absent)
}

// form is one of the ways in which SDKs canonicalize a request.
type form struct {
	// normal is true if the path is signed without dot segments and empty segments.
	normal bool
	// bare is true if the session token was added to the query after signing, and so is not part of the
	// signed query.
	bare bool
	// absent treats a signed header that is missing from the request as empty. It is used only to build the
	// error message for a mismatch, never to accept a signature.
	absent bool
}

// appendPath appends a URL path in canonical form. The path is already percent-encoded, and SigV4 requires
// encoding it a second time. If normal is set, "." and ".." segments are resolved and empty segments
// removed.
func appendPath(b []byte, path string, normal bool) []byte {
	if !normal {
		return escape(b, path, true)
	}
	start := len(b)
	for rest := path; ; {
		segment, next, more := strings.Cut(rest, "/")
		switch segment {
		case "", ".":
		case "..":
			if at := bytes.LastIndexByte(b[start:], '/'); at >= 0 {
				b = b[:start+at]
			}
		default:
			b = escape(append(b, '/'), segment, true)
		}
		if !more {
			break
		}
		rest = next
	}
	if len(b) == start || path[len(path)-1] == '/' {
		b = append(b, '/')
	}
	return b
}

// sentPath returns the path exactly as the client sent it in the request line. It prefers RequestURI,
// because r.URL may re-encode the path differently.
func sentPath(r *http.Request) string {
	path, _, _ := strings.Cut(r.RequestURI, "?")
	if path == "" || path[0] != '/' {
		path = r.URL.EscapedPath()
	}
	if path == "" {
		return "/"
	}
	return path
}

// ordinary reports whether a path has neither dot segments nor empty segments, so that normalizing it would
// change nothing.
func ordinary(path string) bool {
	return !strings.Contains(path, "//") && !strings.Contains(path, "/.")
}

// param locates one escaped query parameter in the buffer Verifier.arena, by the offsets of its start, its
// "=" and its end.
type param struct{ start, equals, end int }

// params appends the query: names and values decoded, escaped, and sorted.
func (v *Verifier) params(b []byte, raw string, bare bool) []byte {
	v.arena, v.sorted = v.arena[:0], v.sorted[:0]
	presigned := v.claim.Presigned
	for raw != "" {
		var part string
		part, raw, _ = strings.Cut(raw, "&")
		name, value, _ := strings.Cut(part, "=")
		if part == "" || presigned && (name == "X-Amz-Signature" || bare && name == "X-Amz-Security-Token") {
			continue
		}
		p := param{start: len(v.arena)}
		v.arena = reescape(v.arena, name)
		p.equals = len(v.arena)
		v.arena = reescape(append(v.arena, '='), value)
		p.end = len(v.arena)
		v.sorted = append(v.sorted, p)
	}
	sort.Stable((*byName)(v))
	for i, p := range v.sorted {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(b, v.arena[p.start:p.end]...)
	}
	return b
}

// byName sorts the parameters of a Verifier by name, then by value.
type byName Verifier

func (s *byName) Len() int      { return len(s.sorted) }
func (s *byName) Swap(i, j int) { s.sorted[i], s.sorted[j] = s.sorted[j], s.sorted[i] }
func (s *byName) Less(i, j int) bool {
	a, b := s.sorted[i], s.sorted[j]
	if c := bytes.Compare(s.arena[a.start:a.equals], s.arena[b.start:b.equals]); c != 0 {
		return c < 0
	}
	return bytes.Compare(s.arena[a.equals:a.end], s.arena[b.equals:b.end]) < 0
}

// headers appends the signed headers and their names. The names must be in lower
// case and sorted, as the signer has to write them.
func (v *Verifier) headers(b []byte, r *http.Request, absent bool) ([]byte, error) {
	var last []byte
	host, count := false, 0
	for rest, more := v.claim.signed, true; more; {
		var name []byte
		name, rest, more = bytes.Cut(rest, []byte{';'})
		if count++; len(name) == 0 || bytes.Compare(last, name) >= 0 || count > maxHeaders {
			return b, mismatch()
		}
		last = name
		b = append(append(b, name...), ':')
		var ok bool
		switch string(name) {
		case "host":
			host, ok = true, true
			b = append(b, r.Host...)
		default:
			b, ok = v.value(b, name, r.Header)
		}
		if !ok && !absent {
			return b, mismatch()
		}
		b = append(b, '\n')
	}
	if !host {
		return b, invalid("'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.")
	}
	b = append(b, '\n')
	b = append(b, v.claim.signed...)
	return append(b, '\n'), nil
}

// value appends the values of a header, without leading and trailing spaces, and
// with single spaces inside. It returns false if there is no such header.
func (v *Verifier) value(b, name []byte, h http.Header) ([]byte, bool) {
	v.name = v.name[:0]
	upper := true
	for _, c := range name {
		switch {
		case 'A' <= c && c <= 'Z':
			return b, false
		case upper && 'a' <= c && c <= 'z':
			c -= 'a' - 'A'
		}
		v.name = append(v.name, c)
		upper = c == '-'
	}
	values := h[string(v.name)]
	for i, value := range values {
		if i > 0 {
			b = append(b, ',')
		}
		value = strings.Trim(value, " \t")
		for j := range len(value) {
			if value[j] == ' ' && value[j-1] == ' ' {
				continue
			}
			b = append(b, value[j])
		}
	}
	return b, len(values) > 0
}

const upperHex = "0123456789ABCDEF"

// escape appends s with all characters escaped except for RFC 3986's unreserved
// ones and, if slashes is set, slashes.
func escape(b []byte, s string, slashes bool) []byte {
	for i := range len(s) {
		b = escapeByte(b, s[i], slashes)
	}
	return b
}

func escapeByte(b []byte, c byte, slashes bool) []byte {
	if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' ||
		c == '-' || c == '_' || c == '.' || c == '~' ||
		slashes && c == '/' {
		return append(b, c)
	}
	return append(b, '%', upperHex[c>>4], upperHex[c&15])
}

// reescape decodes a name or value of a query, and appends it in canonical
// escaping. A plus sign stands for a space, because backends read it so.
func reescape(b []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		c := s[i]
		if d, ok := escaped(s[i:]); ok {
			c, i = d, i+2
		} else if c == '+' {
			c = ' '
		}
		b = escapeByte(b, c, false)
	}
	return b
}

// unescape appends s with its percent-encoding decoded.
func unescape(b []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		c := s[i]
		if d, ok := escaped(s[i:]); ok {
			c, i = d, i+2
		}
		b = append(b, c)
	}
	return b
}

// escaped decodes the percent-encoded byte at the beginning of s. It returns false
// if there is none.
func escaped(s string) (byte, bool) {
	if len(s) < 3 || s[0] != '%' {
		return 0, false
	}
	high, low := lowerHex(s[1]|0x20), lowerHex(s[2]|0x20)
	if s[1] < '0' || s[2] < '0' || high > 15 || low > 15 {
		return 0, false
	}
	return high<<4 | low, true
}
