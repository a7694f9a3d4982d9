package schema

import (
	"errors"
	"fmt"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// Error says what is wrong with a model.
type Error struct {
	// Place is a JSON pointer into the schema. It is empty if the error concerns the whole schema.
	Place   string
	Problem string
	// Reference means that the model refers to something that is not a model of its API.
	Reference bool
}

func (e *Error) Error() string {
	if e.Place == "" {
		return e.Problem
	}
	return "at " + e.Place + ": " + e.Problem
}

var english = message.NewPrinter(language.English)

// explain turns an error of the library into an Error.
func explain(err error) *Error {
	var load *jsonschema.LoadURLError
	var invalid *jsonschema.SchemaValidationError
	var mistake *jsonschema.ValidationError
	var nowhere *jsonschema.JSONPointerNotFoundError
	switch {
	case errors.As(err, &nowhere):
		_, part, _ := strings.Cut(nowhere.URL, "#")
		return &Error{Problem: fmt.Sprintf("$ref to #%s: there is no such part; %s", part, errReference), Reference: true}
	case errors.As(err, &load):
		return &Error{Problem: load.Err.Error(), Reference: errors.Is(load.Err, errReference)}
	case errors.As(err, &invalid) && errors.As(invalid.Err, &mistake):
		for len(mistake.Causes) > 0 {
			mistake = mistake.Causes[0]
		}
		e := &Error{Place: pointer(mistake.InstanceLocation), Problem: mistake.ErrorKind.LocalizedString(english) + fixOf(mistake)}
		if !strings.HasPrefix(invalid.URL, compiled) {
			e.Problem = fmt.Sprintf("%s (in %s)", e.Problem, invalid.URL)
		}
		return e
	}
	return &Error{Problem: err.Error()}
}

func pointer(location []string) string {
	var b strings.Builder
	for _, name := range location {
		b.WriteByte('/')
		b.WriteString(strings.NewReplacer("~", "~0", "/", "~1").Replace(name))
	}
	return b.String()
}

// fixOf suggests a fix for common errors.
func fixOf(mistake *jsonschema.ValidationError) string {
	last := ""
	if n := len(mistake.InstanceLocation); n > 0 {
		last = mistake.InstanceLocation[n-1]
	}
	switch k := mistake.ErrorKind.(type) {
	case *kind.MinItems:
		if last == "required" {
			return ": omit required if no property is required"
		}
	case *kind.Type:
		switch last {
		case "required":
			return ": draft 4 lists the names of the required properties beside properties"
		case "exclusiveMinimum", "exclusiveMaximum":
			return ": in draft 4 it is true or false, beside minimum or maximum"
		}
	case *kind.Format:
		if k.Want == "regex" {
			return ": lookaheads, lookbehinds and backreferences are not available"
		}
	}
	return ""
}
