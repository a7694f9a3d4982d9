package function

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// These scripts are minimal Lambda runtimes that need only the interpreter: they load the module that
// _HANDLER names, and talk to the Runtime API.
var (
	//go:embed loop.js
	nodeLoop string
	//go:embed loop.py
	pythonLoop string
)

// languages maps the extension of a handler's file to the way that it is run.
var languages = []struct {
	extensions []string
	command    func() []string
}{
	{[]string{".js", ".mjs", ".cjs", ".ts"}, func() []string { return []string{"node", "-e", nodeLoop} }},
	{[]string{".py"}, func() []string { return []string{python(), "-c", pythonLoop} }},
}

// Command returns the command that runs a handler such as index.handler, whose module is a Node.js or
// Python file in dir.
func Command(dir, handler string) ([]string, error) {
	dot := strings.LastIndexByte(handler, '.')
	if dot <= 0 || dot == len(handler)-1 {
		return nil, fmt.Errorf("handler %q: expected MODULE.FUNCTION, such as index.handler", handler)
	}
	module := filepath.Join(dir, filepath.FromSlash(handler[:dot]))
	var known []string
	for _, l := range languages {
		for _, extension := range l.extensions {
			if _, err := os.Stat(module + extension); err == nil {
				return l.command(), nil
			}
			known = append(known, extension)
		}
	}
	return nil, fmt.Errorf("handler %s: there is no %s with one of the extensions %s; for other languages, give the command that runs the handler",
		handler, module, strings.Join(known, " "))
}
