package openapi

import (
	"bytes"
	"errors"
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
)

// MaxBytes is the maximum size of an OpenAPI definition, as on AWS (API Gateway Developer Guide, "Important
// notes").
const MaxBytes = 6 << 20

// ErrNoDefinition is returned for input that is not an OpenAPI definition at all, so that no error position
// can be given.
var ErrNoDefinition = errors.New("this is not an OpenAPI definition, which begins with openapi: 3.0.1 or swagger: \"2.0\"")

// Definition is an OpenAPI document.
type Definition struct {
	root *document.Value
	// old is true for Swagger 2.0 and false for OpenAPI 3.0.
	old bool
	// fields caches a key index for each large map in the document, so that resolving a $ref does not scan
	// the map.
	fields map[*document.Value]map[string]*document.Value
}

// Parse parses a definition. It replaces variables such as ${AWS::Region} with the given account and
// region. The error is ErrNoDefinition, or wraps a *document.Error with the position of the problem.
func Parse(text []byte, account, region string) (*Definition, error) {
	if len(text) > MaxBytes {
		return nil, (*document.Value)(nil).Errorf("the definition has %d bytes, more than %d", len(text), MaxBytes)
	}
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, (*document.Value)(nil).Errorf("%v", err)
	}
	if bytes.Contains(text, []byte("${AWS::")) {
		text = []byte(strings.NewReplacer(
			"${AWS::AccountId}", account, "${AWS::Region}", region, "${AWS::Partition}", partition.Of(region).ID,
		).Replace(string(text)))
	}
	// Allow more than MaxBytes, because substituting variables and converting the encoding can lengthen the
	// text.
	root, err := document.Parse(text, 2*MaxBytes)
	if err != nil {
		return nil, syntaxError(text, err)
	}
	return New(root)
}

// New is like Parse for a document that is already parsed, and replaces no variables.
func New(root *document.Value) (*Definition, error) {
	if root.Kind != document.Map || len(root.Fields) == 0 {
		return nil, ErrNoDefinition
	}
	d := &Definition{root: root, fields: map[*document.Value]map[string]*document.Value{}}
	swagger, version := root.Get("swagger"), root.Get("openapi")
	switch {
	case swagger != nil:
		d.old = true
		if swagger.Text != "2.0" && swagger.Text != "2" {
			return nil, swagger.Errorf("swagger %s is not supported: write swagger: \"2.0\"", swagger.Text)
		}
	case version == nil:
		return nil, missingVersionError(root)
	case version.Text != "3.0" && !strings.HasPrefix(version.Text, "3.0."):
		return nil, version.Errorf("OpenAPI %s is not supported, as on AWS: write openapi: 3.0.1", version.Text)
	}
	return d, nil
}

// get returns the value of a key, nil if there is none.
func (d *Definition) get(v *document.Value, key string) *document.Value {
	if v == nil || len(v.Fields) < 16 {
		return v.Get(key)
	}
	known := d.fields[v]
	if known == nil {
		known = make(map[string]*document.Value, len(v.Fields))
		for _, f := range v.Fields {
			known[f.Key] = f.Value
		}
		d.fields[v] = known
	}
	return known[key]
}

// maxHops is the maximum length of a chain of references.
const maxHops = 32

// resolve follows a reference to another part of the document. It returns nil if the target does not exist.
func (d *Definition) resolve(v *document.Value) *document.Value {
	for range maxHops {
		ref := d.get(v, "$ref")
		if ref == nil || ref.Kind != document.Text {
			return v
		}
		pointer, ok := strings.CutPrefix(ref.Text, "#/")
		if !ok {
			return nil
		}
		v = d.root
		for part := range strings.SplitSeq(pointer, "/") {
			if v = d.get(v, unescape(part)); v == nil {
				return nil
			}
		}
	}
	return nil
}

// unescape decodes the escapes ~0 and ~1 in one segment of a JSON pointer (RFC 6901, section 4).
func unescape(part string) string {
	return strings.NewReplacer("~1", "/", "~0", "~").Replace(part)
}
