package schema

import (
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const pet = `{"$schema": "http://json-schema.org/draft-04/schema#", "type": "object", "required": ["name", "age"], "additionalProperties": false,
	"properties": {"name": {"type": "string", "minLength": 2, "maxLength": 5, "pattern": "^[A-Za-z\u005cu00e9]*$"},
		"age": {"type": "number", "minimum": 0, "maximum": 30, "exclusiveMaximum": true},
		"kind": {"enum": ["cat", "dog"]}, "mother": {"$ref": "https://apigateway.amazonaws.com/restapis/abcde12345/models/Pet"},
		"tags": {"type": "array", "uniqueItems": true, "maxItems": 2, "items": {"$ref": "#/definitions/tag"}}},
	"definitions": {"tag": {"type": ["string", "null"]}}}`

func TestCheck(t *testing.T) {
	models := New(map[string]string{
		"Pet":  pet,
		"Pets": `{"type": "array", "items": {"$ref": "https://apigateway.amazonaws.com/restapis/other/models/Pet"}}`,
	})
	one, err := models.Model("Pet")
	if err != nil {
		t.Fatal(err)
	}
	many, err := models.Model("Pets")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		model      *Model
		body, want string
	}{
		{one, `{"name": "Tomé", "age": 3, "kind": "cat", "tags": ["a", null], "mother": {"name": "Mia", "age": 9.5}}`, ""},
		{many, `[{"name": "Tom", "age": 3}]`, ""},
		{many, `[]`, ""},
		{one, ``, `[Unknown error parsing request body]`},
		{one, `{}`, `[object has missing required properties (["age","name"])]`},
		{one, `{"age": 1}`, `[object has missing required properties (["name"])]`},
		{one, `{"name": "Tom", "age": "3"}`, `[instance type (string) does not match any allowed primitive type (allowed: ["integer","number"])]`},
		{one, `{"name": "T", "age": 30}`, `[numeric instance is not strictly lower than the required maximum 30, string "T" is too short (length: 1, required minimum: 2)]`},
		{one, `{"name": "Thomas", "age": -1.5}`, `[numeric instance is lower than the required minimum (minimum: 0, found: -1.5), string "Thomas" is too long (length: 6, maximum allowed: 5)]`},
		{one, `{"name": "T-1", "age": 1}`, `[ECMA 262 regex "^[A-Za-z\u00e9]*$" does not match input string "T-1"]`},
		{one, `{"name": "Tom", "age": 1, "kind": "cow"}`, `[instance value ("cow") not found in enum (possible values: ["cat","dog"])]`},
		{one, `{"name": "Tom", "age": 1, "x": 1}`, `[object instance has properties which are not allowed by the schema: ["x"]]`},
		{one, `{"name": "Tom", "age": 1, "mother": {"name": "Mia"}}`, `[object has missing required properties (["age"])]`},
		{many, `[{"name": "Tom", "age": 3, "tags": ["a", "a"]}]`, `[array must not contain duplicate elements]`},
		{many, `{}`, `[instance type (object) does not match any allowed primitive type (allowed: ["array"])]`},
		{one, `name=Tom`, `[Unknown error parsing request body]`},
		{one, `{"name": "Tom", "age": 1} {}`, ""},
		{one, ` {"name": "Tom", "age": 1}and more 1e99999`, ""},
		{one, `{"age": 1} {"name": "Tom", "age": 1}`, `[object has missing required properties (["name"])]`},
		{one, `12abc`, `[Unknown error parsing request body]`},
		{one, `{"age": "3", "mother": {}}`, `[object has missing required properties (["name"])]`},
		{many, `[{"age": "3"}]`, `[object has missing required properties (["name"])]`},
		{one, `{"name": "Tom", "age": 30, "mother": {"name": 1}}`,
			`[numeric instance is not strictly lower than the required maximum 30, object has missing required properties (["age"])]`},
		{many, strings.Repeat("[", maxDepth+1), "[JSON is nested more than 400 levels deep]"},
		{many, "[1e99999]", "[JSON has a number that is too long: 1e99999]"},
		{many, "[" + strings.Repeat("1,", maxValues) + "1]", "[JSON has more than 1048576 values]"},
		{many, "[" + strings.Repeat("1,", maxExplained) + "1]", "[instance does not match the schema]"},
	} {
		got := ""
		if err := c.model.Check([]byte(c.body)); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%.60s\n got %s\nwant %s", c.body, got, c.want)
		}
	}
}

func TestModelsThatDoNotCompile(t *testing.T) {
	for _, c := range []struct {
		name, schema, place, problem string
		reference                    bool
	}{
		{"no JSON", `{`, "", "the schema is not JSON: unexpected EOF", false},
		{"no object", `[]`, "", "the schema is not a JSON object", false},
		{"unknown type", `{"properties": {"a/b": {"type": "text"}}}`, "/properties/a~1b/type", "", false},
		{"nothing is required", `{"required": []}`, "/required", "omit required if no property is required", false},
		{"required as in draft 3", `{"properties": {"a": {"required": true}}}`, "/properties/a/required", "draft 4 lists the names", false},
		{"exclusive as in draft 6", `{"$schema": "http://json-schema.org/draft-07/schema#", "minimum": 1, "exclusiveMinimum": 1}`, "/exclusiveMinimum", "in draft 4 it is true or false", false},
		{"the same value twice", `{"enum": ["A", "A"]}`, "/enum", "", false},
		{"lookahead", `{"pattern": "^(?!x)"}`, "/pattern", "lookaheads", false},
		{"another host", `{"$ref": "https://example.com/schema"}`, "", "$ref to https://example.com/schema: a model can only refer to", true},
		{"file", `{"$ref": "file:///etc/passwd"}`, "", "$ref to file:///etc/passwd: a model can only refer to", true},
		{"relative", `{"$ref": "Other"}`, "", "$ref to Other: a model can only refer to", true},
		{"no such model", `{"$ref": "https://apigateway.amazonaws.com/restapis/a/models/None"}`, "", "the API has no model None", false},
		{"no such part", `{"$ref": "#/definitions/none"}`, "", "$ref to #/definitions/none: there is no such part", true},
		{"too deep", strings.Repeat(`{"not":`, maxDepth+1), "", "nested more than", false},
		{"too large", `{"title": "` + strings.Repeat("x", MaxModel) + `"}`, "", "at most 409600 are allowed", false},
	} {
		_, err := New(map[string]string{"M": c.schema, "Other": `{}`}).Model("M")
		e, ok := err.(*Error)
		if !ok || e.Place != c.place || !strings.Contains(e.Problem, c.problem) || e.Reference != c.reference {
			t.Errorf("%s: error = %+v, want %q at %q, reference = %v", c.name, err, c.problem, c.place, c.reference)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, s := range []string{`{"name":"Tom","age":1e3}`, `[1,"\"",{}]`, `"\`, `-1.5E+2`} {
		f.Add(s)
	}
	m, err := New(map[string]string{"Pet": pet}).Model("Pet")
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, body string) {
		if err := m.Check([]byte(body)); err != nil && !strings.HasPrefix(err.Error(), "[") {
			t.Error(err)
		}
		if m.shape.accepts([]byte(body)) {
			document, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
			if err != nil || m.full.Validate(document) != nil {
				t.Errorf("accepted: %q", body)
			}
		}
	})
}
