package standin

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/zclconf/go-cty/cty"
)

// schema describes a resource, a data source or a nested block.
type schema struct {
	types              map[string]cty.Type
	required, computed []string
}

func (p *proxy) schemaFile() string {
	return filepath.Join(string(p.Records), fmt.Sprintf("%x.schema", sha256.Sum256([]byte(p.Provider))))
}

// shareSchemas stores the provider's schemas for later proxies, because the provider takes seconds to encode them.
func (p *proxy) shareSchemas(ctx context.Context, method string, request message) (message, error) {
	response, err := p.call(ctx, method, request)
	if err != nil {
		return nil, err
	}
	return response, writeAtomically(p.schemaFile(), response)
}

func (p *proxy) loadSchemas(ctx context.Context) (message, error) {
	if stored, err := os.ReadFile(p.schemaFile()); err == nil {
		return stored, nil
	}
	return p.call(ctx, methodSchema, nil)
}

func (p *proxy) schemaOf(kind string) (schema, error) {
	all, err := p.schemas()
	if err != nil {
		return schema{}, err
	}
	table := resourceSchemas
	name, isData := strings.CutPrefix(kind, DataPrefix)
	if isData {
		table = dataSourceSchemas
	}
	for _, entry := range all.all(table) {
		if entry.text(entryKey) == name {
			return parseSchema(entry.get(entryValue).get(schemaBlock)), nil
		}
	}
	return schema{}, fmt.Errorf("the AWS provider has no schema for %s", kind)
}

func parseSchema(block message) schema {
	s := schema{types: map[string]cty.Type{}}
	for _, attribute := range block.all(blockAttributes) {
		name := attribute.text(attributeName)
		var t cty.Type
		if t.UnmarshalJSON(attribute.get(attributeType)) != nil {
			t = cty.DynamicPseudoType
		}
		s.types[name] = t
		if attribute.number(attributeRequired) != 0 {
			s.required = append(s.required, name)
		}
		if attribute.number(attributeComputed) != 0 {
			s.computed = append(s.computed, name)
		}
	}
	for _, nested := range block.all(blockNested) {
		t := cty.Object(parseSchema(nested.get(nestedBlock)).types)
		// Lists and sets have the same encoding.
		if mode := nested.number(nestedMode); mode == modeList || mode == modeSet {
			t = cty.List(t)
		}
		s.types[nested.text(nestedName)] = t
	}
	return s
}

// lookUp returns an attribute of a data source that needs no arguments.
func (p *proxy) lookUp(ctx context.Context, kind, attribute string) (string, error) {
	s, err := p.schemaOf(DataPrefix + kind)
	if err != nil {
		return "", err
	}
	config := object{}
	for name := range s.types {
		config[name] = nil
	}
	response, err := p.call(ctx, methodReadData, message{}.with(requestType, []byte(kind)).withObject(dataConfig, config))
	return stringOf(response.object(dataState)[attribute]), err
}

// stringOf returns a value if it is a string, and else "".
func stringOf(value any) string {
	text, _ := value.(string)
	return text
}
