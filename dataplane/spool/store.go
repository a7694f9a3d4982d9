// Package spool holds the bodies of requests and responses between their arrival and their delivery.
//
// Bodies share a limited amount of memory. What does not fit goes to temporary files, so that slow clients neither
// exhaust the memory nor delay other clients. A Store is safe for concurrent use, and a Body is not.
package spool

import (
	"cmp"
	"errors"
	"time"

	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/file/stall"
)

const (
	// DefaultMemory and DefaultDisk are the default limits of a Store, in bytes.
	DefaultMemory = 256 << 20
	DefaultDisk   = 16 << 30
	// slowDiskTime is how long an operation on a file may take before it counts as slow. Hundreds of bodies compete for the
	// disk, and giving up on it breaks them all, whereas waiting delays only the bodies that are in files.
	slowDiskTime = 10 * time.Second
)

// ErrFull is wrapped by the error for a body that fits neither into memory nor into a working temporary file.
var ErrFull = errors.New("there is no room for the body")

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
	memory, disk fairshare.Limit
	// guard makes a hung disk fail requests as a full disk does.
	guard stall.Guard
}

var (
	bodyMemory = fairshare.Resource{Name: "body_memory", Problem: "the memory for bodies: raise --body-memory"}
	bodyFiles  = fairshare.Resource{Name: "body_files", Problem: "the space for temporary files"}
)

// NewStore returns an empty Store.
func NewStore(cfg Config) *Store {
	return &Store{
		dir:    cfg.Dir,
		guard:  stall.Guard{Extra: slowDiskTime},
		memory: fairshare.Limit{Resource: bodyMemory, Size: cmp.Or(cfg.Memory, DefaultMemory)},
		disk:   fairshare.Limit{Resource: bodyFiles, Size: cmp.Or(cfg.Disk, DefaultDisk)},
	}
}

// MemoryUsed returns the number of bytes that count against Config.Memory.
func (s *Store) MemoryUsed() int64 { return s.memory.Used() }

// DiskUsed returns the total size of the temporary files.
func (s *Store) DiskUsed() int64 { return s.disk.Used() }
