// Package apis contains realistic APIs, one per directory. Each directory has the AWS CLI commands that create the API,
// the handlers of its functions, and curl requests with their responses. The APIs are examples for users, who run them
// with the script next to this file, as the test does.
package apis

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// needs lists the tools that each API requires in addition to the script's tools.
var needs = map[string]string{"cors": "node", "deployed": "python3", "errors": "python3", "files": "python3", "keys": "bash", "token": "node"}

func TestAPIs(t *testing.T) {
	if runtime.GOOS == "windows" {
		optional.Missing(t, "the script needs a Unix shell")
	}
	for _, tool := range []string{"bash", "aws", "curl", "jq"} {
		optional.Tool(t, tool)
	}
	binary, err := clusters.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	folders, err := filepath.Glob("*/api.sh")
	if err != nil || len(folders) != len(needs) {
		t.Fatalf("found %v, %v; want the directories of needs", folders, err)
	}
	for api, tool := range needs {
		t.Run(api, func(t *testing.T) {
			optional.Tool(t, tool)
			want, err := os.ReadFile(filepath.Join(api, "calls.txt"))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			var out, problems bytes.Buffer
			run := exec.CommandContext(ctx, "./run", api)
			run.Env = append(os.Environ(), "POSTERN="+binary)
			run.Stdout, run.Stderr = &out, &problems
			run.Cancel = func() error { return run.Process.Signal(syscall.SIGTERM) } // The script stops the processes that it started.
			run.WaitDelay = 10 * time.Second
			if err := run.Run(); err != nil || out.String() != string(want) {
				t.Errorf("%v\n%s\ngot\n%s\nwant\n%s", err, problems.String(), out.String(), want)
			}
		})
	}
}
