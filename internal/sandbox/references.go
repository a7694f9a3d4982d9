package sandbox

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/sandbox/standin"
)

// A made-up boolean, number or hash carries no mark. This file finds the arguments that depend on such values, by
// following the references in a configuration. It evaluates nothing, so it errs toward a dependency.

// module is one call of a Terraform module.
type module struct {
	// prefix begins the addresses in the module, as in "module.network.".
	prefix string
	// call is the module block. It is nil for the root module.
	call     *definition
	children map[string]*module
	// definitions has keys such as "locals", "output.id", "module.network", "aws_vpc.main" and "data.aws_vpc.main".
	definitions map[string]*definition
}

// definition is a block, merged with its overrides.
type definition struct {
	module  *module
	address string
	// kind is the type of a resource or a data source, as in standin.Record. It is empty for other blocks.
	kind string
	// arguments maps the name of an argument or a nested block to all expressions in it.
	arguments map[string][]hcl.Expression
}

// configuration lists the definitions of all modules.
type configuration []*definition

// load reads a module and the modules that it calls. dirs maps keys such as "network.subnets" to directories.
func (c *configuration) load(dirs map[string]string, key string, call *definition) (*module, error) {
	m := &module{call: call, children: map[string]*module{}, definitions: map[string]*definition{}}
	if call != nil {
		m.prefix = call.address + "."
	}
	// Terraform reports a module that is missing.
	entries, _ := os.ReadDir(dirs[key])
	for _, entry := range entries {
		if entry.IsDir() || !isConfiguration(entry.Name()) {
			continue
		}
		blocks, err := readBlocks(filepath.Join(dirs[key], entry.Name()))
		if err != nil {
			return nil, err
		}
		for _, b := range blocks {
			m.define(b)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.definitions)) {
		d := m.definitions[name]
		*c = append(*c, d)
		if label, isCall := strings.CutPrefix(name, "module."); isCall {
			child, err := c.load(dirs, strings.TrimPrefix(key+"."+label, "."), d)
			if err != nil {
				return nil, err
			}
			m.children[label] = child
		}
	}
	return m, nil
}

func (m *module) define(b block) {
	name := strings.TrimSuffix(b.address(), ".")
	if m.definitions[name] == nil {
		m.definitions[name] = &definition{module: m, address: m.prefix + name, arguments: map[string][]hcl.Expression{}}
	}
	d := m.definitions[name]
	if b.Type == "resource" || b.Type == "data" {
		d.kind = strings.TrimSuffix(name, "."+b.Labels[1])
	}
	d.add(b.Body, "")
	for _, meta := range []string{"depends_on", "lifecycle", "provisioner"} {
		delete(d.arguments, meta)
	}
}

// add adds the expressions of a body. outer names the outermost nested block around the body, if there is one.
func (d *definition) add(body hcl.Body, outer string) {
	// The error is about nested blocks. In JSON, these are attributes too.
	attributes, _ := body.JustAttributes()
	for name, attribute := range attributes {
		name = cmp.Or(outer, name)
		d.arguments[name] = append(d.arguments[name], attribute.Expr)
	}
	if native, ok := body.(*hclsyntax.Body); ok {
		for _, nested := range native.Blocks {
			// The label of a dynamic block is the type of the blocks that it generates.
			name := nested.Type
			if name == "dynamic" {
				name = strings.Join(nested.Labels, "")
			}
			d.add(nested.Body, cmp.Or(outer, name))
		}
	}
}

// origins describes where a value comes from.
type origins struct {
	uses []use
	// selected contains the keys and attributes that the expressions on the way select from other values.
	selected map[string]bool
	visited  map[string]bool
}

// use is a reference to a resource or a data source.
type use struct {
	*definition
	// attribute is empty if the reference is to the whole resource.
	attribute string
	passage
}

// passage says what has happened to a value on its way.
type passage struct{ isScrambled, isDecoded bool }

// scramblingFunction matches the functions whose result may lack the mark of their argument.
var scramblingFunction = pattern.Lazy(`^(md5|sha|base64|textencode|bcrypt|uuidv5|substr|strrev|startswith|endswith|(str)?contains)`)

// scrambles reports whether an expression depends on the content of a string, but drops its mark.
func scrambles(e hclsyntax.Expression) bool {
	switch e := e.(type) {
	case *hclsyntax.FunctionCallExpr:
		return scramblingFunction().MatchString(e.Name)
	case *hclsyntax.BinaryOpExpr:
		// A comparison with null or "" has the same result for a real identifier.
		isEmpty := func(side hcl.Expression) bool { return len(side.Variables()) == 0 && evaluate(side, nil) == "" }
		return (e.Op == hclsyntax.OpEqual || e.Op == hclsyntax.OpNotEqual) && !isEmpty(e.LHS) && !isEmpty(e.RHS)
	}
	return false
}

// originsOf follows the references of an argument.
func (d *definition) originsOf(argument string) *origins {
	o := &origins{selected: map[string]bool{}, visited: map[string]bool{}}
	o.followArgument(d, []string{argument}, passage{})
	return o
}

// maxPath limits the selections that are tracked, so that cyclic references end.
const maxPath = 8

// followArgument follows the argument path[0], of which only the part path[1:] is used. An empty path means all arguments.
func (o *origins) followArgument(d *definition, path []string, p passage) {
	if d == nil {
		return
	}
	path = path[:min(len(path), maxPath)]
	key := fmt.Sprint(d.address, path, p)
	if o.visited[key] {
		return
	}
	o.visited[key] = true
	if len(path) == 0 {
		for name := range d.arguments {
			o.followArgument(d, []string{name}, p)
		}
		return
	}
	for _, e := range d.arguments[path[0]] {
		o.followExpression(d, e, path[1:], p)
	}
}

// anyKey in a path selects every member of an object.
const anyKey = "*"

func (o *origins) followExpression(d *definition, e hcl.Expression, path []string, p passage) {
	switch e := e.(type) {
	case *hclsyntax.ScopeTraversalExpr:
		o.followReference(d, append(namesIn(e.Traversal), path...), p)
		return
	case *hclsyntax.ObjectConsExpr:
		for _, item := range e.Items {
			o.followExpression(d, item.KeyExpr, nil, p)
			if len(path) == 0 {
				o.followExpression(d, item.ValueExpr, nil, p)
			} else if key := evaluate(item.KeyExpr, nil); key == "" || key == path[0] || path[0] == anyKey {
				o.followExpression(d, item.ValueExpr, path[1:], p)
			}
		}
		return
	case hclsyntax.Expression:
		// The visitor returns no diagnostics.
		_ = hclsyntax.VisitAll(e, func(node hclsyntax.Node) hcl.Diagnostics {
			o.inspect(node, &p)
			if part, ok := node.(hclsyntax.Expression); ok && scrambles(part) {
				for _, reference := range part.Variables() {
					o.followReference(d, namesIn(reference), passage{isScrambled: true})
				}
			}
			return nil
		})
	}
	o.selectNames(path...)
	for _, reference := range e.Variables() {
		o.followReference(d, namesIn(reference), p)
	}
}

// inspect notes the functions and selections in a part of an expression.
func (o *origins) inspect(node hclsyntax.Node, p *passage) {
	switch node := node.(type) {
	case *hclsyntax.RelativeTraversalExpr:
		o.selectNames(namesIn(node.Traversal)...)
	case *hclsyntax.ScopeTraversalExpr:
		// Other roots are the variables of loops.
		if names := namesIn(node.Traversal); !globalRoot().MatchString(names[0]) {
			o.selectNames(names[1:]...)
		}
	case *hclsyntax.FunctionCallExpr:
		p.isDecoded = p.isDecoded || node.Name == "jsondecode"
		if node.Name == "lookup" && len(node.Args) > 1 {
			o.selectNames(evaluate(node.Args[1], nil))
		}
	}
}

var globalRoot = pattern.Lazy(`^(var|local|module|data|path|each|count|aws_.*)$`)

func (o *origins) selectNames(names ...string) {
	for _, name := range names {
		if name != "" && name != anyKey {
			o.selected[name] = true
		}
	}
}

// namesIn returns the names and string keys of a reference.
func namesIn(reference hcl.Traversal) (names []string) {
	for _, step := range reference {
		switch step := step.(type) {
		case hcl.TraverseRoot:
			names = append(names, step.Name)
		case hcl.TraverseAttr:
			names = append(names, step.Name)
		case hcl.TraverseIndex:
			if step.Key.Type() == cty.String {
				names = append(names, step.Key.AsString())
			}
		}
	}
	return names
}

func (o *origins) followReference(from *definition, names []string, p passage) {
	if len(names) < 2 {
		return
	}
	m := from.module
	switch root, name, rest := names[0], names[1], names[2:]; {
	case root == "local":
		o.followArgument(m.definitions["locals"], names[1:], p)
	case root == "var":
		o.followArgument(m.call, names[1:], p)
	case root == "each" && name == "value":
		o.followArgument(from, append([]string{"for_each", anyKey}, rest...), p)
	case root == "module" && m.children[name] != nil:
		o.followOutput(m.children[name], rest, p)
	case root == "data" && len(rest) > 0:
		o.followResource(m.definitions[standin.DataPrefix+name+"."+rest[0]], rest[1:], p)
	default:
		o.followResource(m.definitions[root+"."+name], rest, p)
	}
}

// withoutKey removes the key of an instance from the beginning of a path.
func (d *definition) withoutKey(path []string) []string {
	if len(path) > 0 && (d.arguments["for_each"] != nil || path[0] == anyKey) {
		return path[1:]
	}
	return path
}

func (o *origins) followOutput(m *module, path []string, p passage) {
	if path = m.call.withoutKey(path); len(path) > 0 {
		o.followArgument(m.definitions["output."+path[0]], append([]string{"value"}, path[1:]...), p)
		return
	}
	for _, name := range slices.Collect(maps.Keys(o.selected)) {
		o.followArgument(m.definitions["output."+name], []string{"value"}, p)
	}
}

// containerTypes lists the resources of AWS whose content takes effect wherever they are referred to.
var containerTypes = []string{"aws_iam_policy", "aws_ec2_managed_prefix_list"}

func (o *origins) followResource(d *definition, path []string, p passage) {
	if d == nil {
		return
	}
	u := use{definition: d, passage: p}
	if path = d.withoutKey(path); len(path) > 0 {
		u.attribute = path[0]
	}
	o.uses = append(o.uses, u)
	switch {
	case !strings.HasPrefix(d.kind, "aws_") || slices.Contains(containerTypes, d.kind):
		// A policy document or a template computes its result from all its arguments.
		o.followArgument(d, nil, p)
	case u.attribute != "":
		o.followArgument(d, path[:1], p)
	default:
		for _, name := range slices.Collect(maps.Keys(o.selected)) {
			o.followArgument(d, []string{name}, p)
		}
	}
}

// reads reports whether a use may read an attribute.
func (o *origins) reads(u use, attribute string) bool {
	return u.attribute == attribute || u.attribute == "" && o.selected[attribute]
}

// secretKeys returns the keys that may be selected from secrets after jsondecode. It returns nil if no secret is decoded.
func (c configuration) secretKeys() []string {
	keys := map[string]bool{}
	for _, d := range c {
		for argument := range d.arguments {
			o := d.originsOf(argument)
			if slices.ContainsFunc(o.uses, func(u use) bool { return u.isDecoded && o.reads(u, standin.SecretAttribute) }) {
				maps.Copy(keys, o.selected)
				// The secret needs a member even if none is selected by name.
				keys["placeholder"] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
