// Package lockfile prevents two processes from using the same directory.
package lockfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// ErrLocked is returned when another process holds the lock.
var ErrLocked = errors.New("in use by another process")

// Lock locks a file, creating it if necessary, or returns ErrLocked at once.
// The operating system releases the lock when the process ends, even if it crashes.
func Lock(name string) (unlock func() error, err error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lock: %w", err)
	}
	return hold(f, exclusive)
}

// LockToRead is like Lock, but writes nothing, and admits other readers. A file that does not exist needs no lock.
func LockToRead(name string) (unlock func() error, err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return func() error { return nil }, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open lock: %w", err)
	}
	return hold(f, shared)
}

func hold(f *os.File, mode lockMode) (unlock func() error, err error) {
	if err := lock(f, mode); err != nil {
		f.Close()
		if errors.Is(err, errHeld) {
			return nil, ErrLocked
		}
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return f.Close, nil
}
