package schema

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Ordinary bodies are accepted while they are scanned.
func TestAccepts(t *testing.T) {
	m, err := New(map[string]string{"Pet": pet}).Model("Pet")
	if err != nil {
		t.Fatal(err)
	}
	for body, want := range map[string]bool{
		`{"name": "Tomé", "age": 3, "kind": "cat"}`:                    true,
		` { "age":0.5,"name":"Tom","mother":{"name":"Mia","age":9} } `: true,
		`{"name": "Tom", "age": 3, "tags": []}`:                        true,
		`{"name": "Tom", "age": 3} {}`:                                 false,
		`{"name": "Tom", "age": 03}`:                                   false,
		`{"name": "Tom", "age": 3,}`:                                   false,
		`{"name": "Tom"}`:                                              false,
		`{"name": "Tom", "age": 30}`:                                   false,
		`{"name": "Tom", "age": 29.999999999999999}`:                   true,
	} {
		if got := m.shape.accepts([]byte(body)); got != want {
			t.Errorf("%s: %v, want %v", body, got, want)
		}
	}
	plain, err := New(map[string]string{"M": `{"properties": {"n": {"type": "number", "minimum": 1}, "s": {"enum": ["a"]}}}`}).Model("M")
	if err != nil {
		t.Fatal(err)
	}
	body := []byte(`{"n": 1.25, "s": "a", "others": [1, {"a": null}]}`)
	if !plain.shape.accepts(body) || testing.AllocsPerRun(10, func() { plain.shape.accepts(body) }) > 0 {
		t.Error("allocates, or is not accepted")
	}
}

// For random schemas and bodies, the library also considers every accepted body valid.
func TestAcceptsOnlyWhatFits(t *testing.T) {
	rounds := 20_000
	if testing.Short() {
		rounds = 3000
	}
	accepted, fits := 0, 0
	for seed := range rounds {
		g := generator{rand.New(rand.NewPCG(uint64(seed), 1))}
		schema := g.schema(3)
		m, err := New(map[string]string{"M": schema}).Model("M")
		if err != nil {
			t.Fatalf("seed %d: %s: %v", seed, schema, err)
		}
		for range 20 {
			body := g.value(3)
			document, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
			fit := err == nil && m.full.Validate(document) == nil
			if fit && utf8.ValidString(body) {
				fits++
			}
			if m.shape.accepts([]byte(body)) {
				accepted++
				if !fit {
					t.Fatalf("seed %d: %s accepts %s", seed, schema, body)
				}
			}
		}
	}
	if accepted < fits*9/10 {
		t.Errorf("%d bodies fit, but only %d were accepted", fits, accepted)
	}
}

// usualModels holds what OpenAPI generators and JSON encoders produce.
var usualModels = map[string]string{
	`{"type": "string", "maxLength": 3}`:                    `"\n\u00e9\ud83d\ude00"`,
	`{"format": "date-time"}`:                               `"2027-01-01T10:00:00.5\u002B01:00"`,
	`{"allOf": [{"required": ["a"]}, {"required": ["é"]}]}`: `{"a": 1, "\u00e9": 2}`,
	`{"oneOf": [{"properties": {"k": {"enum": ["a"]}}}, {"properties": {"k": {"enum": ["b"]}}}]}`: `{"k": "b"}`,
	`{"anyOf": [{"type": "string"}, {"type": "null"}]}`:                                           `null`,
	`{"items": {"minimum": 0.01}}`:                                                                `[0.01, 0.30000000000000004, 1.0E10]`,
	`{"items": {"multipleOf": 0.01}}`:                                                             `[19.99, -3]`,
	`{"type": "integer", "maximum": 9223372036854775807}`:                                         `1234567890123456789`,
	`{"items": {"enum": [1, null, true]}}`:                                                        `[1, null, true]`,
	`{"uniqueItems": true}`:                                                                       `["a", {"a": [1]}, {"a": [2]}]`,
	`{"minProperties": 1, "patternProperties": {"^x-": {"type": "string"}}}`:                      `{"x-a": ""}`,
}

func TestUsualModelsNeedNoLibrary(t *testing.T) {
	for schema, body := range usualModels {
		m, err := New(map[string]string{"M": schema}).Model("M")
		if err != nil {
			t.Fatal(err)
		}
		all := shapes{}
		fast := all.of(m.full)
		// From here on, the library refuses everything.
		for part := range all {
			part.Bool = new(false)
		}
		if !fast.accepts([]byte(body)) {
			t.Errorf("%s does not accept %s", schema, body)
		}
	}
}

func FuzzAccepts(f *testing.F) {
	for schema, body := range usualModels {
		f.Add(schema, body)
		f.Add(`{"not": `+schema+`}`, body)
	}
	f.Add(`{"uniqueItems": true}`, `[{"a": 0, "b": "a"}, {"b": "\u0061", "a": -0.0}]`)
	f.Add(`{"not": {"properties": {"a": {"type": "null"}}}}`, `{"a": 1, "a": null}`)
	f.Fuzz(func(t *testing.T, schema, body string) {
		m, err := New(map[string]string{"M": schema}).Model("M")
		if err != nil || !m.shape.accepts([]byte(body)) {
			return
		}
		document, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
		if err := errors.Join(err, checkSize([]byte(body)), m.full.Validate(document)); err != nil {
			t.Errorf("%s accepts %s, but the library says: %v", schema, body, err)
		}
	})
}

type generator struct{ *rand.Rand }

func (g generator) pick(from ...string) string { return from[g.IntN(len(from))] }

func (g generator) name() string { return g.pick(`"a"`, `"b"`, `"c"`, `"é"`, `"\u00e9"`) }

func (g generator) schema(depth int) string {
	var all []string
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	for range g.IntN(3) {
		switch g.IntN(23) {
		case 0, 1:
			add(`"type": "%s"`, g.pick("object", "array", "string", "number", "integer", "boolean", "null"))
		case 2:
			add(`"enum": [%s, %s]`, g.pick("1", "null", `"ab"`), g.name())
		case 3:
			add(`"minimum": %s, "exclusiveMinimum": %s`, g.pick("0", "1.5", "-3"), g.pick("true", "false"))
		case 4:
			add(`"maximum": %s, "exclusiveMaximum": %s`, g.pick("0", "1.5", "7"), g.pick("true", "false"))
		case 5:
			add(`"minLength": %d, "maxLength": %d`, g.IntN(2), 1+g.IntN(3))
		case 6:
			add(`"minItems": %d, "maxItems": %d`, g.IntN(2), 1+g.IntN(3))
		case 7:
			add(`"required": [%s]`, g.name())
		case 8:
			add(`"additionalProperties": %s`, g.pick("true", "false", `{"type": "integer"}`))
		case 9:
			add(`"pattern": "%s"`, g.pick("^a", "b$"))
		case 10:
			if depth > 0 {
				add(`"items": %s`, g.schema(depth-1))
			}
		case 11:
			if depth > 0 {
				add(`"properties": {%s: %s}`, g.name(), g.schema(depth-1))
			}
		case 12, 13, 14, 15:
			if depth > 0 {
				add(`"%s": [%s, %s]`, g.pick("allOf", "anyOf", "oneOf", "oneOf", "items"), g.schema(depth-1), g.schema(depth-1))
			}
		case 16, 17:
			if depth > 0 {
				add(`"not": %s`, g.schema(depth-1))
			}
		case 18:
			add(`"patternProperties": {"^[ab]": %s}, "additionalProperties": false`, g.schema(0))
		case 19:
			add(`"multipleOf": %s`, g.pick("0.01", "0.5", "7", "1e-9"))
		case 20:
			add(`"uniqueItems": true`)
		case 21:
			add(`"format": "%s"`, g.pick("date-time", "email", "uuid"))
		case 22:
			add("%s", g.pick(`"minProperties": 2`, `"maxProperties": 1`, `"dependencies": {"a": ["b"]}`, `"$ref": "#"`, `"additionalItems": false`))
		}
	}
	if len(all) == 2 && strings.SplitN(all[0], ":", 2)[0] == strings.SplitN(all[1], ":", 2)[0] {
		all = all[:1]
	}
	return "{" + strings.Join(all, ", ") + "}"
}

func (g generator) value(depth int) string {
	switch g.IntN(9) {
	case 0:
		return g.pick("null", "true", "false")
	case 1, 2, 3:
		return g.pick("0", "1", "-3", "7", "1.5", "1.0", "-0", "2e1", "1.50000000000000001", "12345678901234567890", "01", "1.")
	case 4, 5:
		return g.pick(`"a"`, `"ab"`, `"\u0061"`, `"\ud83d\n"`, `"2027-01-01T00:00:00Z"`, `"1"`, `""`, "\"a\tb\"", "\"\xff\"", `"éa`)
	}
	if depth == 0 {
		return g.name()
	}
	var all []string
	if g.IntN(2) == 0 {
		for range g.IntN(4) {
			all = append(all, g.value(depth-1))
		}
		return "[" + strings.Join(all, ",") + "]"
	}
	for range g.IntN(4) {
		all = append(all, g.name()+": "+g.value(depth-1))
	}
	return "{" + strings.Join(all, ", ") + g.pick("}", "}", "}", "}", ",}")
}
