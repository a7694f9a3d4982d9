package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

// clockReaders lists the functions that read the clock or wait for it. The types of package time stay allowed.
var clockReaders = []string{
	"time.Now", "time.Since", "time.Until", "time.Sleep", "time.After", "time.AfterFunc", "time.Tick", "time.NewTimer",
	"time.NewTicker", "timestamppb.Now", "context.WithTimeout", "context.WithDeadline",
}

// isImpure reports whether a piece of code starts a goroutine or reads the clock.
func isImpure(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		return true
	case *ast.SelectorExpr:
		return n.Sel.Name == "Go" || slices.Contains(clockReaders, types.ExprString(n))
	}
	return false
}

// TestModelIsPure checks that the results of model depend only on their arguments.
func TestModelIsPure(t *testing.T) {
	files := token.NewFileSet()
	for _, p := range packages(t) {
		if !within(p.ImportPath, module+"/controlplane/model") {
			continue
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				if isImpure(n) {
					t.Errorf("%s starts a goroutine or reads the clock: leave that to the caller", files.Position(n.Pos()))
				}
			}
		}
	}
}

func TestImpureCode(t *testing.T) {
	for code, want := range map[string]bool{
		"go work()":            true,
		"group.Go(work)":       true,
		"now := time.Now":      true,
		"now.Add(time.Second)": false,
		"now.After(expiry)":    false,
	} {
		parsed, err := parser.ParseExpr("func() {" + code + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(slices.Collect(ast.Preorder(parsed)), isImpure); got != want {
			t.Errorf("%s: got impure = %t, want %t", code, got, want)
		}
	}
}
