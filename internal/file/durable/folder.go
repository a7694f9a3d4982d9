//go:build !windows

// Package durable makes changes to files and directories survive a crash.
package durable

import (
	"errors"
	"fmt"
	"os"
)

// SyncFolder makes the creation, renaming and removal of files in a directory survive a power failure.
func SyncFolder(dir string) error {
	d, err := os.Open(dir)
	if err == nil {
		err = errors.Join(Sync(d), d.Close())
	}
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return nil
}
