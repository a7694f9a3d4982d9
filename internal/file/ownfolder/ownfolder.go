// Package ownfolder creates temporary directories that are cleaned up even if their process is killed. A
// leftover directory is removed when the next process creates one with the same prefix.
package ownfolder

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/internal/file/lockfile"
)

// lockName is the name of the lock file that the directory's process holds.
const lockName = "lock"

// Folder is a folder that this process alone uses, until it removes it.
type Folder struct {
	Path   string
	unlock func() error
}

// New creates a directory whose name begins with prefix. No other directories may use that prefix.
func New(prefix string) (*Folder, error) {
	// Glob fails only for a malformed pattern.
	left, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*", lockName))
	for _, lock := range left {
		if unlock, err := lockfile.Lock(lock); err == nil {
			// Remove the lock file last, so that the next process retries whatever cannot be removed now.
			if err := empty(filepath.Dir(lock)); err != nil {
				_ = unlock()
				continue
			}
			// Windows cannot remove an open file.
			_ = unlock()
			_ = os.RemoveAll(filepath.Dir(lock))
		}
	}
	for tries := 3; ; tries-- {
		path, err := os.MkdirTemp("", prefix)
		if err != nil {
			return nil, err
		}
		unlock, err := lockfile.Lock(filepath.Join(path, lockName))
		if err == nil {
			// Check that the directory still exists. Before it was locked, another process may have removed
			// it as a leftover.
			if _, err = os.Stat(filepath.Join(path, lockName)); err == nil {
				return &Folder{Path: path, unlock: unlock}, nil
			}
			_ = unlock()
		}
		_ = os.RemoveAll(path)
		if tries == 0 {
			return nil, err
		}
	}
}

// empty removes everything in a directory except the lock file.
func empty(path string) error {
	entries, err := os.ReadDir(path)
	errs := []error{err}
	for _, e := range entries {
		if e.Name() != lockName {
			errs = append(errs, os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// Remove removes the directory and its contents.
func (f *Folder) Remove() error { return errors.Join(f.unlock(), os.RemoveAll(f.Path)) }
