// Package spool holds response bodies between their arrival from a backend and their delivery to a client, and request bodies
// that may have to be sent again.
//
// Bodies share a limited amount of memory. What does not fit goes to temporary files, so that slow clients neither
// exhaust the memory nor delay other clients. A Store is safe for concurrent use, and a Body is not.
package spool

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/posternhq/postern/internal/file/stall"
)

const (
	// DefaultMemory and DefaultDisk are the default limits of a Store, in bytes.
	DefaultMemory = 256 << 20
	DefaultDisk   = 16 << 30
	// workSpace limits the total size of the bodies that are being transformed. A transformation needs a multiple of
	// its body's size.
	workSpace = 24 << 20
)

// ErrFull is wrapped by the error for a body that fits neither into memory nor into a temporary file.
var ErrFull = errors.New("the memory for response bodies is full")

// Config configures a Store. Each field has a default.
type Config struct {
	// Memory limits the memory of all bodies, apart from the first BlockSize bytes of each.
	Memory int64
	// Disk limits the total size of the temporary files.
	Disk int64
	// Dir is the directory of the temporary files. The default is os.TempDir.
	Dir string
}

// Store enforces the limits that a set of bodies shares.
type Store struct {
	dir          string
	memory, disk budget
	// uploads counts the part of memory that holds requests.
	uploads budget
	work    *semaphore.Weighted
	// guard makes a hung disk fail requests as a full disk does.
	guard stall.Guard
}

// NewStore returns an empty Store.
func NewStore(cfg Config) *Store {
	return &Store{
		dir:     cfg.Dir,
		memory:  budget{limit: cmp.Or(cfg.Memory, DefaultMemory)},
		uploads: budget{limit: cmp.Or(cfg.Memory, DefaultMemory) / uploadShare},
		disk:    budget{limit: cmp.Or(cfg.Disk, DefaultDisk)},
		work:    semaphore.NewWeighted(workSpace),
	}
}

// MemoryUsed returns the number of bytes that count against Config.Memory.
func (s *Store) MemoryUsed() int64 { return s.memory.used.Load() }

// DiskUsed returns the total size of the temporary files.
func (s *Store) DiskUsed() int64 { return s.disk.used.Load() }

// BeginWork waits until there is room to transform size bytes in memory. The caller must not wait for the network, or
// call BeginWork again, before it calls done.
func (s *Store) BeginWork(ctx context.Context, size int64) (done func(), err error) {
	if size <= BlockSize {
		return func() {}, nil
	}
	weight := min(size, workSpace)
	if err := s.work.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	return func() { s.work.Release(weight) }, nil
}

// budget counts bytes up to a limit.
type budget struct {
	limit int64
	used  atomic.Int64
}

func (b *budget) take(n int64) bool {
	if b.used.Add(n) > b.limit {
		b.release(n)
		return false
	}
	return true
}

func (b *budget) release(n int64) { b.used.Add(-n) }
