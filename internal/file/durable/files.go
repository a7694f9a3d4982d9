package durable

import "os"

// Files is the subset of a file system that crash-safe storage needs.
type Files interface {
	MkdirAll(dir string) error
	// Open opens a file for reading and writing. With create, it is new and empty.
	Open(path string, create bool) (File, error)
	ReadFile(path string) ([]byte, error)
	Rename(from, to string) error
	Remove(path string) error
	SyncFolder(dir string) error
}

// File is an open file.
type File interface {
	ReadAt(b []byte, at int64) (int, error)
	WriteAt(b []byte, at int64) (int, error)
	Truncate(size int64) error
	Size() (int64, error)
	Sync() error
	Close() error
}

// Host is the file system of this machine. Only the owner can read what it creates.
type Host struct{}

// MkdirAll implements Files.
func (Host) MkdirAll(dir string) error { return MkdirAll(dir) }

// Open implements Files.
func (Host) Open(path string, create bool) (File, error) {
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE | os.O_TRUNC
	}
	f, err := os.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return hostFile{f}, nil
}

// ReadFile implements Files.
func (Host) ReadFile(path string) ([]byte, error) { return os.ReadFile(path) }

// Rename implements Files.
func (Host) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements Files.
func (Host) Remove(path string) error { return os.Remove(path) }

// SyncFolder implements Files.
func (Host) SyncFolder(dir string) error { return SyncFolder(dir) }

type hostFile struct{ *os.File }

func (f hostFile) Sync() error { return Sync(f.File) }

func (f hostFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
