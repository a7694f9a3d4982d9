package rdata

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Domain is like Name, but also accepts the root, which stands for all names.
func Domain(text string) (string, error) {
	if text == "." {
		return text, nil
	}
	return Name(text)
}

// Name returns the canonical form of a domain name: lower case, with a trailing dot, which text may omit.
// As in Route 53, a label may contain any printable character. A backslash is followed by three octal
// digits, or by a non-digit that stands for itself.
//
// The canonical form escapes exactly the characters that the dns library escapes, so names can be compared
// as strings, and Name returns a canonical name unchanged. The root and wildcards are rejected.
func Name(text string) (string, error) {
	if text == "" || text == "." {
		return "", errors.New("domain name is empty")
	}
	var b strings.Builder
	// size is the name's length on the wire, and label is the length of the current label.
	size, label := 1, 0
	last := byte(0)
	end := func() error {
		switch {
		case label == 0:
			return errors.New("domain name contains an empty label")
		case label > 63:
			return fmt.Errorf("label of %d bytes is longer than 63", label)
		case label == 1 && last == '*':
			return errors.New("domain name contains an illegal character: '*' alone is a wildcard, which is allowed only as the first label of a record")
		}
		size, label = size+1+label, 0
		b.WriteByte('.')
		return nil
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch c {
		case '.':
			if err := end(); err != nil {
				return "", err
			}
			continue
		case '\\':
			var ok bool
			if c, i, ok = decodeEscape(text, i); !ok {
				return "", errors.New(`a \ in a domain name stands before three octal digits up to 377, or before a character that is not a digit`)
			}
		case ' ':
			return "", errors.New(`domain name contains an illegal character: ' ' should be written as \040`)
		}
		if c < ' ' || c > '~' {
			return "", fmt.Errorf("domain name contains an illegal character: byte %#x", c)
		}
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if needsEscape(c) {
			b.WriteByte('\\')
		}
		b.WriteByte(c)
		last = c
		label++
	}
	if label > 0 || !strings.HasSuffix(b.String(), ".") {
		if err := end(); err != nil {
			return "", err
		}
	}
	if size > 255 {
		return "", errors.New("domain name is longer than 255 bytes")
	}
	return b.String(), nil
}

// needsEscape reports whether the dns library prints a character with a backslash.
func needsEscape(c byte) bool { return strings.IndexByte(`. '@;()"\`, c) >= 0 }

// Owner is like Name, for the name of a record. Its first label may be the wildcard, written as * or \052.
func Owner(text string) (string, error) {
	rest, wild := strings.CutPrefix(text, "*.")
	if !wild {
		rest, wild = strings.CutPrefix(text, `\052.`)
	}
	name, err := Name(rest)
	switch {
	case err != nil:
		return "", err
	case !wild:
		return name, nil
	case wireSize(name) > 253:
		return "", errors.New("domain name is longer than 255 bytes")
	}
	return "*." + name, nil
}

// wireSize returns the size of a canonical name in a message.
func wireSize(name string) int {
	size := 1
	for i := 0; i < len(name); i++ {
		if name[i] == '\\' {
			i++
		}
		size++
	}
	return size
}

// Shown returns a canonical name as Route 53 shows it: with octal escapes for all
// characters but letters, digits, hyphens and underscores.
func Shown(name string) string {
	var b strings.Builder
	for i := 0; i < len(name); i++ {
		c, literal := name[i], false
		if c == '\\' && i+1 < len(name) {
			i++
			c, literal = name[i], true
		}
		if c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.' && !literal {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return b.String()
}

// Labels returns the labels of a canonical name, with their escapes.
func Labels(name string) []string {
	var all []string
	for at, i := 0, 0; i < len(name); i++ {
		switch name[i] {
		case '\\':
			i++
		case '.':
			all = append(all, name[at:i])
			at = i + 1
		}
	}
	return all
}

// Within reports whether a canonical name is a zone's apex or below it.
func Within(name, apex string) bool {
	below, ok := strings.CutSuffix(name, apex)
	return ok && (below == "" || strings.HasSuffix(below, ".") && !EscapedAt(below, len(below)-1))
}

// EscapedAt reports whether the byte at index i of a canonical name is escaped by a backslash. An escaped
// dot does not end its label.
func EscapedAt[T string | []byte](name T, i int) bool {
	odd := false
	for i--; i >= 0 && name[i] == '\\'; i-- {
		odd = !odd
	}
	return odd
}

// IPv4 parses an address of type A. Like other values, it may have spaces around it.
func IPv4(text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(strings.Trim(text, " \t"))
	return a, err == nil && a.Is4()
}
