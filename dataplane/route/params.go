package route

import "strings"

// inline is the number of path parameters that Params can hold without allocating.
const inline = 16

// Params are the path parameters of one matched request, in the order of the
// path. The zero value is ready for use; Match resets it.
type Params struct {
	n int
	// names is shared with the router and never modified.
	names []string
	raw   [inline]string
	// more holds the values that don't fit in the inline array.
	more []string
}

// Len returns the number of parameters.
func (p *Params) Len() int { return p.n }

// At returns the name of parameter i and its raw value, as it is in the path.
func (p *Params) At(i int) (name, raw string) { return p.names[i], p.at(i) }

// Raw returns the raw value of a parameter, as it is in the path.
func (p *Params) Raw(name string) (string, bool) {
	for i := range p.n {
		if p.names[i] == name {
			return p.at(i), true
		}
	}
	return "", false
}

func (p *Params) at(i int) string {
	if i >= inline {
		return p.more[i-inline]
	}
	return p.raw[i]
}

func (p *Params) push(raw string) {
	if p.n >= inline {
		p.more = append(p.more[:p.n-inline], raw)
	} else {
		p.raw[p.n] = raw
	}
	p.n++
}

// Unescape decodes %XX once. Invalid escapes stay as they are, and so does a
// plus sign, which means a space in queries only.
func Unescape(raw string) string {
	if strings.IndexByte(raw, '%') < 0 {
		return raw
	}
	out := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] == '%' && i+2 < len(raw) {
			high, low := unhex(raw[i+1]), unhex(raw[i+2])
			if high >= 0 && low >= 0 {
				out = append(out, byte(high<<4|low))
				i += 2
				continue
			}
		}
		out = append(out, raw[i])
	}
	return string(out)
}

func unhex(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c >= 'a' && c <= 'f':
		return int(c-'a') + 10
	case c >= 'A' && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}
