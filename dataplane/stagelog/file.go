package stagelog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// File is a log file of limited size. When it is full, it is renamed with the suffix .1, replacing the
// previous such file, and a new file is started. It is safe for concurrent use.
type File struct {
	mu    sync.Mutex
	name  string
	limit int64
	// file is the open log file, or nil after an error.
	file *os.File
	size int64
}

// OpenFile opens a log file for appending.
func OpenFile(name string, limit int64) (*File, error) {
	f := &File{name: name, limit: limit}
	return f, f.open()
}

func (f *File) open() error {
	file, err := os.OpenFile(f.name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of APIs: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	f.file, f.size = file, info.Size()
	return nil
}

// Write appends lines. A single write is never split across two files.
func (f *File) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file != nil && f.size > 0 && f.size+int64(len(p)) > f.limit {
		err := f.file.Close()
		f.file = nil
		if err = errors.Join(err, os.Rename(f.name, f.name+".1")); err != nil {
			return 0, err
		}
	}
	if f.file == nil {
		if err := f.open(); err != nil {
			return 0, err
		}
	}
	n, err := f.file.Write(p)
	f.size += int64(n)
	return n, err
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// Shared wraps a writer so that several edges can use it concurrently.
func Shared(to io.Writer) io.Writer { return &shared{to: to} }

type shared struct {
	mu sync.Mutex
	to io.Writer
}

func (s *shared) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.to.Write(p)
}
