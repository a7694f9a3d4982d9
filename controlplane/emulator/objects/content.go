package objects

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// folder stores content in files that are named after their SHA-256.
type folder struct {
	dir string
	// full returns an error if the disk must not take any more content.
	full   func() error
	faults *fault.Set
	// refused is when content was last refused for lack of space, or nil.
	refused atomic.Pointer[time.Time]

	// mu prevents garbage collection (sweep) from deleting a file just when another goroutine starts to use
	// it.
	mu sync.Mutex
	// recorded holds the files that a record has referred to since their last upload. The value is when reclaim first
	// found the file without a record, or zero. It is guarded by mu.
	recorded map[digest]time.Time
	// verified maps a digest to the latest verification of its file.
	verified sync.Map
}

// stamp is a file's size and modification time. It reveals that a program has rewritten the file, but not
// silent corruption by the disk.
type stamp struct{ size, modified int64 }

func stampOf(info fs.FileInfo) stamp { return stamp{info.Size(), info.ModTime().UnixNano()} }

var errDamaged = errors.New("the content does not match its SHA-256")

// saved describes a content file that save has stored.
type saved struct {
	*s3v1.Content
	md5 []byte
}

// save stores the content that it reads. If want is not nil, the content must have that digest. No file is
// left after an error.
func (f *folder) save(from io.Reader, want *digest) (_ *saved, err error) {
	f.faults.Disk(fault.Modify)
	if err := f.create(); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(f.dir, "new-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, file.Close(), os.Remove(file.Name()))
		}
	}()
	sum, sum5 := sha256.New(), md5.New()
	var blocks blockSums
	size, err := io.Copy(io.MultiWriter(writer{file, f.checkSpace}, sum, sum5, &blocks), from)
	if err != nil {
		return nil, err
	}
	d := digest(sum.Sum(nil))
	if want != nil && d != *want {
		return nil, errDamaged
	}
	f.faults.Disk(fault.Sync)
	if err := file.Sync(); err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	s := &saved{Content: &s3v1.Content{Sha256: d[:], Size: size}, md5: sum5.Sum(nil)}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.recorded, d)
	// If the file already exists, replace it anyway. That updates its modification time, so garbage
	// collection (sweep) treats it as new and does not delete it yet.
	if err := errors.Join(file.Close(), os.Rename(file.Name(), f.path(d))); err != nil {
		return nil, err
	}
	if err := durable.SyncFolder(f.dir); err != nil {
		return nil, err
	}
	f.verified.Store(d, verification{stampOf(info), blocks.sums})
	return s, nil
}

// create creates the directory durably, so that it survives a power failure.
func (f *folder) create() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := os.Stat(f.dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	return durable.SyncFolder(filepath.Dir(f.dir))
}

func (f *folder) path(d digest) string { return filepath.Join(f.dir, d.String()) }

// open opens a file after verifying all of its content. A damaged file stays until an intact copy replaces it.
func (f *folder) open(d digest) (_ *os.File, err error) {
	defer func() {
		if err != nil {
			f.verified.Delete(d)
		}
	}()
	file, err := os.Open(f.path(d))
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	sum := sha256.New()
	var blocks blockSums
	if _, err := io.Copy(io.MultiWriter(sum, &blocks), io.NewSectionReader(file, 0, info.Size())); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if digest(sum.Sum(nil)) != d {
		return nil, errors.Join(errDamaged, file.Close())
	}
	f.verified.Store(d, verification{stampOf(info), blocks.sums})
	return file, nil
}

// check returns an error unless this node has an intact file with the digest d. It hashes the file again
// only if its size or modification time has changed since the last verification.
func (f *folder) check(d digest) error {
	if known, ok := f.verified.Load(d); ok {
		if info, err := os.Stat(f.path(d)); err == nil && stampOf(info) == known.(verification).stamp {
			return nil
		}
	}
	file, err := f.open(d)
	if err != nil {
		return err
	}
	return file.Close()
}

// grace is the minimum age of a file that garbage collection (sweep) may delete. It protects uploads in
// progress, because an upload writes its file before the record that refers to the file. An upload that has
// stalled for this long has failed.
const grace = time.Hour

// sweep deletes the files that no record needs.
func (f *folder) sweep(now time.Time, needed func(digest) bool) error {
	files, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range files {
		// A name that is not a SHA-256 belongs to the temporary file of an upload, which may have been
		// interrupted.
		sum, _ := hex.DecodeString(entry.Name())
		if len(sum) == sha256.Size {
			if needed(digest(sum)) {
				continue
			}
			f.verified.Delete(digest(sum))
		}
		err = errors.Join(err, f.remove(entry.Name(), now))
	}
	return err
}

func (f *folder) remove(name string, now time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	path := filepath.Join(f.dir, name)
	info, err := os.Stat(path)
	if err != nil || now.Sub(info.ModTime()) < grace {
		// The file is already gone, or is too new to delete.
		return nil
	}
	if sum, _ := hex.DecodeString(name); len(sum) == sha256.Size {
		delete(f.recorded, digest(sum))
	}
	f.faults.Disk(fault.Modify)
	return os.Remove(path)
}

// writer writes to a file, and fails when the remaining disk space is needed for the node's Raft log.
type writer struct {
	io.Writer
	full func() error
}

func (w writer) Write(b []byte) (int, error) {
	if err := w.full(); err != nil {
		return 0, err
	}
	return w.Writer.Write(b)
}

// pieces reads content that is stored in several files, one after the other.
type pieces []piece

type piece struct {
	*os.File
	start, end int64
}

func (p pieces) Close() error {
	var err error
	for _, one := range p {
		err = errors.Join(err, one.Close())
	}
	return err
}

// ReadAt implements io.ReaderAt.
func (p pieces) ReadAt(b []byte, at int64) (n int, err error) {
	for _, one := range p {
		if at < one.start || at >= one.end {
			continue
		}
		some := b[n:min(len(b), n+int(one.end-at))]
		read, err := one.File.ReadAt(some, at-one.start)
		n, at = n+read, at+int64(read)
		if read < len(some) {
			return n, err
		}
		if n == len(b) {
			return n, nil
		}
	}
	return n, io.EOF
}
