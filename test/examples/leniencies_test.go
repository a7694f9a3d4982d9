package examples

import (
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

// A request, `vpc why` and `postern warnings` agree about placeholders and backend certificates, in both modes.
func TestIntegrationLeniencies(t *testing.T) {
	curl := optional.Tool(t, "curl")
	a, _ := start(t)
	base := a.deploy("shop", "../test/examples/testdata/leniencies.yaml", nil)["Url"]
	// causes holds the reason why AWS fails each request, if it does.
	causes := map[string]string{
		"/public":     "",
		"/insecure":   "",
		"/private":    "comes from a private CA",
		"/misnamed":   "not other.example.com",
		"/unmapped/1": "{id} without a mapping",
	}
	for _, mode := range []string{"--no-strict", "--strict"} {
		a.postern("admin", "settings", mode)
		a.postern("wait", "--latest")
		warnings, err := a.try("warnings")
		if got := strings.Count(warnings, "returns 500"); err == nil || got != 3 {
			t.Errorf("%s: got %d warnings and the error %v, want 3 and a failure:\n%s", mode, got, err, warnings)
		}
		wantParts(t, warnings, "\ncertificate-validation (account ", ")\n  Postern issued")
		for path, cause := range causes {
			wantParts(t, warnings, cause)
			status := a.postern("vpc", "exec", "internet", "--", curl, "-sS", "-m", "60", "-o", os.DevNull, "-w", "%{http_code}", base+path)
			want := "200"
			if mode == "--strict" && cause != "" {
				want = "500"
			}
			if status != want {
				t.Errorf("%s, %s: got the status %s, want %s", mode, path, status, want)
			}
			if path == "/unmapped/1" {
				// The dry run does not build the backend's request.
				continue
			}
			explanation, err := a.try("vpc", "why", "internet", base+path)
			if (err == nil) != (want == "200") || err != nil && !strings.Contains(strings.Join(strings.Fields(explanation), " "), cause) {
				t.Errorf("%s, %s: vpc why does not explain the status %s (%v):\n%s", mode, path, want, err, explanation)
			}
		}
	}
}
