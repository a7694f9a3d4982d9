package admin

import (
	"os"
	"strings"
	"testing"
)

func TestSnapshotNeedsAFile(t *testing.T) {
	dir := t.TempDir()
	_, err := replaceFile(dir, func(*os.File) (int, error) {
		t.Error("saved")
		return 0, nil
	})
	if err == nil || !strings.Contains(err.Error(), "is a directory: name a file in it") {
		t.Error(err)
	}
}
