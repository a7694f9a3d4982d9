package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Sync writes an open file or directory to the disk. Tests that simulate power failures replace it in TestMain.
var Sync = (*os.File).Sync

// MkdirAll creates a directory and its missing parents, so that they survive a power failure. Only the owner can read
// them.
func MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return os.MkdirAll(dir, 0o700)
	}
	if err := MkdirAll(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// A parent that is writable but not readable cannot be synced.
	if err := SyncFolder(parent); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
