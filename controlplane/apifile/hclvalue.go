package apifile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
	ctyjson "github.com/zclconf/go-cty/cty/json"
)

// hclReader evaluates the expressions of one Terraform file. A reference to another file, such as var.vpce without a default,
// becomes the placeholder ${var.vpce}.
type hclReader struct {
	text    []byte
	outside Outside
	// blocks holds the file's blocks by their addresses, and known the values of the references so far.
	blocks map[string]*hclsyntax.Block
	known  map[string]cty.Value
	// locals is indexed by references such as local.name.
	locals map[string]hclsyntax.Expression
	// api is the address of the policy's API, and documents lists the documents that were evaluated.
	api       string
	documents []string
	// branches holds the text of the expressions of which the evaluation has seen only one side.
	branches string
	// defaults lists the variables that have got their defaults, as NAME=VALUE.
	defaults []string
	// size is the length of all values so far.
	size int
	err  error
	// needed contains the placeholders whose values would avoid err.
	needed string
}

// ownARN stands for the execution_arn of the policy's API, until toShortForm replaces it with the form that AWS expands.
const ownARN = "execute-api:/OWN-API"

var toShortForm = strings.NewReplacer(ownARN+"/", "execute-api:/", ownARN, "execute-api:/")

// maxHCLSize limits the values of a file, whose locals could double each other's length.
const maxHCLSize = 16 << 20

// arranging lists the functions that only arrange their arguments, so that a placeholder passes through them unchanged.
var arranging = map[string]function.Function{
	"jsonencode": stdlib.JSONEncodeFunc,
	"format":     stdlib.FormatFunc,
	"concat":     stdlib.ConcatFunc,
	"flatten":    stdlib.FlattenFunc,
	"join":       stdlib.JoinFunc,
	"tolist":     stdlib.MakeToFunc(cty.List(cty.DynamicPseudoType)),
}

// inspecting lists the functions that need the real values of their arguments.
var inspecting = map[string]function.Function{
	"length":   stdlib.LengthFunc,
	"compact":  stdlib.CompactFunc,
	"distinct": stdlib.DistinctFunc,
	"split":    stdlib.SplitFunc,
	"lower":    stdlib.LowerFunc,
	"upper":    stdlib.UpperFunc,
}

func (r *hclReader) source(e hcl.Expression) string { return string(e.Range().SliceBytes(r.text)) }

func (r *hclReader) refuse(at hcl.Range, what string) {
	r.err = cmp.Or(r.err, fmt.Errorf("line %d has %s, which Postern does not evaluate", at.Start.Line, what))
}

// value returns the value of an argument in the types of encoding/json, or nil.
func (r *hclReader) value(body *hclsyntax.Body, name string) (v any) {
	if attribute := body.Attributes[name]; attribute != nil {
		// The JSON is valid, or empty after an error.
		_ = json.Unmarshal([]byte(jsonOf(r.evaluate(attribute.Expr))), &v)
	}
	return v
}

func jsonOf(v cty.Value) string {
	if !v.IsWhollyKnown() {
		return ""
	}
	text, _ := ctyjson.SimpleJSONValue{Value: v}.MarshalJSON()
	return string(text)
}

// evaluate returns an unknown value after an error.
func (r *hclReader) evaluate(e hclsyntax.Expression) cty.Value {
	if r.err != nil {
		return cty.DynamicVal
	}
	scope := &hcl.EvalContext{Variables: map[string]cty.Value{}, Functions: map[string]function.Function{}}
	// The names of a loop's variables are not among these.
	references := map[hcl.Range]bool{}
	for _, traversal := range e.Variables() {
		references[traversal.SourceRange()] = true
	}
	var inspected []hcl.Expression
	_ = hclsyntax.VisitAll(e, func(node hclsyntax.Node) hcl.Diagnostics {
		inspected = append(inspected, r.prepare(node, scope, references)...)
		return nil
	})
	for _, part := range inspected {
		r.requireValues(part, scope)
	}
	if r.err != nil {
		return cty.DynamicVal
	}
	value, problems := e.Value(scope)
	if problems.HasErrors() {
		r.requireValues(e, scope)
		r.refuse(e.Range(), "an expression ("+problems[0].Summary+")")
		return cty.DynamicVal
	}
	if r.size += len(jsonOf(value)); r.size > maxHCLSize {
		r.refuse(e.Range(), "values of more than 16 MB")
	}
	return value
}

// prepare adds what a node needs to the scope. It returns the parts of the node whose real values decide its result.
func (r *hclReader) prepare(node hclsyntax.Node, scope *hcl.EvalContext, references map[hcl.Range]bool) []hcl.Expression {
	switch e := node.(type) {
	case *hclsyntax.ConditionalExpr:
		r.branches += r.source(e)
		return []hcl.Expression{e.Condition}
	case *hclsyntax.BinaryOpExpr:
		return []hcl.Expression{e}
	case *hclsyntax.ForExpr:
		return []hcl.Expression{e.CollExpr}
	case *hclsyntax.SplatExpr:
		// An attribute of all instances of a resource becomes one reference, such as aws_vpc_endpoint.api[*].id.
		if source, ok := e.Source.(*hclsyntax.ScopeTraversalExpr); ok && strings.HasPrefix(source.Traversal.RootName(), "aws_") {
			source.SrcRange = e.Range()
			e.Each = e.Item
			return nil
		}
		return []hcl.Expression{e.Source}
	case *hclsyntax.IndexExpr:
		r.branches += r.source(e)
		return []hcl.Expression{e}
	case *hclsyntax.FunctionCallExpr:
		if f, isKnown := arranging[e.Name]; isKnown {
			scope.Functions[e.Name] = f
		} else if f, isKnown := inspecting[e.Name]; isKnown {
			scope.Functions[e.Name] = f
			return []hcl.Expression{e}
		} else if e.Name == "file" || e.Name == "templatefile" {
			scope.Functions[e.Name] = r.fileFunction()
		} else {
			r.refuse(e.Range(), "a call of "+e.Name)
		}
	case *hclsyntax.ScopeTraversalExpr:
		// Each reference becomes one variable, whose name is the reference's text.
		if name := strings.ReplaceAll(r.source(e), `"`, ""); references[e.Traversal.SourceRange()] {
			e.Traversal = hcl.Traversal{hcl.TraverseRoot{Name: name, SrcRange: e.Range()}}
			scope.Variables[name] = r.reference(name, e.Range())
		}
	}
	return nil
}

// requireValues fails if an expression refers to a placeholder.
func (r *hclReader) requireValues(e hcl.Expression, scope *hcl.EvalContext) {
	var needed string
	for _, traversal := range e.Variables() {
		if value, exists := scope.Variables[traversal.RootName()]; exists && len(PlaceholdersIn([]byte(jsonOf(value)))) > 0 {
			needed += jsonOf(value)
		}
	}
	if needed != "" && r.err == nil {
		r.needed = needed
		r.err = fmt.Errorf("line %d depends on a value from outside the file", e.Range().Start.Line)
	}
}

// reference returns the value of a reference, or else a placeholder.
func (r *hclReader) reference(name string, at hcl.Range) cty.Value {
	if value, exists := r.known[name]; exists {
		if !value.IsKnown() {
			r.refuse(at, "a cycle")
		}
		return value
	}
	r.known[name] = cty.DynamicVal
	r.known[name] = r.resolve(name)
	return r.known[name]
}

func (r *hclReader) resolve(name string) cty.Value {
	// The user's value may be a list, a Boolean or a map in JSON.
	if text, isGiven := r.outside.Values.LookUp(name); isGiven {
		var decoded ctyjson.SimpleJSONValue
		if decoded.UnmarshalJSON([]byte(text)) == nil && decoded.Type() != cty.Number {
			return decoded.Value
		}
		return cty.StringVal(text)
	}
	variable := r.blocks["variable."+strings.TrimPrefix(name, "var.")]
	document, isJSON := strings.CutSuffix(strings.Replace(name, "[0].", ".", 1), ".json")
	switch {
	case strings.HasPrefix(name, "var.") && variable != nil && variable.Body.Attributes["default"] != nil:
		value := r.evaluate(variable.Body.Attributes["default"].Expr)
		r.defaults = append(r.defaults, name+"="+jsonOf(value))
		return value
	case r.locals[name] != nil:
		return r.evaluate(r.locals[name])
	case isJSON && strings.HasPrefix(name, documentPrefix) && r.blocks[document] != nil:
		return cty.StringVal(r.documentAt(document))
	case name == r.api+".execution_arn":
		return cty.StringVal(ownARN)
	case name == r.api+".arn":
		// This is the ARN for managing the API, which no request to the API has.
		return cty.StringVal("arn:aws:apigateway:*::/restapis/*")
	case name == "path.module":
		return cty.StringVal(".")
	}
	return cty.StringVal("${" + name + "}")
}

// fileFunction returns file if it gets one argument, and otherwise templatefile. A template can only substitute values.
func (r *hclReader) fileFunction() function.Function {
	return function.New(&function.Spec{
		Params:   []function.Parameter{{Name: "path", Type: cty.String}},
		VarParam: &function.Parameter{Name: "variables", Type: cty.DynamicPseudoType},
		Type:     function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			text, err := r.outside.include(args[0].AsString())
			if err != nil {
				r.err = cmp.Or(r.err, err)
			}
			if err != nil || len(args) == 1 {
				return cty.StringVal(text), err
			}
			template, problems := hclsyntax.ParseTemplate([]byte(text), "", hcl.InitialPos)
			if problems.HasErrors() || !onlySubstitutes(template) {
				r.err = cmp.Or(r.err, fmt.Errorf("%s has more than substitutions, which Postern does not evaluate", args[0].AsString()))
				return cty.StringVal(""), r.err
			}
			value, problems := template.Value(&hcl.EvalContext{Variables: args[1].AsValueMap(), Functions: arranging})
			if problems.HasErrors() {
				return cty.StringVal(""), problems
			}
			return value, nil
		},
	})
}

func onlySubstitutes(template hclsyntax.Expression) bool {
	isPlain := true
	_ = hclsyntax.VisitAll(template, func(node hclsyntax.Node) hcl.Diagnostics {
		switch node.(type) {
		case *hclsyntax.ConditionalExpr, *hclsyntax.BinaryOpExpr, *hclsyntax.ForExpr, *hclsyntax.SplatExpr, *hclsyntax.IndexExpr:
			isPlain = false
		}
		return nil
	})
	return isPlain
}
