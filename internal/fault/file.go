package fault

import (
	"os"

	"github.com/posternhq/postern/internal/file/durable"
)

// File is an open file that is read and written at offsets, such as a file of the Raft log.
type File interface {
	ReadAt(b []byte, at int64) (int, error)
	WriteAt(b []byte, at int64) (int, error)
	Sync() error
	Close() error
}

// File wraps f so that it suffers the disk's faults. A lost or torn write simulates a power failure: the
// process exits immediately, and after its restart finds only the data that reached the disk. A nil Set
// returns f itself.
func (s *Set) File(f File) File {
	if s == nil {
		return f
	}
	return faultyFile{f, s}
}

type faultyFile struct {
	File
	set *Set
}

// ReadAt implements io.ReaderAt.
func (f faultyFile) ReadAt(b []byte, at int64) (int, error) {
	if out := f.set.Disk(Read); out.Err != nil {
		return 0, out.Err
	}
	return f.File.ReadAt(b, at)
}

// WriteAt implements io.WriterAt.
func (f faultyFile) WriteAt(b []byte, at int64) (int, error) {
	out := f.set.Disk(Write)
	if out.Err != nil {
		return 0, out.Err
	}
	reaches := out.Reaches(b)
	if len(reaches) < len(b) {
		// A disk writes whole sectors.
		end := (at + int64(len(reaches))) &^ (sector - 1)
		_, _ = f.File.WriteAt(reaches[:max(0, end-at)], at)
		PowerOff()
	}
	return f.File.WriteAt(reaches, at)
}

const sector = 512

// Sync returns when everything written is on disk.
func (f faultyFile) Sync() error {
	if out := f.set.Disk(Sync); out.Err != nil {
		return out.Err
	}
	return f.File.Sync()
}

// Files wraps a file system so that every change of a directory waits while the disk hangs. A nil Set returns inner.
func (s *Set) Files(inner durable.Files) durable.Files {
	if s == nil {
		return inner
	}
	return hangingFiles{inner, s}
}

type hangingFiles struct {
	durable.Files
	set *Set
}

func (f hangingFiles) Open(path string, create bool) (durable.File, error) {
	if create {
		f.set.Disk(Modify)
	}
	return f.Files.Open(path, create)
}

func (f hangingFiles) Rename(from, to string) error {
	f.set.Disk(Modify)
	return f.Files.Rename(from, to)
}

func (f hangingFiles) Remove(path string) error {
	f.set.Disk(Modify)
	return f.Files.Remove(path)
}

func (f hangingFiles) SyncFolder(dir string) error {
	f.set.Disk(Modify)
	return f.Files.SyncFolder(dir)
}

// PowerOff terminates this process immediately, without any cleanup.
func PowerOff() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Kill()
	}
	select {}
}
