package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// describe lists what is wrong with a body, in the words of the Java library that API Gateway
// uses, since clients show them to their users.
func describe(err error, document any) error {
	var mistake *jsonschema.ValidationError
	if !errors.As(err, &mistake) {
		return errors.New("[instance does not match the schema]")
	}
	var found []string
	collect(mistake, document, &found)
	// Sort the errors, because the library visits properties in random order.
	slices.Sort(found)
	return errors.New("[" + strings.Join(slices.Compact(found), ", ") + "]")
}

func collect(e *jsonschema.ValidationError, document any, found *[]string) {
	switch e.ErrorKind.(type) {
	case *kind.Schema, *kind.Group, *kind.Reference, *kind.AllOf:
		for _, cause := range reportedCauses(e) {
			collect(cause, document, found)
		}
		return
	}
	*found = append(*found, wording(e, document))
}

// reportedCauses returns the causes of an error that AWS reports. Its validator does not look at the members of an
// object that lacks a required member. It still reports other errors of the object itself, such as unknown members.
func reportedCauses(e *jsonschema.ValidationError) []*jsonschema.ValidationError {
	var own []*jsonschema.ValidationError
	lacksMember := false
	for _, cause := range e.Causes {
		if len(cause.InstanceLocation) == len(e.InstanceLocation) {
			own = append(own, cause)
			_, isRequired := cause.ErrorKind.(*kind.Required)
			lacksMember = lacksMember || isRequired
		}
	}
	if lacksMember {
		return own
	}
	return e.Causes
}

func wording(e *jsonschema.ValidationError, document any) string {
	switch k := e.ErrorKind.(type) {
	case *kind.Type:
		got := cmp.Or(typeOf(at(document, e.InstanceLocation)), k.Got)
		return fmt.Sprintf("instance type (%s) does not match any allowed primitive type (allowed: %s)", got, list(typesOf(k.Want)))
	case *kind.Enum:
		return fmt.Sprintf("instance value (%s) not found in enum (possible values: %s)", value(k.Got), value(k.Want))
	case *kind.Required:
		// AWS's validator lists missing properties in sorted order, whatever their order in the schema.
		return fmt.Sprintf("object has missing required properties (%s)", list(slices.Sorted(slices.Values(k.Missing))))
	case *kind.AdditionalProperties:
		return "object instance has properties which are not allowed by the schema: " + list(k.Properties)
	case *kind.MinLength:
		value := quoted(at(document, e.InstanceLocation))
		return fmt.Sprintf("string %s is too short (length: %d, required minimum: %d)", value, k.Got, k.Want)
	case *kind.MaxLength:
		value := quoted(at(document, e.InstanceLocation))
		return fmt.Sprintf("string %s is too long (length: %d, maximum allowed: %d)", value, k.Got, k.Want)
	case *kind.Pattern:
		return fmt.Sprintf("ECMA 262 regex %s does not match input string %s", quoted(k.Want), quoted(k.Got))
	case *kind.Minimum:
		return fmt.Sprintf("numeric instance is lower than the required minimum (minimum: %s, found: %s)", number(k.Want), number(k.Got))
	case *kind.Maximum:
		return fmt.Sprintf("numeric instance is greater than the required maximum (maximum: %s, found: %s)", number(k.Want), number(k.Got))
	case *kind.ExclusiveMinimum:
		return "numeric instance is not strictly greater than the required minimum " + number(k.Want)
	case *kind.ExclusiveMaximum:
		return "numeric instance is not strictly lower than the required maximum " + number(k.Want)
	case *kind.MultipleOf:
		return fmt.Sprintf("remainder of division is not zero (%s / %s)", number(k.Got), number(k.Want))
	case *kind.MinItems:
		return fmt.Sprintf("array is too short: must have at least %d elements but instance has %d elements", k.Want, k.Got)
	case *kind.MaxItems:
		return fmt.Sprintf("array is too long: must have at most %d elements but instance has %d elements", k.Want, k.Got)
	case *kind.UniqueItems:
		return "array must not contain duplicate elements"
	case *kind.MinProperties:
		return fmt.Sprintf("object has too few properties (found %d but schema requires at least %d)", k.Got, k.Want)
	case *kind.MaxProperties:
		return fmt.Sprintf("object has too many properties (found %d but schema requires at most %d)", k.Got, k.Want)
	case *kind.AnyOf:
		return fmt.Sprintf("instance failed to match at least one required schema among %d", len(e.Causes))
	case *kind.OneOf:
		return fmt.Sprintf("instance failed to match exactly one schema (matched %d)", len(k.Subschemas))
	case *kind.Not:
		return "instance matched a schema which it should not have"
	case *kind.Format:
		return fmt.Sprintf("string %s is invalid against requested format %s", value(k.Got), value(k.Want))
	}
	return e.ErrorKind.LocalizedString(english)
}

// typesOf returns the list of types as AWS's Java validator reports it, for which an integer is also a
// number.
func typesOf(types []string) []string {
	types = slices.Clone(types)
	if slices.Contains(types, "number") {
		types = append(types, "integer")
	}
	slices.Sort(types)
	return slices.Compact(types)
}

// at returns the value at a path in a JSON document.
func at(document any, location []string) any {
	for _, name := range location {
		switch v := document.(type) {
		case map[string]any:
			document = v[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i >= len(v) {
				return nil
			}
			document = v[i]
		}
	}
	return document
}

// list writes names as JSON.
func list(names []string) string {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if enc.Encode(names) != nil {
		// Encoding strings cannot fail.
		return "[]"
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// maxShown is how many characters of a value an error message shows before truncating it.
const maxShown = 100

func value(v any) string {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if enc.Encode(v) != nil {
		return "?"
	}
	return shortened(strings.TrimSuffix(b.String(), "\n"))
}

// quoted returns the value in quotes, without escaping it.
func quoted(text any) string { return `"` + shortened(fmt.Sprint(text)) + `"` }

func shortened(text string) string {
	if utf8.RuneCountInString(text) > maxShown {
		return string([]rune(text)[:maxShown]) + "..."
	}
	return text
}

func number(r *big.Rat) string {
	if r.IsInt() {
		return r.Num().String()
	}
	return strings.TrimRight(r.FloatString(20), "0")
}
