package clients

import (
	"bytes"
	"os/exec"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// TestCompletionScripts checks that each shell accepts its completion script.
func TestCompletionScripts(t *testing.T) {
	binary, err := clusters.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			script, err := exec.CommandContext(t.Context(), binary, "completion", shell).Output()
			if err != nil || !bytes.Contains(script, []byte("__complete")) {
				t.Fatalf("postern completion: %v\n%s", err, script)
			}
			check := exec.CommandContext(t.Context(), optional.Tool(t, shell), "-n")
			check.Stdin = bytes.NewReader(script)
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("the shell rejects the completion script: %v\n%s", err, out)
			}
		})
	}
}
