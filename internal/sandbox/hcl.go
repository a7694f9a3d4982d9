package sandbox

import (
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	hcljson "github.com/hashicorp/hcl/v2/json"
	"github.com/zclconf/go-cty/cty"

	"github.com/posternhq/postern/internal/file/textfile"
)

// block is a block of a Terraform file, in either syntax. Its methods ignore what does not fit a schema, because
// Terraform reports that.
type block struct{ *hcl.Block }

var fileSchema = &hcl.BodySchema{Blocks: []hcl.BlockHeaderSchema{
	{Type: "terraform"},
	{Type: "locals"},
	{Type: "module", LabelNames: []string{"name"}},
	{Type: "output", LabelNames: []string{"name"}},
	{Type: "provider", LabelNames: []string{"name"}},
	{Type: "variable", LabelNames: []string{"name"}},
	{Type: "check", LabelNames: []string{"name"}},
	{Type: "resource", LabelNames: []string{"type", "name"}},
	{Type: "data", LabelNames: []string{"type", "name"}},
}}

// readBlocks returns the top-level blocks of a file, and the data sources inside its check blocks.
func readBlocks(name string) ([]block, error) {
	text, err := textfile.ReadRaw(name)
	if err != nil {
		return nil, err
	}
	var file *hcl.File
	var problems hcl.Diagnostics
	if strings.HasSuffix(name, ".json") {
		file, problems = hcljson.Parse(text, name)
	} else {
		file, problems = hclsyntax.ParseConfig(text, name, hcl.InitialPos)
	}
	if problems.HasErrors() {
		return nil, problems
	}
	blocks := blocksOf(file.Body, fileSchema)
	for _, b := range blocks {
		if b.Type == "check" {
			blocks = append(blocks, b.nested("data", "type", "name")...)
		}
	}
	return blocks, nil
}

func blocksOf(body hcl.Body, schema *hcl.BodySchema) (blocks []block) {
	content, _, _ := body.PartialContent(schema)
	for _, b := range content.Blocks {
		blocks = append(blocks, block{b})
	}
	return blocks
}

func (b block) is(kind, label string) bool { return b.Type == kind && b.Labels[0] == label }

// address returns the name by which Terraform refers to a resource or a data source.
func (b block) address() string {
	return strings.TrimPrefix(b.Type+"."+strings.Join(b.Labels, "."), "resource.")
}

func (b block) nested(kind string, labels ...string) []block {
	return blocksOf(b.Body, &hcl.BodySchema{Blocks: []hcl.BlockHeaderSchema{{Type: kind, LabelNames: labels}}})
}

// argument returns the expression of an argument, or nil.
func (b block) argument(name string) hcl.Expression {
	content, _, _ := b.Body.PartialContent(&hcl.BodySchema{Attributes: []hcl.AttributeSchema{{Name: name}}})
	if attribute := content.Attributes[name]; attribute != nil {
		return attribute.Expr
	}
	return nil
}

// has reports whether the block contains an argument, a block or a dynamic block with a name.
func (b block) has(name string) bool {
	isNamed := func(dynamic block) bool { return dynamic.Labels[0] == name }
	return b.argument(name) != nil || len(b.nested(name)) > 0 || slices.ContainsFunc(b.nested("dynamic", "name"), isNamed)
}

// constant returns the value of an argument that is a constant string, or "".
func (b block) constant(name string) string { return evaluate(b.argument(name), &hcl.EvalContext{}) }

// member returns the expression of a member of an argument that is written as an object, or nil.
func (b block) member(argument, name string) hcl.Expression {
	object := b.argument(argument)
	if object == nil {
		return nil
	}
	pairs, _ := hcl.ExprMap(object)
	for _, pair := range pairs {
		if evaluate(pair.Key, nil) == name {
			return pair.Value
		}
	}
	return nil
}

// elements returns the expressions in an argument that is written as a list.
func (b block) elements(name string) (elements []hcl.Expression) {
	if list := b.argument(name); list != nil {
		elements, _ = hcl.ExprList(list)
	}
	return elements
}

// evaluate returns the value of an expression, or "" unless it is a known string.
func evaluate(expression hcl.Expression, scope *hcl.EvalContext) string {
	if expression == nil {
		return ""
	}
	value, problems := expression.Value(scope)
	if problems.HasErrors() || !value.IsKnown() || value.IsNull() || value.Type() != cty.String {
		return ""
	}
	return value.AsString()
}

// evaluatePath returns the path that an expression names in a module, or "" if its beginning is unknown. A later part
// that is unknown, as in "../${var.stage}/state", counts as one name.
func evaluatePath(expression hcl.Expression, root, module string) string {
	paths := map[string]cty.Value{"root": cty.StringVal(root), "cwd": cty.StringVal(root), "module": cty.StringVal(module)}
	scope := &hcl.EvalContext{Variables: map[string]cty.Value{"path": cty.ObjectVal(paths)}}
	template, ok := expression.(*hclsyntax.TemplateExpr)
	if !ok {
		return evaluate(expression, scope)
	}
	var path strings.Builder
	for i, part := range template.Parts {
		switch text := evaluate(part, scope); {
		case text != "":
			path.WriteString(text)
		case i == 0:
			return ""
		default:
			path.WriteString("*")
		}
	}
	return path.String()
}
