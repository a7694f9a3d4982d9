package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// ownServers lists the files that may use net/http's server directly, each with its reason.
var ownServers = map[string]string{
	"internal/httpguard/server.go":      "it creates the guarded servers",
	"internal/sandbox/egress/egress.go": "a proxy serves every host name, and refuses the requests that a web page can send to it",
	"controlplane/listen.go":            "the gateway applies httpguard's checks per route",
	"dataplane/balancer/http.go":        "load balancers serve users' applications, and answer browsers as AWS does",
	"dataplane/listen/server.go":        "edges serve users' APIs, and answer browsers as AWS does",
}

// TestGuardedListeners checks that HTTP servers come from internal/httpguard. A server that is created
// elsewhere accepts requests from every web page that the user visits.
func TestGuardedListeners(t *testing.T) {
	found := map[string]bool{}
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		if within(path, "test") || within(path, "proto") {
			continue
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			if name = path + "/" + name; createsServer(file) {
				found[name] = true
				if ownServers[name] == "" {
					t.Errorf("%s creates an HTTP server without browser protection: use httpguard.NewServer", name)
				}
			}
		}
	}
	for name := range ownServers {
		if !found[name] {
			t.Errorf("%s creates no HTTP server: remove it from ownServers", name)
		}
	}
}

// createsServer reports whether a file starts a server of net/http or net/http/httptest, or uses the type
// http.Server other than through a pointer.
func createsServer(file *ast.File) (found bool) {
	creators := map[string][]string{
		"net/http":          {"Server", "Serve", "ServeTLS", "ListenAndServe", "ListenAndServeTLS"},
		"net/http/httptest": {"NewServer", "NewTLSServer", "NewUnstartedServer"},
	}
	byName := map[string][]string{}
	for _, spec := range file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value) // The parser has accepted the literal.
		name := filepath.Base(path)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		byName[name] = creators[path]
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StarExpr:
			_, isType := n.X.(*ast.SelectorExpr)
			return !isType
		case *ast.SelectorExpr:
			if from, ok := n.X.(*ast.Ident); ok && slices.Contains(byName[from.Name], n.Sel.Name) {
				found = true
			}
		}
		return true
	})
	return found
}
