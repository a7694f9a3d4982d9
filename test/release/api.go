package release

import (
	"bytes"
	"errors"
	"fmt"
	"go/constant"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Packages are the Go packages that the documentation offers to other programs.
var Packages = []string{
	"github.com/posternhq/postern/dataplane/policy",
	"github.com/posternhq/postern/dnsprop/dnstest",
	"github.com/posternhq/postern/posterntest",
}

// API lists what the packages export, one line for each name, field and method, as
// in "dnstest.Start func(t testing.TB, opts ...dnstest.Option) *dnstest.Lab".
// It runs the go command in dir.
func API(dir string, packages ...string) ([]string, error) {
	cmd := exec.Command(
		"go",
		append([]string{"list", "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}} {{.Export}}{{end}}"}, packages...)...,
	)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.Bytes())
	}
	compiled := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[path] = file
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if compiled[path] == "" {
			return nil, errors.New("not compiled")
		}
		return os.Open(compiled[path])
	})
	var lines []string
	for _, path := range packages {
		pkg, err := from.Import(path)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		lines = append(lines, exported(pkg)...)
	}
	return lines, nil
}

func exported(pkg *types.Package) (lines []string) {
	short := func(p *types.Package) string { return p.Name() }
	add := func(name string, t types.Type) {
		lines = append(lines, pkg.Name()+"."+name+" "+withoutNames(types.TypeString(t, short), t, short))
	}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		switch object := object.(type) {
		case *types.Const:
			// Programs may depend on the value of a string constant, so list it. Numeric values are opaque.
			if object.Val().Kind() == constant.String {
				lines = append(
					lines,
					fmt.Sprintf(
						"%s.%s const %s = %s", pkg.Name(), name, types.TypeString(object.Type(), short),
						object.Val().ExactString(),
					),
				)
			} else {
				lines = append(lines, fmt.Sprintf("%s.%s const %s", pkg.Name(), name, types.TypeString(object.Type(), short)))
			}
		case *types.TypeName:
			lines = append(lines, pkg.Name()+"."+name+" type "+kind(object, short))
			addMembers(name, object.Type(), add)
		default:
			add(name, object.Type())
		}
	}
	slices.Sort(lines)
	return lines
}

// kind describes a type without its fields, which are listed on separate lines. An interface is listed with its
// methods, because adding a method would break its implementations.
func kind(t *types.TypeName, short types.Qualifier) string {
	if t.IsAlias() {
		return "= " + types.TypeString(types.Unalias(t.Type()), short)
	}
	if _, ok := t.Type().Underlying().(*types.Struct); ok {
		return "struct"
	}
	return types.TypeString(t.Type().Underlying(), short)
}

func addMembers(name string, t types.Type, add func(name string, t types.Type)) {
	if fields, ok := t.Underlying().(*types.Struct); ok {
		for f := range fields.Fields() {
			if f.Exported() {
				add(name+"."+f.Name(), f.Type())
			}
		}
	}
	if _, ok := t.Underlying().(*types.Interface); ok {
		return
	}
	// The methods of a pointer include those of the value.
	pointer, value := types.NewMethodSet(types.NewPointer(t)), types.NewMethodSet(t)
	for m := range pointer.Methods() {
		if !m.Obj().Exported() {
			continue
		}
		receiver := name
		if value.Lookup(nil, m.Obj().Name()) == nil {
			receiver = "(*" + name + ")"
		}
		add(receiver+"."+m.Obj().Name(), m.Type())
	}
}

// withoutNames describes a function by its types, since the names of its parameters may
// change.
func withoutNames(text string, t types.Type, short types.Qualifier) string {
	signature, ok := t.(*types.Signature)
	if !ok {
		return text
	}
	anonymous := func(tuple *types.Tuple) *types.Tuple {
		var vars []*types.Var
		for v := range tuple.Variables() {
			vars = append(vars, types.NewVar(token.NoPos, v.Pkg(), "", v.Type()))
		}
		return types.NewTuple(vars...)
	}
	plain := types.NewSignatureType(nil, nil, nil, anonymous(signature.Params()), anonymous(signature.Results()), signature.Variadic())
	return types.TypeString(plain, short)
}

// CompareAPI returns the released lines that the current API lacks.
func CompareAPI(released, current []string) (differences []string) {
	for _, was := range released {
		if slices.Contains(current, was) {
			continue
		}
		name, declared, _ := strings.Cut(was, " ")
		at := slices.IndexFunc(current, func(line string) bool { return strings.HasPrefix(line, name+" ") })
		if at < 0 {
			differences = append(differences, name+": is gone")
			continue
		}
		differences = append(differences, fmt.Sprintf("%s: was %s and is %s", name, declared, strings.TrimPrefix(current[at], name+" ")))
	}
	return differences
}
