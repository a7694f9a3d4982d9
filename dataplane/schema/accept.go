package schema

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// shape is a fast-path form of a JSON schema: the keywords that can be checked while scanning a body,
// without building its values. Nearly all bodies are valid, and most models need nothing more. A body that
// a shape does not accept may still be valid: the schema library then decides, and describes any errors.
type shape struct {
	// unsure is true if the schema has keywords that this fast path can't check, so that the schema library
	// must validate the body.
	unsure bool
	types  kinds

	properties map[string]*property
	// few holds a copy of the properties as a list, if there are so few that a linear search is faster than
	// hashing.
	few []named
	// required has one bit set for each required property.
	required uint64
	// others is the shape of additional properties. Nil allows any value.
	others *shape
	// closed is true if the schema forbids undeclared properties.
	closed bool

	items              *shape
	minItems, maxItems int

	// measured is true if the schema limits the length of strings, with minLength or maxLength.
	measured             bool
	minLength, maxLength int
	pattern              jsonschema.Regexp
	// words is the set of strings that the schema's enum allows. Nil allows any string.
	words map[string]bool

	least, most float64
	// aboveLeast and belowMost are true if the minimum or the maximum, respectively, is exclusive.
	aboveLeast, belowMost bool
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
	*shape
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
	if s.Ref != nil {
		s = s.Ref
	}
	if known := all[s]; known != nil {
		return known
	}
	to := &shape{types: anyKind, maxItems: math.MaxInt, maxLength: math.MaxInt, least: math.Inf(-1), most: math.Inf(1)}
	all[s] = to
	to.unsure = s.Ref != nil || s.Bool != nil || s.Const != nil || s.Not != nil || s.Format != nil ||
		len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)+len(s.PatternProperties)+len(s.Dependencies) > 0 ||
		s.MinProperties != nil || s.MaxProperties != nil || len(s.Required) > 64 ||
		s.UniqueItems || s.AdditionalItems != nil || s.MultipleOf != nil
	if to.unsure {
		return to
	}
	if s.Types != nil && !s.Types.IsEmpty() {
		to.types = 0
		for _, name := range s.Types.ToStrings() {
			to.types |= kindOf[name]
		}
	}
	if s.Enum != nil {
		to.types &= textKind
		to.words = map[string]bool{}
		for _, v := range s.Enum.Values {
			if word, ok := v.(string); ok {
				to.words[word] = true
			}
		}
	}
	all.object(to, s)
	to.array(all, s)
	to.pattern = s.Pattern
	to.measured = s.MinLength != nil || s.MaxLength != nil
	bound(&to.minLength, s.MinLength)
	bound(&to.maxLength, s.MaxLength)
	for _, limit := range []struct {
		of     interface{ Float64() (float64, bool) }
		given  bool
		to     *float64
		beside *bool
		open   bool
	}{
		{s.Minimum, s.Minimum != nil, &to.least, &to.aboveLeast, false},
		{s.ExclusiveMinimum, s.ExclusiveMinimum != nil, &to.least, &to.aboveLeast, true},
		{s.Maximum, s.Maximum != nil, &to.most, &to.belowMost, false},
		{s.ExclusiveMaximum, s.ExclusiveMaximum != nil, &to.most, &to.belowMost, true},
	} {
		if limit.given {
			exact := false
			*limit.to, exact = limit.of.Float64()
			*limit.beside = limit.open
			to.unsure = to.unsure || !exact
		}
	}
	return to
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
	switch additional := s.AdditionalProperties.(type) {
	case bool:
		to.closed = !additional
	case *jsonschema.Schema:
		to.others = all.of(additional)
	}
	for i, name := range s.Required {
		p := to.properties[name]
		if p == nil {
			p = &property{shape: to.others}
			to.properties[name] = p
			// If the schema requires a property that it also forbids (undeclared, with additionalProperties
			// false), no body can match. Leave it to the schema library to report that.
			to.unsure = to.unsure || to.closed
		}
		p.bit = 1 << i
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
		to.unsure = true
	}
	bound(&to.minItems, s.MinItems)
	bound(&to.maxItems, s.MaxItems)
}

// accepts reports whether a body is JSON that certainly matches the schema.
func (s *shape) accepts(body []byte) bool {
	c := scan{text: body}
	return c.value(s, 0) && c.next() == 0 && c.at == len(body)
}

// scan is a strict JSON scanner for the validation fast path. Its methods return false if the input is
// invalid, and also if they can't tell and the schema library must decide.
type scan struct {
	text []byte
	at   int
}

// next returns the next byte after white space; 0 at the end.
func (c *scan) next() byte {
	for ; c.at < len(c.text); c.at++ {
		switch b := c.text[c.at]; b {
		case ' ', '\t', '\n', '\r':
		default:
			return b
		}
	}
	return 0
}

// value scans one JSON value and reports whether it certainly matches s. A nil shape allows any value.
func (c *scan) value(s *shape, depth int) bool {
	if s != nil && s.unsure || depth > maxDepth {
		return false
	}
	switch b := c.next(); b {
	case '{':
		return s.allows(objectKind) && c.object(s, depth)
	case '[':
		return s.allows(arrayKind) && c.array(s, depth)
	case '"':
		word, plain := c.string()
		return plain && s.allows(textKind) && (s == nil || s.fits(word))
	case 't':
		return s.allows(booleanKind) && c.literal("true")
	case 'f':
		return s.allows(booleanKind) && c.literal("false")
	case 'n':
		return s.allows(nullKind) && c.literal("null")
	}
	return c.number(s)
}

func (s *shape) allows(k kinds) bool { return s == nil || s.types&k != 0 }

func (s *shape) fits(word []byte) bool {
	if s.words != nil && !s.words[string(word)] || s.pattern != nil && !s.pattern.MatchString(string(word)) {
		return false
	}
	if !s.measured {
		return true
	}
	if s.minLength <= len(word)/utf8.UTFMax && len(word) <= s.maxLength {
		// The length in bytes already proves that the number of characters is within the limits, so skip
		// counting them.
		return true
	}
	n := utf8.RuneCount(word)
	return s.minLength <= n && n <= s.maxLength
}

func (c *scan) literal(word string) bool {
	if !bytes.HasPrefix(c.text[c.at:], []byte(word)) {
		return false
	}
	c.at += len(word)
	return true
}

// string reads a string. It gives up on escape sequences.
func (c *scan) string() ([]byte, bool) {
	c.at++
	for begin := c.at; c.at < len(c.text); c.at++ {
		switch b := c.text[c.at]; {
		case b == '"':
			c.at++
			return c.text[begin : c.at-1], true
		case b == '\\', b < ' ':
			return nil, false
		}
	}
	return nil, false
}

func (c *scan) object(s *shape, depth int) bool {
	c.at++
	var found uint64
	for first := true; ; first = false {
		switch b := c.next(); {
		case b == '}' && first:
			c.at++
			return s == nil || s.required == 0
		case b != '"':
			return false
		}
		name, plain := c.string()
		if !plain || c.next() != ':' {
			return false
		}
		c.at++
		var of *shape
		if s != nil {
			if p := s.property(name); p != nil {
				of = p.shape
				found |= p.bit
			} else if of = s.others; s.closed {
				return false
			}
		}
		if !c.value(of, depth+1) {
			return false
		}
		switch c.next() {
		case ',':
			c.at++
		case '}':
			c.at++
			return s == nil || found == s.required
		default:
			return false
		}
	}
}

func (c *scan) array(s *shape, depth int) bool {
	c.at++
	var of *shape
	if s != nil {
		of = s.items
	}
	count := 0
	if c.next() == ']' {
		c.at++
		return s == nil || s.minItems <= 0
	}
	for {
		if !c.value(of, depth+1) {
			return false
		}
		count++
		switch c.next() {
		case ',':
			c.at++
		case ']':
			c.at++
			return s == nil || s.minItems <= count && count <= s.maxItems
		default:
			return false
		}
	}
}

// maxExact is the number of digits that a float64 holds exactly.
const maxExact = 15

var powers = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

func (c *scan) number(s *shape) bool {
	negative := c.at < len(c.text) && c.text[c.at] == '-'
	if negative {
		c.at++
	}
	begin := c.at
	v, places := 0.0, 0
	whole := c.digits(&v)
	if whole == 0 || whole > 1 && c.text[begin] == '0' {
		return false
	}
	if c.at < len(c.text) && c.text[c.at] == '.' {
		c.at++
		if places = c.digits(&v); places == 0 {
			return false
		}
	}
	switch {
	case whole+places > maxExact, c.at < len(c.text) && c.text[c.at]|0x20 == 'e':
		return false
	case s == nil:
		return true
	case places == 0 && s.types&integerKind == 0, places > 0 && s.types&numberKind == 0:
		// The number has the wrong type. In JSON Schema draft 4, a number with a decimal point, even 1.0,
		// is not an integer.
		return false
	}
	if v /= powers[places]; negative {
		v = -v
	}
	// A number with a fraction may have been rounded to exactly the limit, so only an integer is accepted
	// when it equals the limit.
	return (v > s.least || v == s.least && places == 0 && !s.aboveLeast) && (v < s.most || v == s.most && places == 0 && !s.belowMost)
}

// digits consumes a run of decimal digits, accumulates them in *v, and returns how many it read.
func (c *scan) digits(v *float64) (n int) {
	for ; c.at < len(c.text) && '0' <= c.text[c.at] && c.text[c.at] <= '9'; c.at++ {
		*v = *v*10 + float64(c.text[c.at]-'0')
		n++
	}
	return n
}
