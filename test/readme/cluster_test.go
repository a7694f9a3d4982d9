package readme

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/optional"
)

// TestClusterPage runs the commands of docs/guides/cluster.md. The default ports must be free.
func TestClusterPage(t *testing.T) {
	for _, tool := range []string{"bash", "aws", "curl"} {
		optional.Tool(t, tool)
	}
	dir := filepath.Join(t.TempDir(), "cluster")
	t.Setenv("POSTERN_STRICT", "true")
	t.Setenv("POSTERN_CLUSTER_DIR", dir)
	t.Cleanup(func() {
		if _, err := os.Stat(dir); err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if _, _, err := processes.Down(ctx, dir); err != nil {
			t.Error(err)
		}
	})
	printed := script(t, t.TempDir(), tour(t, "../../docs/guides/cluster.md"))
	for want, times := range map[string]int{
		`[{"id": 1, "type": "cat"}]`: 5,
		"killed n":                   2,
		"without the first leader":   2,
		"no leader":                  1,
		"partitioned: n":             1,
		"healed":                     1,
		"restored version":           1,
		"stopped":                    1,
	} {
		if got := strings.Count(printed, want); got < times {
			t.Errorf("the page's commands printed %q %d times, want %d:\n%s", want, got, times, printed)
		}
	}
}
