package arch

import (
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestEmulatorIsFenced checks that exactly one file outside the emulator imports it, not counting tests. The core
// must not depend on the services that exist only for deployment tools.
func TestEmulatorIsFenced(t *testing.T) {
	const (
		emulator = module + "/controlplane/emulator"
		wiring   = module + "/controlplane/emulator.go"
	)
	isEmulator := func(path string) bool { return within(path, emulator) }
	var importers []string
	for _, p := range packages(t) {
		if isEmulator(p.ImportPath) || !slices.ContainsFunc(p.Imports, isEmulator) {
			continue
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, spec := range file.Imports {
				if isEmulator(strings.Trim(spec.Path.Value, `"`)) {
					importers = append(importers, p.ImportPath+"/"+name)
					break
				}
			}
		}
	}
	if !slices.Equal(importers, []string{wiring}) {
		t.Errorf("the emulator is imported by %q, but only %s may import it", importers, wiring)
	}
}
