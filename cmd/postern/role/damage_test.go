package role

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/pki"
)

// An edge or a DNS server that finds a damaged file names the file and says what to do.
func TestDamagedFilesOfPlaces(t *testing.T) {
	edge := []string{"edge", "--id", "edge1", "--edge-port", "0", "--listen-public", "127.0.0.1:0"}
	dns := []string{"dns", "--id", "dns1", "--listen-dns", "127.0.0.1:0", "--authority-port", "0"}
	tests := []struct {
		file string
		args []string
		says string
	}{
		{"edges/edge1/instance", edge, "delete"},
		{"edges/edge1/max-staleness", edge, "delete"},
		{"edges/edge1/serving.key", edge, "delete"},
		{"pki/edge-edge1.seal", edge, "delete"},
		{"dns/instance", dns, "delete"},
		{"dns/max-staleness", dns, "delete"},
		{"pki/dns-dns1.seal", dns, "delete"},
		{"pki/ca.key", dns, "backup"},
		{"ca.pem", edge, "backup"},
	}
	for _, test := range tests {
		for name, content := range map[string]string{"empty": "", "changed": "xyz"} {
			t.Run(test.file+" "+name, func(t *testing.T) {
				data := t.TempDir()
				if _, err := pki.LoadOrCreateCA(data); err != nil {
					t.Fatal(err)
				}
				path := filepath.Join(data, test.file)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				var stdout, stderr shared
				code := run(ctx, append(test.args, "--data", data, "--servers", "127.0.0.1:1"), &stdout, &stderr)
				if said := stderr.String(); code != cli.ExitCouldNot || !strings.Contains(said, path) || !strings.Contains(said, test.says) {
					t.Errorf("exit %d: %s", code, said)
				}
			})
		}
	}
}
