package systems

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var names = flag.String("systems", "", "operating systems for which TestTypes checks everything, as in darwin,windows")

// TestTypes type-checks all packages and tests for other operating systems. It reads only the exports of other modules,
// because building them for each system takes minutes.
func TestTypes(t *testing.T) {
	if *names == "" {
		t.Skip("no system is given with -systems")
	}
	module, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	parse := func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
		file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
		if err != nil || strings.HasPrefix(name, module) {
			return file, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				f.Body = nil
			}
		}
		return file, nil
	}
	for name := range strings.SplitSeq(*names, ",") {
		t.Run(name, func(t *testing.T) {
			found, err := packages.Load(&packages.Config{
				Mode:      packages.NeedName | packages.NeedCompiledGoFiles | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax,
				Dir:       module,
				Env:       append(os.Environ(), "GOOS="+name, "CGO_ENABLED=0"),
				Tests:     true,
				ParseFile: parse,
			}, "./...")
			if err != nil || len(found) == 0 {
				t.Fatalf("%d packages: %v", len(found), err)
			}
			for _, p := range found {
				if strings.HasSuffix(p.PkgPath, ".test") { // the main package that go test writes
					continue
				}
				for _, e := range p.Errors {
					t.Errorf("the type check failed: %v", e)
				}
			}
		})
	}
}
