package schema

import (
	"maps"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// plain lists the draft 4 keywords whose values contain no schemas.
var plain = strings.Fields(`$schema $ref id title description default format type enum required pattern multipleOf
	minimum exclusiveMinimum maximum exclusiveMaximum minLength maxLength minItems maxItems uniqueItems minProperties maxProperties`)

// Unknown returns the keywords of a schema that draft 4 does not have, sorted. They have no
// effect.
func Unknown(text string) []string {
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil
	}
	found := map[string]bool{}
	findUnknown(document, found)
	return slices.Sorted(maps.Keys(found))
}

func findUnknown(schema any, found map[string]bool) {
	keywords, ok := schema.(map[string]any)
	if !ok {
		// This value is not a schema. It may be a boolean in additionalProperties, or a list of names in
		// dependencies.
		return
	}
	for name, v := range keywords {
		switch name {
		case "not", "items", "additionalItems", "additionalProperties", "allOf", "anyOf", "oneOf":
			if list, ok := v.([]any); ok {
				for _, schema := range list {
					findUnknown(schema, found)
				}
				continue
			}
			findUnknown(v, found)
		case "properties", "patternProperties", "definitions", "dependencies":
			named, _ := v.(map[string]any)
			for _, schema := range named {
				findUnknown(schema, found)
			}
		default:
			if !slices.Contains(plain, name) {
				found[name] = true
			}
		}
	}
}
