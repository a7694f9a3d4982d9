package schema

import (
	"bytes"
	"fmt"
)

// These limits on a JSON document bound the time and memory that validating one request can take.
const (
	maxDepth  = 400
	maxValues = 1 << 20
	// maxNumber limits the length of a number, in characters.
	maxNumber = 1000
	// maxPower limits the number of digits in a number's exponent.
	maxPower = 4
)

// checkSize returns an error if the document exceeds the limits above. It does not parse the document,
// which need not be valid JSON.
func checkSize(document []byte) error {
	depth, values := 0, 0
	for i := 0; i < len(document); i++ {
		switch c := document[i]; {
		case c == '"':
			for i++; i < len(document) && document[i] != '"'; i++ {
				if document[i] == '\\' {
					i++
				}
			}
		case c == '{' || c == '[':
			if depth++; depth > maxDepth {
				return fmt.Errorf("JSON is nested more than %d levels deep", maxDepth)
			}
			values++
		case c == '}' || c == ']':
			depth--
		case c == ',':
			values++
		case '0' <= c && c <= '9':
			number := document[i:]
			if n := bytes.IndexFunc(number, func(r rune) bool {
				return (r < '0' || r > '9') && r != '.' && r != 'e' && r != 'E' && r != '+' && r != '-'
			}); n >= 0 {
				number = number[:n]
			}
			if power := bytes.IndexAny(number, "eE"); len(number) > maxNumber ||
				power >= 0 && len(bytes.TrimLeft(number[power+1:], "+-0")) > maxPower {
				return fmt.Errorf("JSON has a number that is too long: %.20s", number)
			}
			i += len(number) - 1
		}
		if values > maxValues {
			return fmt.Errorf("JSON has more than %d values", maxValues)
		}
	}
	return nil
}
