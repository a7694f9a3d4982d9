package diff

import (
	"strings"
)

// classes defines the placeholders of the format strings that the function shape accepts. For example, {d}
// stands for a digit, and {d12} for twelve digits.
var classes = map[byte]class{
	'*': anyClass,
	'd': func(r rune) bool { return r >= '0' && r <= '9' },
	'1': func(r rune) bool { return r >= '1' && r <= '9' },
	'2': func(r rune) bool { return r >= '2' && r <= '9' },
	'h': func(r rune) bool { return r >= '0' && r <= '9' || r >= 'a' && r <= 'f' || r == '.' || r == ':' },
	'5': func(r rune) bool { return r >= '0' && r <= '5' },
	'k': func(r rune) bool { return r >= '0' && r <= '9' || r >= 'a' && r <= 'z' },
	'U': func(r rune) bool { return r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' },
	'r': func(r rune) bool { return r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r == '-' },
	's': func(r rune) bool { return alphanumeric(r) || r == '-' || r == '_' },
	'w': func(r rune) bool { return alphanumeric(r) || strings.ContainsRune("_+=,.@-", r) },
	'W': func(r rune) bool { return alphanumeric(r) || strings.ContainsRune("_+=,.@-/", r) },
	// Class p contains the characters that are valid in an undecoded URL path (RFC 3986 §3.3).
	'p': func(r rune) bool { return alphanumeric(r) || strings.ContainsRune("-._~!$&'()*+,;=:@%/", r) },
	'n': func(r rune) bool { return r != ':' && r != separator },
	'N': func(r rune) bool { return r != '/' && r != separator },
	't': func(r rune) bool { return r != separator },
	// Classes o, O and u are for the names of callers. They are the classes n, N and t without the wildcard
	// characters * and ?.
	'o': func(r rune) bool { return r != ':' && r != separator && r != '*' && r != '?' },
	'O': func(r rune) bool { return r != '/' && r != separator && r != '*' && r != '?' },
	'u': func(r rune) bool { return r != separator && r != '*' && r != '?' },
	'l': func(r rune) bool { return strings.ToLower(string(r)) == string(r) },
	// Class a contains the characters of an action's service and name (service:name), in lower case.
	'a': func(r rune) bool {
		return r != ':' && r != separator && r != '*' && r != '?' && strings.ToLower(string(r)) == string(r)
	},
	// Class q contains the characters that never occur in a number, date or IP address.
	'q': func(r rune) bool { return r != separator && !strings.ContainsRune("0123456789abcdefABCDEF.:+-TZ", r) },
	// Class v contains the visible ASCII characters.
	'v': func(r rune) bool { return r > ' ' && r < 0x7f },
}

func alphanumeric(r rune) bool {
	return r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
}

// shape returns the set of strings that match one of the given formats. A format consists of literal text,
// {c} for one character of class c, {c*} for any number, {c+} for at least one, and {c12} for twelve. A
// vertical bar stands for the separator between the pieces of an encoded caller.
func shape(forms ...string) language {
	list := make([][]item, len(forms))
	for i, f := range forms {
		list[i] = shapeItems(f)
	}
	return newGlobs(list)
}

func shapeItems(form string) []item {
	var out []item
	for form != "" {
		text, rest, braced := strings.Cut(form, "{")
		out = append(out, exactly(strings.ReplaceAll(text, "|", string(separator)))...)
		if !braced {
			break
		}
		body, after, _ := strings.Cut(rest, "}")
		form = after
		one := item{kind: itemOne, class: classes[body[0]], any: body[0] == '*'}
		star := one
		star.kind = itemStar
		switch count := body[1:]; count {
		case "":
			out = append(out, one)
		case "*":
			out = append(out, star)
		case "+":
			out = append(out, one, star)
		default:
			n := 0
			for i := range len(count) {
				n = 10*n + int(count[i]-'0')
			}
			for range n {
				out = append(out, one)
			}
		}
	}
	return out
}
