package stall

import (
	"bytes"
	"time"

	"github.com/posternhq/postern/internal/file/durable"
)

// syncTimePerByte is the extra time that syncing may take for each written byte. It corresponds to 10 MB/s.
const syncTimePerByte = 100 * time.Nanosecond

// Files returns a file system whose operations all go through g.
func (g *Guard) Files(inner durable.Files) durable.Files { return files{g, inner} }

type files struct {
	guard *Guard
	inner durable.Files
}

func (f files) MkdirAll(dir string) error {
	return f.guard.Do(func() error { return f.inner.MkdirAll(dir) })
}

func (f files) Open(path string, create bool) (durable.File, error) {
	opened, err := Call(f.guard, func() (durable.File, error) { return f.inner.Open(path, create) })
	if err != nil {
		return nil, err
	}
	return f.guard.File(opened), nil
}

func (f files) ReadFile(path string) ([]byte, error) {
	return Call(f.guard, func() ([]byte, error) { return f.inner.ReadFile(path) })
}

func (f files) Rename(from, to string) error {
	return f.guard.Do(func() error { return f.inner.Rename(from, to) })
}

func (f files) Remove(path string) error {
	return f.guard.Do(func() error { return f.inner.Remove(path) })
}

func (f files) SyncFolder(dir string) error {
	return f.guard.Do(func() error { return f.inner.SyncFolder(dir) })
}

// File returns a file whose operations all go through g. The file is not safe for concurrent use.
func (g *Guard) File(inner durable.File) durable.File { return &file{guard: g, inner: inner} }

// file copies the caller's buffers, because an abandoned operation keeps using its buffer.
type file struct {
	guard *Guard
	inner durable.File
	// unsynced is the number of bytes written since the last Sync.
	unsynced int
}

func (f *file) ReadAt(b []byte, at int64) (int, error) {
	own := make([]byte, len(b))
	n, err := Call(f.guard, func() (int, error) { return f.inner.ReadAt(own, at) })
	return copy(b, own[:n]), err
}

func (f *file) WriteAt(b []byte, at int64) (int, error) {
	own := bytes.Clone(b)
	f.unsynced += len(b)
	return Call(f.guard, func() (int, error) { return f.inner.WriteAt(own, at) })
}

func (f *file) Truncate(size int64) error {
	return f.guard.Do(func() error { return f.inner.Truncate(size) })
}

func (f *file) Size() (int64, error) { return Call(f.guard, f.inner.Size) }

func (f *file) Sync() error {
	extra := time.Duration(f.unsynced) * syncTimePerByte
	f.unsynced = 0
	return f.guard.DoLong(extra, f.inner.Sync)
}

func (f *file) Close() error { return f.guard.Release(f.inner.Close) }
