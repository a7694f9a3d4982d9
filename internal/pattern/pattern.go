// Package pattern compiles regular expressions on first use. Compiling the expressions of all packages at
// startup would take longer than most commands run.
package pattern

import (
	"regexp"
	"sync"
)

// Lazy returns a function that returns the compiled regular expression. That function panics if text is
// invalid; a test in package arch compiles every such expression.
func Lazy(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}
