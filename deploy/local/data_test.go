package local

import (
	"errors"
	"os"
	"testing"
)

func TestOnlyATemporaryDataDirectoryIsRemoved(t *testing.T) {
	for dir, want := range map[string]error{"": os.ErrNotExist, t.TempDir(): nil} {
		var c Cluster
		c.cfg.Data = dir
		err := errors.Join(c.openData(), c.closeData())
		if err != nil {
			t.Fatalf("open and close the data directory: %v", err)
		}
		if _, err := os.Stat(c.addresses.Data); !errors.Is(err, want) {
			t.Errorf("stat of the data directory %q after closing: got %v, want %v", dir, err, want)
		}
	}
}
