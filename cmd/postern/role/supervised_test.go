package role

import (
	"os"
	"path/filepath"
	"testing"
)

// A node's console finds the cluster's proxy once the proxy is running.
func TestProxyOfCluster(t *testing.T) {
	s := supervisor{t.TempDir()}
	if got := s.proxy(); got != "" {
		t.Errorf("without a cluster: %q", got)
	}
	if err := os.WriteFile(filepath.Join(s.dir, "cluster.json"), []byte(`{"format": 1, "addresses": {"proxy": "127.0.0.1:4790"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := s.proxy(); got != "127.0.0.1:4790" {
		t.Errorf("the proxy is at %q", got)
	}
}
