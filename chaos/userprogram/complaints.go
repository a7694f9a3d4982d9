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
	// New is a line from after the program's first, healthy requests, other than the greeting of each run.
	New string
	// Unusual is a line that differs from the early lines in more than its numbers.
	Unusual string
	// Repeats counts the lines like Unusual.
	Repeats int
	// InPause is a line that came while the program printed no result for an unusually long time.
	InPause string
}

// maxUsualLines limits the lines that a complaintFinder remembers.
const maxUsualLines = 10_000

// complaintFinder tells a program's complaints from its usual standard error, such as the greeting of a JVM. It is safe for
// concurrent use.
type complaintFinder struct {
	// greetsOnce is true for a persistent program, whose repetition of an early line is therefore no greeting.
	greetsOnce bool

	mu sync.Mutex
	// usual holds each early line, and its shape.
	usual map[string]bool
	// unusual counts the later lines by their shapes.
	unusual    map[string]int
	isWatching bool
	found      Complaints
}

// shapeOf returns the words of a line that are neither numbers nor IDs. Punctuation separates words too, as in compact JSON.
func shapeOf(line string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' }
	isNoWord := func(field string) bool {
		return strings.ContainsFunc(field, unicode.IsDigit) || !strings.ContainsFunc(field, unicode.IsLetter)
	}
	return strings.Join(slices.DeleteFunc(strings.FieldsFunc(line, isSeparator), isNoWord), " ")
}

func (f *complaintFinder) add(line string) {
	line = strings.TrimSpace(line)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case line == "" || f.usual[line] && !f.greetsOnce:
	case f.isWatching && f.usual[shapeOf(line)]:
		f.found.New = line
	case f.isWatching:
		f.found.New = line
		f.found.Unusual = line
		if len(f.unusual) < maxUsualLines {
			f.unusual[shapeOf(line)]++
			f.found.Repeats = f.unusual[shapeOf(line)]
		}
	case len(f.usual) < maxUsualLines:
		f.usual[line] = true
		f.usual[shapeOf(line)] = true
	}
}

// watch ends the time of the early lines.
func (f *complaintFinder) watch() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isWatching = true
	f.unusual = map[string]int{}
}

func (f *complaintFinder) result() Complaints {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.found
}
