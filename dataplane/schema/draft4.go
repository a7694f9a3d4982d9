package schema

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// laterFormats lists the formats that the library knows but draft 4 does not. In draft 4 they impose no
// constraint.
var laterFormats = []string{
	"date", "time", "duration", "period", "uuid", "semver",
	"json-pointer", "relative-json-pointer",
	"iri", "uri-reference", "iri-reference", "uri-template",
}

// asDraft4 makes the compiler follow draft 4 where the library follows later drafts.
func asDraft4(c *jsonschema.Compiler) {
	c.DefaultDraft(jsonschema.Draft4)
	for _, name := range laterFormats {
		c.RegisterFormat(&jsonschema.Format{Name: name, Validate: func(any) error { return nil }})
	}
	c.RegisterVocabulary(&jsonschema.Vocabulary{URL: "https://integers.invalid/", Compile: compileIntegers})
}

// integers is the "type" list of a schema that allows integers but no other numbers. It adds a check that
// rejects numbers such as 1.0: draft 4 defines an integer as a number without a fraction or an exponent
// (JSON Schema Core, 3.5), whereas the library follows draft 6 and later, where 1.0 is an integer too.
type integers []string

func compileIntegers(_ *jsonschema.CompilerContext, schema map[string]any) (jsonschema.SchemaExt, error) {
	var types integers
	switch t := schema["type"].(type) {
	case string:
		types = integers{t}
	case []any:
		for _, name := range t {
			text, _ := name.(string)
			types = append(types, text)
		}
	}
	if !slices.Contains(types, "integer") || slices.Contains(types, "number") {
		return nil, nil
	}
	return types, nil
}

// Validate implements jsonschema.SchemaExt.
func (types integers) Validate(c *jsonschema.ValidatorContext, v any) {
	if typeOf(v) == "number" {
		c.AddError(&kind.Type{Got: "number", Want: types})
	}
}

// typeOf returns "integer" or "number" if v is a number, and "" for any other value.
func typeOf(v any) string {
	n, ok := v.(json.Number)
	switch {
	case !ok:
		return ""
	case strings.ContainsAny(n.String(), ".eE"):
		return "number"
	}
	return "integer"
}

// drop removes the keywords that would stop the library from reading a schema as draft 4: references to
// other drafts, the format "regex", and "id". Schema generators put an id, often a duplicate, on each
// subschema, which changes the meaning of references such as #/definitions/NAME. The ids are kept if a
// reference uses one.
func drop(schema map[string]any) { dropIn(schema, refersByID(schema)) }

func dropIn(part any, keepIDs bool) {
	switch part := part.(type) {
	case map[string]any:
		for name, v := range part {
			switch text, _ := v.(string); {
			case text != "" && (name == "$schema" || name == "id" && !keepIDs || name == "format" && text == "regex"):
				delete(part, name)
			case name == "properties" || name == "patternProperties" || name == "definitions" || name == "dependencies":
				// The keys of this object are user-defined names, not keywords.
				named, _ := v.(map[string]any)
				for _, schema := range named {
					dropIn(schema, keepIDs)
				}
			case name != "enum":
				dropIn(v, keepIDs)
			}
		}
	case []any:
		for _, v := range part {
			dropIn(v, keepIDs)
		}
	}
}

func refersByID(part any) bool {
	switch part := part.(type) {
	case map[string]any:
		for name, v := range part {
			ref, text := v.(string)
			if text && name == "$ref" && ref != "#" && !strings.HasPrefix(ref, "#/") && !strings.HasPrefix(ref, host) || refersByID(v) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(part, refersByID)
	}
	return false
}
