package userprogram

import (
	"slices"
	"strings"
	"sync"
	"unicode"
)

// Complaints holds the last lines of standard error that may describe failed requests for which a program has reported no
// failure. A field is empty if there is no such line.
type Complaints struct {
	// New is a line that the program had not written before the first fault.
	New string
	// Unusual is a line that differs from those before the first fault in more than its numbers.
	Unusual string
	// InPause is a line that came while the program printed no result for an unusually long time.
	InPause string
}

// maxUsualLines limits the lines that a complaintFinder remembers.
const maxUsualLines = 10_000

// complaintFinder tells a program's complaints from its usual standard error, such as the greeting of a JVM. It is safe for
// concurrent use.
type complaintFinder struct {
	mu sync.Mutex
	// usual holds each line from before the first fault, with and without its numbers.
	usual      map[string]bool
	isWatching bool
	found      Complaints
}

func withoutNumbers(line string) string {
	hasDigit := func(word string) bool { return strings.ContainsFunc(word, unicode.IsDigit) }
	return strings.Join(slices.DeleteFunc(strings.Fields(line), hasDigit), " ")
}

func (f *complaintFinder) add(line string) {
	line = strings.TrimSpace(line)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case line == "" || f.usual[line]:
	case f.isWatching && f.usual[withoutNumbers(line)]:
		f.found.New = line
	case f.isWatching:
		f.found.New = line
		f.found.Unusual = line
	case len(f.usual) < maxUsualLines:
		f.usual[line] = true
		f.usual[withoutNumbers(line)] = true
	}
}

// watch ends the time before the first fault.
func (f *complaintFinder) watch() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isWatching = true
}

func (f *complaintFinder) result() Complaints {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.found
}
