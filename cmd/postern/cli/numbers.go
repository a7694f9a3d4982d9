package cli

import (
	"strconv"
)

// Thousands formats a large number in groups of three digits.
func Thousands(v float64) string {
	s := strconv.FormatInt(int64(v), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
