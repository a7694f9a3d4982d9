// Package ownfolder makes temporary folders that do not outlive their process for long: what
// a killed process has left is removed when the next one makes a folder with the same prefix.
package ownfolder

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/internal/file/lockfile"
)

// lockName is the file that the process holds which uses the folder.
const lockName = "lock"

// Folder is a folder that this process alone uses, until it removes it.
type Folder struct {
	Path   string
	unlock func() error
}

// New makes a folder, whose name begins with the prefix. Only folders that New has made may
// have such names.
func New(prefix string) (*Folder, error) {
	left, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*", lockName)) // fails for a bad pattern only
	for _, lock := range left {
		if unlock, err := lockfile.Lock(lock); err == nil {
			// The lock goes last: what can't be removed yet is left to the next process.
			if err := empty(filepath.Dir(lock)); err != nil {
				_ = unlock()
				continue
			}
			_ = unlock() // Windows removes no file that is open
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
			// Before it was locked, another process may have taken it for one that was left.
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

// empty removes all but the lock.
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

// Remove removes the folder with all that is in it.
func (f *Folder) Remove() error { return errors.Join(f.unlock(), os.RemoveAll(f.Path)) }
