package readme

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/posternhq/postern/test/clusters"
)

// built is the folder of the binary that all tests of the package share.
var built string

func TestMain(m *testing.M) {
	code := m.Run()
	if built != "" {
		_ = os.RemoveAll(built)
	}
	os.Exit(code)
}

var build = sync.OnceValues(func() (binary string, err error) {
	if built, err = os.MkdirTemp("", "postern-readme"); err != nil {
		return "", err
	}
	return clusters.Build(context.Background(), built)
})

// install puts the postern command at a path, as a new user would by building it.
func install(t *testing.T, path string) {
	t.Helper()
	binary, err := build()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(binary, path); err != nil {
		t.Fatal(err)
	}
}
