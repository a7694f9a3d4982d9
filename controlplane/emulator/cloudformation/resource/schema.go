package resource

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
)

// types.json has the resource types of rows.go and their structures, as schema_test.go takes them from the
// npm package @aws-cdk/aws-service-spec. Copyright Amazon.com, Inc. or its affiliates, Apache License 2.0.
//
//go:generate sh -c "cd \"$(mktemp -d)\" && npm pack @aws-cdk/aws-service-spec && tar xzf *.tgz && cd - && go test -run TestTypes . -database \"$OLDPWD/package/db.json.gz\""
//go:embed types.json
var typesJSON []byte

// Schema has the properties of a resource type, or of a structure in one.
type Schema struct {
	Properties map[string]property `json:"properties,omitempty"`
	Attributes map[string]struct{} `json:"attributes,omitempty"`
	Identifier []string            `json:"primaryIdentifier,omitempty"` // properties and attributes that name one
	Tags       struct {
		Property string `json:"tagPropertyName,omitempty"`
		Variant  string `json:"variant,omitempty"` // "map", or else a list
	} `json:"tagInformation,omitzero"`
}

type property struct {
	Type     kind   `json:"type"`
	Required bool   `json:"required,omitempty"`
	Replaces string `json:"causesReplacement,omitempty"` // "yes" or "maybe"
}

type kind struct {
	Name      string `json:"type"`
	Element   *kind  `json:"element,omitempty"` // of an array or a map
	Structure struct {
		ID string `json:"$ref,omitempty"`
	} `json:"reference,omitzero"`
}

// schemas are those of types.json, by the names of types and the ids of structures.
var schemas = sync.OnceValue(func() (all map[string]*Schema) {
	if err := json.Unmarshal(typesJSON, &all); err != nil {
		panic(err) // it is a part of this program
	}
	return all
})

// SchemaOf returns the schema of a resource type. One without properties, as that of custom
// resources, takes any.
func SchemaOf(kind string) *Schema {
	if s := schemas()[kind]; s != nil && kind != customResource {
		return s
	}
	return &Schema{}
}

// Typed returns properties with the types that their schema says: templates write true as "true"
// as often as not. Those that it doesn't have are left out, and their paths returned.
func (s *Schema) Typed(v values) (out values, strange []string, err error) {
	var t typing
	out = t.structure(s, v, "")
	return out, t.strange, t.err
}

// typing goes on after a mistake, so that it finds all strange properties.
type typing struct {
	strange []string
	err     error
}

func (t *typing) fail(format string, args ...any) {
	t.err = cmp.Or[error](t.err, apierr.BadRequest("Property validation failure: ["+format+"]", args...))
}

func (t *typing) structure(s *Schema, v values, path string) values {
	if len(s.Properties) == 0 {
		return v
	}
	out := values{}
	for _, name := range tree.Keys(v) {
		if p, ok := s.Properties[name]; ok {
			out[name] = t.value(p.Type, v[name], path+"/"+name)
		} else {
			t.strange = append(t.strange, strings.ReplaceAll(path+"/"+name, "/", ".")[1:])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if _, given := v[name]; s.Properties[name].Required && !given {
			t.fail("The property {%s/%s} is required", path, name)
		}
	}
	return out
}

func (t *typing) value(k kind, v any, path string) any {
	word, scalar := tree.Text(v)
	m, isMap := v.(map[string]any)
	is, notBool := strconv.ParseBool(strings.ToLower(word))
	_, notNumber := strconv.ParseFloat(word, 64)
	switch {
	case v == tree.Unknown{}:
		return v
	case !slices.Contains([]string{
		"string", "date-time", "boolean", "integer", "number", "array", "ref", "map",
	}, k.Name):
		return quoteAccounts(v, false)
	case strings.HasPrefix(path, "/BinaryMediaTypes/") && scalar: // templates may escape their slashes
		return strings.ReplaceAll(word, "~1", "/")
	case (k.Name == "string" || k.Name == "date-time") && scalar:
		return word
	case k.Name == "boolean" && notBool == nil:
		return is
	case (k.Name == "integer" || k.Name == "number") && notNumber == nil:
		return json.Number(strings.TrimSuffix(word, ".0"))
	case k.Name == "array":
		out := slices.Clone(tree.List(v)) // one is taken for a list of one
		for i := range out {
			out[i] = t.value(*k.Element, out[i], fmt.Sprintf("%s/%d", path, i))
		}
		return out
	case k.Name == "ref" && isMap:
		return t.structure(schemas()[k.Structure.ID], m, path)
	case k.Name == "map" && isMap:
		out := values{}
		for _, key := range tree.Keys(m) {
			out[key] = t.value(*k.Element, m[key], path+"/"+key)
		}
		return out
	}
	t.fail("Value of property {%s} does not match type {%s}", path, k.Name)
	return v
}

// quoteAccounts returns a document with the principals of its policies as texts: templates write accounts as numbers.
func quoteAccounts(v any, isPrincipal bool) any {
	switch v := v.(type) {
	case json.Number:
		if isPrincipal {
			return v.String()
		}
	case []any:
		out := slices.Clone(v)
		for i := range v {
			out[i] = quoteAccounts(v[i], isPrincipal)
		}
		return out
	case map[string]any:
		out := maps.Clone(v)
		for key := range v {
			out[key] = quoteAccounts(v[key], key == "AWS")
		}
		return out
	}
	return v
}
