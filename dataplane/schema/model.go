package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// MaxModel is the largest schema of a model, in bytes (API Gateway Developer Guide, "Quotas
// for configuring and running a REST API in API Gateway").
const MaxModel = 400 << 10

// Models holds the JSON schemas (models) of an API. Each model is compiled only when it is needed.
type Models struct {
	loader   *loader
	compiler *jsonschema.Compiler
}

// New returns the models with these schemas, by their names.
func New(texts map[string]string) *Models {
	m := &Models{loader: &loader{texts: texts}, compiler: jsonschema.NewCompiler()}
	asDraft4(m.compiler)
	m.compiler.UseLoader(m.loader)
	m.compiler.UseRegexpEngine(compilePattern)
	return m
}

// These constants are URL prefixes for schemas. host begins the URLs by which models refer to each other,
// as in https://apigateway.amazonaws.com/restapis/API/models/NAME. compiled and quick are made-up prefixes
// that only name schemas inside the schema library. The model being compiled is loaded under the prefix
// compiled, so that a relative reference in it cannot resolve to another model.
const (
	host     = "https://apigateway.amazonaws.com/restapis/"
	compiled = "https://compiled.invalid/"
	quick    = "https://quick.invalid/"
)

// errReference says that a URL is not that of a model.
var errReference = errors.New("a model can only refer to its own parts, as #/definitions/NAME, and to models of its API, as " + host + "API/models/NAME")

// loader resolves the URLs in $ref to the API's own models. It never loads anything else.
type loader struct {
	texts map[string]string
	// name is the model that is being compiled.
	name string
}

// Load implements jsonschema.URLLoader. It ignores the API ID in the URL, because a cloned API still refers
// to its own models by the original API's ID.
func (l *loader) Load(url string) (any, error) {
	if url == compiled+l.name {
		text, ok := l.texts[l.name]
		if !ok {
			return nil, fmt.Errorf("the API has no model %s", l.name)
		}
		return parseModel(text)
	}
	path, ok := strings.CutPrefix(url, host)
	_, path, _ = strings.Cut(path, "/")
	name, isModel := strings.CutPrefix(path, "models/")
	text, exists := l.texts[name]
	switch {
	case !ok || !isModel || strings.Contains(name, "/"):
		return nil, fmt.Errorf("$ref to %s: %w", strings.TrimPrefix(url, compiled), errReference)
	case !exists:
		return nil, fmt.Errorf("$ref to %s: the API has no model %s; create it first", url, name)
	}
	document, err := parseModel(text)
	if err != nil {
		return nil, fmt.Errorf("model %s: %w", name, err)
	}
	return document, nil
}

func parseModel(text string) (any, error) {
	if len(text) > MaxModel {
		return nil, fmt.Errorf("the schema has %d bytes, and at most %d are allowed", len(text), MaxModel)
	}
	if err := checkSize([]byte(text)); err != nil {
		return nil, err
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("the schema is not JSON: %w", err)
	}
	schema, ok := document.(map[string]any)
	if !ok {
		return nil, errors.New("the schema is not a JSON object")
	}
	drop(schema)
	return schema, nil
}

// Model is a compiled model.
type Model struct {
	shape *shape
	// quick and full are two compiled forms of the same schema. quick only checks whether a body is valid;
	// full also collects the errors.
	quick, full *jsonschema.Schema
}

// Valid returns an *Error if a model, or a model that it refers to, is invalid. It is cheaper than
// compiling the model, because shared models are checked only once.
func (m *Models) Valid(name string) error {
	_, err := m.full(name)
	return err
}

func (m *Models) full(name string) (*jsonschema.Schema, error) {
	m.loader.name = name
	full, err := m.compiler.Compile(compiled + name)
	if err != nil {
		return nil, explain(err)
	}
	return full, nil
}

// Model compiles a model and those that it refers to. The error is an *Error.
func (m *Models) Model(name string) (*Model, error) {
	full, err := m.full(name)
	if err != nil {
		return nil, err
	}
	// Build the quick schema by wrapping the model in "not" twice. It accepts the same bodies but is
	// faster, because inside a "not" the library stops at the first error and records no details.
	twice := map[string]any{"not": map[string]any{"not": map[string]any{"$ref": compiled + name}}}
	var exists *jsonschema.ResourceExistsError
	if err := m.compiler.AddResource(quick+name, twice); err != nil && !errors.As(err, &exists) {
		return nil, explain(err)
	}
	fast, err := m.compiler.Compile(quick + name)
	if err != nil {
		return nil, explain(err)
	}
	return &Model{shape: shapes{}.of(full), quick: fast, full: full}, nil
}

// maxExplained is the largest body for which Check lists every error.
const maxExplained = 64 << 10

// Check returns nil if a body fits the model. As on AWS, only the first JSON value counts, and an empty body fits
// no model. The error's text is what API Gateway has in $context.error.validationErrorString.
func (m *Model) Check(body []byte) error {
	if len(body) == 0 {
		return errUnreadable
	}
	if m.shape.accepts(body) {
		return nil
	}
	body = firstValue(body)
	if err := checkSize(body); err != nil {
		return fmt.Errorf("[%w]", err)
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return errUnreadable
	}
	if m.quick.Validate(document) == nil {
		return nil
	}
	if len(body) > maxExplained {
		return errors.New("[instance does not match the schema]")
	}
	return describe(m.full.Validate(document), document)
}

// firstValue returns the JSON value with which a body begins, or the whole body if there is no such value.
func firstValue(body []byte) []byte {
	var first json.RawMessage
	if json.Valid(body) || json.NewDecoder(bytes.NewReader(body)).Decode(&first) != nil {
		return body
	}
	// A number or a keyword must end at white space, so that 12abc is not read as 12.
	rest := bytes.TrimSpace(body)[len(first):]
	if len(rest) > 0 && rest[0] > ' ' && !bytes.ContainsAny(first[:1], `{["`) {
		return body
	}
	return first
}

// compilePattern compiles an ECMA 262 pattern, to the extent that Go's regular expressions support it.
func compilePattern(pattern string) (jsonschema.Regexp, error) {
	re, err := regexp.Compile(goPattern(pattern))
	if err != nil {
		return nil, err
	}
	return &ecmaPattern{re, pattern}, nil
}

// ecmaPattern is a compiled pattern whose String method returns the schema's original text rather than its
// translation to Go syntax.
type ecmaPattern struct {
	*regexp.Regexp
	text string
}

func (p *ecmaPattern) String() string { return p.text }

// goPattern converts escapes such as \u00e9 to Go's syntax.
func goPattern(pattern string) string {
	var b strings.Builder
	for pattern != "" {
		before, after, found := strings.Cut(pattern, `\`)
		b.WriteString(before)
		switch {
		case !found:
			return b.String()
		case len(after) >= 5 && after[0] == 'u':
			b.WriteString(`\x{` + after[1:5] + `}`)
			pattern = after[5:]
		default:
			n := min(1, len(after))
			b.WriteString(`\` + after[:n])
			pattern = after[n:]
		}
	}
	return b.String()
}

// errUnreadable is AWS's validation error for a body that is empty or is not JSON.
var errUnreadable = errors.New("[Unknown error parsing request body]")
