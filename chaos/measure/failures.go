package measure

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/posternhq/postern/internal/pattern"
)

// Failure is one way in which the requests of the user's program have failed.
type Failure struct {
	Count int `json:"count"`
	// Example is the first error of this kind. It quotes the program's output.
	Example string `json:"example"`

	kind string
}

// Failures counts failures by their kind, in the order of their first occurrence. The zero value is ready for use.
type Failures []Failure

const (
	// maxKinds limits the kinds that are counted apart, and maxShownKinds those that Lines describes.
	maxKinds      = 100
	maxShownKinds = 5
	otherKinds    = "other errors"
)

var (
	// number matches a word with a digit, such as a time, a port or an ID, together with a unit of time after it.
	number     = pattern.Lazy(`[\w.-]*\d[\w.-]*( m?s\b| milliseconds)?`)
	httpStatus = pattern.Lazy(`^[345]\d\d$`)
)

// kindOf returns a text that is equal for errors that differ only in their numbers. An HTTP status is part of the kind.
func kindOf(message string) string {
	return number().ReplaceAllStringFunc(message, func(word string) string {
		if httpStatus().MatchString(word) {
			return word
		}
		return "0"
	})
}

// Add counts failures of one kind.
func (all *Failures) Add(f Failure) {
	f.kind = kindOf(f.Example)
	isKnown := func(other Failure) bool { return other.kind == f.kind }
	if len(*all) >= maxKinds && !slices.ContainsFunc(*all, isKnown) {
		f.kind = otherKinds
		f.Example = otherKinds
	}
	if i := slices.IndexFunc(*all, isKnown); i >= 0 {
		(*all)[i].Count += f.Count
	} else {
		*all = append(*all, f)
	}
}

// Lines describes the most frequent kinds, and counts the rest. The lines contain the user's text, which the caller must escape.
func (all Failures) Lines() (lines []string) {
	sorted := slices.SortedStableFunc(slices.Values(all), func(a, b Failure) int { return cmp.Compare(b.Count, a.Count) })
	rest := 0
	for i, f := range sorted {
		if i < maxShownKinds && f.kind != otherKinds {
			lines = append(lines, fmt.Sprintf("%d × %s", f.Count, f.Example))
		} else {
			rest += f.Count
		}
	}
	if rest > 0 {
		lines = append(lines, fmt.Sprintf("%d × %s", rest, otherKinds))
	}
	return lines
}
