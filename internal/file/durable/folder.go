//go:build !windows

// Package durable makes changes of folders survive a crash.
package durable

import (
	"errors"
	"fmt"
	"os"
)

// SyncFolder returns when the files that were created, renamed and removed in a folder would be the same
// after a power failure.
func SyncFolder(dir string) error {
	d, err := os.Open(dir)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return nil
}
