package apifile

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/internal/file/textfile"
)

// Values holds the texts that --var gives to placeholders. It is safe for concurrent use.
type Values struct {
	// texts maps each placeholder, such as ${vpce}, to its value.
	texts map[string]string
	// used holds the placeholders that Fill has found.
	used sync.Map
}

// lineBreaks replaces the line breaks in a value with spaces, so that the line numbers in errors still match the user's file.
var lineBreaks = strings.NewReplacer("\r\n", " ", "\n", " ", "\r", " ")

// ParseValues parses entries of the form NAME=VALUE.
func ParseValues(entries []string) (*Values, error) {
	v := &Values{texts: map[string]string{}}
	for _, entry := range entries {
		name, value, ok := strings.Cut(entry, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--var %q: must be NAME=VALUE", entry)
		}
		if IncludesFile("${" + name + "}") {
			return nil, fmt.Errorf("--var %s: a value cannot stand in for an included file; pass the output of `serverless print`", name)
		}
		v.texts["${"+name+"}"] = lineBreaks.Replace(value)
	}
	return v, nil
}

// Fill replaces the placeholders in a text, unless the result exceeds a size. It does not look for placeholders in the values.
func (v *Values) Fill(text []byte, maxBytes int) ([]byte, error) {
	var pairs []string
	size := len(text)
	for placeholder, value := range v.texts {
		if count := bytes.Count(text, []byte(placeholder)); count > 0 {
			v.used.Store(placeholder, true)
			pairs = append(pairs, placeholder, value)
			size += count * len(value)
		}
	}
	switch {
	case len(pairs) == 0:
		return text, nil
	case size > maxBytes:
		return nil, fmt.Errorf("with the values of --var: %w", &textfile.SizeError{Limit: maxBytes})
	}
	return []byte(strings.NewReplacer(pairs...).Replace(string(text))), nil
}

// LookUp returns the value of a placeholder, by its name. v may be nil.
func (v *Values) LookUp(name string) (value string, exists bool) {
	if v == nil {
		return "", false
	}
	if value, exists = v.texts["${"+name+"}"]; exists {
		v.used.Store("${"+name+"}", true)
	}
	return value, exists
}

// IsEmpty reports whether there are no values.
func (v *Values) IsEmpty() bool { return len(v.texts) == 0 }

// Used returns the placeholders that Fill has found.
func (v *Values) Used() []string { return v.list(true) }

// Unused returns the placeholders that Fill has found in no text.
func (v *Values) Unused() []string { return v.list(false) }

func (v *Values) list(used bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.texts)), func(placeholder string) bool {
		_, isUsed := v.used.Load(placeholder)
		return isUsed != used
	})
}
