package finding_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/posternhq/postern/controlplane/diagnose/finding"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

//go:generate go test -run TestManualIsCurrent . -update

var updateManual = flag.Bool("update", false, "regenerate docs/reference/findings.md")

const moduleRoot = "../../.."

func TestManualIsCurrent(t *testing.T) {
	const path = moduleRoot + "/docs/reference/findings.md"
	var want strings.Builder
	err := template.Must(template.ParseFiles("testdata/findings.md.tmpl")).Execute(&want, map[string]string{
		"Defects": manualTable(t, adminv1.Severity_SEVERITY_FAULT, otherDefects),
		"Doubts":  manualTable(t, adminv1.Severity_SEVERITY_DOUBT, otherDoubts),
		"Notes":   manualTable(t, adminv1.Severity_SEVERITY_NOTE, nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	if *updateManual {
		if err := os.WriteFile(path, []byte(want.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want.String() {
		t.Error("docs/reference/findings.md is outdated; run go generate ./controlplane/diagnose/finding")
	}
}

// manualTable returns a Markdown table of the kinds with a severity and of the other entries, sorted by name.
func manualTable(t *testing.T, severity adminv1.Severity, others []manualEntry) string {
	t.Helper()
	entries := slices.Clone(others)
	for _, kind := range finding.Kinds() {
		if kind.Severity != severity {
			continue
		}
		if i := slices.IndexFunc(entries, func(e manualEntry) bool { return e.name == kind.Name }); i >= 0 {
			entries[i].meaning = kind.Meaning
		} else {
			entries = append(entries, manualEntry{kind.Name, "check", kind.Meaning})
		}
	}
	slices.SortFunc(entries, func(a, b manualEntry) int { return strings.Compare(a.name, b.name) })
	var table strings.Builder
	table.WriteString("| name | meaning | gates |\n| --- | --- | --- |\n")
	for _, e := range entries {
		if !strings.HasSuffix(e.meaning, ".") {
			t.Errorf("%s has the meaning %q, want a sentence", e.name, e.meaning)
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s |\n", e.name, e.meaning, e.gates)
	}
	return table.String()
}

func TestManualDescribesEveryName(t *testing.T) {
	raised := raisedNames(t)
	for _, e := range slices.Concat(otherDefects, otherDoubts) {
		if !raised[e.name] {
			t.Errorf("nothing raises %s; remove it from manualtable_test.go", e.name)
		}
		delete(raised, e.name)
	}
	for _, kind := range finding.Kinds() {
		delete(raised, kind.Name)
	}
	for name := range raised {
		t.Errorf("the manual does not describe %s; add it to manualtable_test.go", name)
	}
}

// raisedNames returns the literals and constants that the product's source uses as names of doubts and findings. It
// omits computed names, such as the kinds of gaps, which package mark describes.
func raisedNames(t *testing.T) map[string]bool {
	t.Helper()
	scan := nameScan{constants: map[string]string{}, names: map[string]bool{}}
	for _, dir := range []string{"chaos", "cmd", "controlplane", "internal"} {
		err := filepath.WalkDir(filepath.Join(moduleRoot, dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				scan.visit(file.Name.Name, node)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, reference := range scan.references {
		if name, ok := scan.constants[reference]; ok {
			scan.names[name] = true
		}
	}
	return scan.names
}

// nameFields maps each type that carries a doubt or a finding to the field with its name.
var nameFields = map[string]string{
	"adminv1.Doubt":        "Name",
	"adminv1.Finding":      "Kind",
	"evidence.Doubt":       "Name",
	"leniency.Doubt":       "Name",
	"projectcheck.Finding": "Kind",
}

// nameScan collects names from syntax trees. It identifies a constant as PACKAGE.NAME.
type nameScan struct {
	constants  map[string]string
	references []string
	names      map[string]bool
}

func (s *nameScan) visit(pkg string, node ast.Node) {
	switch n := node.(type) {
	case *ast.ValueSpec:
		for i, value := range n.Values {
			s.declare(pkg, n.Names[i], value)
		}
	case *ast.CallExpr:
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "AddDoubt" {
			s.use(pkg, n.Args[0])
		}
	case *ast.CompositeLit:
		field := pkg + "." + nameFields[qualifiedName(pkg, n.Type)]
		for _, element := range n.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok && qualifiedName(pkg, pair.Key) == field {
				s.use(pkg, pair.Value)
			}
		}
	}
}

func (s *nameScan) declare(pkg string, name *ast.Ident, value ast.Expr) {
	literal, ok := value.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return
	}
	s.constants[qualifiedName(pkg, name)] = strings.Trim(literal.Value, `"`)
	// These constants reach their doubts through variables. A plain Doubt is a severity.
	isOfRollout := pkg == "difference" && name.IsExported() && strings.Contains(literal.Value, "-")
	if isOfRollout || strings.HasPrefix(name.Name, "Doubt") && name.Name != "Doubt" {
		s.use(pkg, literal)
	}
}

func (s *nameScan) use(pkg string, name ast.Expr) {
	if literal, ok := name.(*ast.BasicLit); ok {
		s.names[strings.Trim(literal.Value, `"`)] = true
	} else {
		s.references = append(s.references, qualifiedName(pkg, name))
	}
}

// qualifiedName returns PACKAGE.NAME for an identifier that is used in pkg, and "" for any other expression.
func qualifiedName(pkg string, expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.Ident:
		return pkg + "." + e.Name
	case *ast.SelectorExpr:
		if imported, ok := e.X.(*ast.Ident); ok {
			return imported.Name + "." + e.Sel.Name
		}
	}
	return ""
}
