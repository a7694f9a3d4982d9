// Package experiments is the library of chaos experiments that is built into the binary.
// Each experiment is a YAML file in this directory, and its name is the file's name
// without the extension.
package experiments

import (
	"embed"
	"io/fs"
	"slices"
	"strings"
)

const extension = ".yaml"

//go:embed *.yaml
var files embed.FS

// Names returns the names of all experiments, sorted.
func Names() []string {
	// Glob fails only for a malformed pattern.
	names, _ := fs.Glob(files, "*"+extension)
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, extension)
	}
	slices.Sort(names)
	return names
}

// Read returns the text of an experiment, and reports whether the library contains it.
// The name may end in .yaml.
func Read(name string) (text []byte, ok bool) {
	text, err := files.ReadFile(strings.TrimSuffix(name, extension) + extension)
	return text, err == nil
}
