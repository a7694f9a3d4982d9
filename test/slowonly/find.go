package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"

	"github.com/posternhq/postern/internal/pattern"
)

// slowNames lists the identifiers through which a test depends on -short: testing.Short, and the packages that call it.
var slowNames = []string{"Short", "optional", "moto", "powerloss"}

var testName = pattern.Lazy(`^(Test|Fuzz|Example)`)

// findSlowTests returns the tests of a package that refer to one of slowNames, directly or through other declarations.
// It matches identifiers by name alone, so it may return too many tests.
func findSlowTests(dir fs.FS) ([]string, error) {
	files, err := fs.Glob(dir, "*_test.go")
	if err != nil {
		return nil, err
	}
	graph := references{users: map[string][]string{}}
	for _, name := range files {
		source, err := fs.ReadFile(dir, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, graph.addDeclaration)
	}
	slow := map[string]bool{}
	graph.markWithUsers(slowNames, slow)
	if slow["TestMain"] || slow["init"] {
		return graph.tests, nil
	}
	return slices.DeleteFunc(graph.tests, func(test string) bool { return !slow[test] }), nil
}

// references records which top-level declarations use which identifiers.
type references struct {
	// users maps an identifier to the functions, methods and variables whose declarations contain it.
	users map[string][]string
	tests []string
}

// addDeclaration is a visitor for ast.Inspect.
func (r *references) addDeclaration(node ast.Node) (descend bool) {
	switch declaration := node.(type) {
	case *ast.FuncDecl:
		name := declaration.Name.Name
		r.addUses(name, declaration)
		if testName().MatchString(name) && name != "TestMain" {
			r.tests = append(r.tests, name)
		}
		return false
	case *ast.ValueSpec:
		for _, name := range declaration.Names {
			r.addUses(name.Name, declaration)
		}
		return false
	}
	return true
}

func (r *references) addUses(user string, declaration ast.Node) {
	for node := range ast.Preorder(declaration) {
		if used, ok := node.(*ast.Ident); ok && used.Name != "_" {
			r.users[used.Name] = append(r.users[used.Name], user)
		}
	}
}

func (r *references) markWithUsers(names []string, marked map[string]bool) {
	for _, name := range names {
		if !marked[name] {
			marked[name] = true
			r.markWithUsers(r.users[name], marked)
		}
	}
}
