package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// goPackage is a package as `go list` describes it.
type goPackage struct {
	ImportPath string
	Dir        string
	Standard   bool
	EmbedFiles []string
	Module     *goModule
}

// goRoot returns GOROOT, given a standard package. The go command's field Root is wrong for a vendored package that the
// binary also imports from its module.
func (p goPackage) goRoot() string {
	return filepath.Clean(strings.TrimSuffix(p.Dir, filepath.Join("src", p.ImportPath)))
}

type goModule struct {
	Path    string
	Version string
	Dir     string
	Main    bool
}

// linkedPackages returns all packages of the postern binary, given the repository's root.
func linkedPackages(root string) ([]goPackage, error) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Standard,EmbedFiles,Module", "./cmd/postern")
	list.Dir = root
	list.Env = append(os.Environ(), "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the binary's packages: %w", err)
	}
	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}
