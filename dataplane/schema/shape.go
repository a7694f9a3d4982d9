package schema

import (
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// shape is a fast-path form of a JSON schema, which can be checked while scanning a body, without building its values.
type shape struct {
	schema *jsonschema.Schema
	// needsLibrary is true if the schema has a rare keyword that only the schema library checks.
	needsLibrary bool
	types        kinds

	// refersToOthers is true if further schemas apply to the same value.
	refersToOthers      bool
	allOf, anyOf, oneOf []*shape
	not                 *shape

	properties map[string]*property
	// few holds a copy of the properties as a list, if there are so few that a linear search is faster than
	// hashing.
	few []named
	// required has one bit set for each required property.
	required uint64
	// others is the shape of additional properties. Nil allows any value.
	others *shape
	// closed is true if the schema forbids undeclared properties.
	closed                       bool
	patterned                    []patternProperty
	minProperties, maxProperties int

	items              *shape
	minItems, maxItems int

	// readsStrings is true if a keyword restricts the content of strings.
	readsStrings         bool
	minLength, maxLength int
	format               *jsonschema.Format

	// words holds the strings of the schema's enum, and literals its other values as JSON. Both are nil without an enum.
	words, literals map[string]bool

	limits []numberLimit
}

type patternProperty struct {
	pattern jsonschema.Regexp
	shape   *shape
}

type named struct {
	name string
	*property
}

// maxFew is the largest number of properties that is searched linearly.
const maxFew = 8

// property returns the declaration of a property, or nil if it has none.
func (s *shape) property(name []byte) *property {
	if s.few == nil {
		return s.properties[string(name)]
	}
	for i := range s.few {
		if s.few[i].name == string(name) {
			return s.few[i].property
		}
	}
	return nil
}

type property struct {
	// shape is nil if the property is required, but not declared.
	shape *shape
	// bit is this property's bit in shape.required, or 0 if the property is optional.
	bit uint64
}

type kinds uint8

const (
	nullKind kinds = 1 << iota
	booleanKind
	numberKind
	integerKind
	textKind
	arrayKind
	objectKind
	anyKind kinds = 1<<iota - 1
)

var kindOf = map[string]kinds{
	"null": nullKind, "boolean": booleanKind, "number": numberKind | integerKind, "integer": integerKind,
	"string": textKind, "array": arrayKind, "object": objectKind,
}

// shapes caches the fast-path form (shape) of each schema, so that a schema that refers to itself is
// converted only once.
type shapes map[*jsonschema.Schema]*shape

func (all shapes) of(s *jsonschema.Schema) *shape {
	if s == nil {
		return nil
	}
	// In draft 4, $ref overrides all sibling keywords.
	for hops := 0; s.Ref != nil && hops < maxHops; hops++ {
		s = s.Ref
	}
	if known := all[s]; known != nil {
		return known
	}
	to := &shape{schema: s, types: anyKind, maxItems: math.MaxInt, maxLength: math.MaxInt, maxProperties: math.MaxInt}
	all[s] = to
	to.refersToOthers = s.Ref != nil || s.Not != nil || len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)+len(s.Dependencies) > 0
	to.needsLibrary = s.Ref != nil || s.Bool != nil || s.Const != nil || len(s.Dependencies) > 0 || len(s.Required) > 64
	if to.needsLibrary {
		return to
	}
	if s.Types != nil && !s.Types.IsEmpty() {
		to.types = 0
		for _, name := range s.Types.ToStrings() {
			to.types |= kindOf[name]
		}
	}
	to.allOf = all.ofEach(s.AllOf)
	to.anyOf = all.ofEach(s.AnyOf)
	to.oneOf = all.ofEach(s.OneOf)
	to.not = all.of(s.Not)
	all.object(to, s)
	to.array(all, s)
	to.scalars(s)
	return to
}

func (all shapes) ofEach(schemas []*jsonschema.Schema) (list []*shape) {
	for _, s := range schemas {
		list = append(list, all.of(s))
	}
	return list
}

func (to *shape) scalars(s *jsonschema.Schema) {
	if s.Format != nil && !slices.Contains(laterFormats, s.Format.Name) {
		to.format = s.Format
	}
	to.readsStrings = s.MinLength != nil || s.MaxLength != nil || s.Pattern != nil || s.Enum != nil || to.format != nil
	bound(&to.minLength, s.MinLength)
	bound(&to.maxLength, s.MaxLength)
	to.limits = limitsOf(s)
	if s.Enum == nil {
		return
	}
	to.words = map[string]bool{}
	to.literals = map[string]bool{}
	for _, v := range s.Enum.Values {
		if word, ok := v.(string); ok {
			to.words[word] = true
		} else if literal, err := json.Marshal(v); err == nil {
			to.literals[string(literal)] = true
		}
	}
}

func bound(to, limit *int) {
	if limit != nil {
		*to = *limit
	}
}

func (all shapes) object(to *shape, s *jsonschema.Schema) {
	to.properties = make(map[string]*property, len(s.Properties))
	for name, p := range s.Properties {
		to.properties[name] = &property{shape: all.of(p)}
	}
	for pattern, p := range s.PatternProperties {
		to.patterned = append(to.patterned, patternProperty{pattern, all.of(p)})
	}
	bound(&to.minProperties, s.MinProperties)
	bound(&to.maxProperties, s.MaxProperties)
	switch additional := s.AdditionalProperties.(type) {
	case bool:
		to.closed = !additional
	case *jsonschema.Schema:
		to.others = all.of(additional)
	}
	for i, name := range s.Required {
		p := to.properties[name]
		if p == nil {
			p = &property{}
			to.properties[name] = p
		}
		p.bit |= 1 << i
		to.required |= p.bit
	}
	if len(to.properties) <= maxFew {
		to.few = make([]named, 0, len(to.properties))
		for _, name := range slices.Sorted(maps.Keys(to.properties)) {
			to.few = append(to.few, named{name, to.properties[name]})
		}
	}
}

func (to *shape) array(all shapes, s *jsonschema.Schema) {
	switch items := s.Items.(type) {
	case nil:
	case *jsonschema.Schema:
		to.items = all.of(items)
	default:
		to.needsLibrary = true
	}
	bound(&to.minItems, s.MinItems)
	bound(&to.maxItems, s.MaxItems)
}
