package syncclient

import (
	"context"
	"errors"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/stall"
	"github.com/posternhq/postern/internal/sched"
)

// If a version cannot be saved, the cache is deleted, because a restart would otherwise return to the cached version.
// If the disk does not even delete the cache, the process still applies each version from memory: its old version may
// admit callers that have been revoked, and refusing all requests would turn one storage incident into an outage of all
// edges. Until the cache is gone, the process reports its new versions as pending, so no wait relies on them.

const (
	// deletionPatience is how long a version waits for the deletion of the cache.
	deletionPatience = 500 * time.Millisecond
	// finalWritePatience is the extra time that the last operation on the data directory may take.
	finalWritePatience = 5 * time.Second
)

var errCacheOutdated = errors.New("can't delete its outdated snapshot, to which a restart could return; repair its disk")

func (c *Client) isCacheOutdated() bool { return c.outdatedSince.Load() != 0 }

// invalidateCache deletes the cache, which lacks the versions from since on. If the disk fails or hangs, the deletion
// continues in the background until Run's context ends.
func (c *Client) invalidateCache(since uint64) {
	c.closeCache()
	if isDeleting := c.outdatedSince.Swap(since) != 0; isDeleting {
		return
	}
	deleted := make(chan struct{})
	on := c.cfg.Sched
	on.Go(func() {
		for dropCache(c.unguarded, c.cfg.Dir) != nil {
			if on.Wait(context.Background(), c.cfg.Mend, c.stopped) != sched.Late {
				return
			}
		}
		c.outdatedSince.Store(0)
		close(deleted)
	})
	if on.Wait(context.Background(), deletionPatience, deleted) == sched.Late {
		c.cfg.Logger.Error("this process "+errCacheOutdated.Error(), "version", c.Index())
	}
}

// finalWrite runs the last operation on the data directory. It makes the attempt even if an earlier operation still
// hangs, and waits for a limited time.
func (c *Client) finalWrite(write func(files durable.Files, dir string) error) error {
	guard := stall.Guard{Sched: c.cfg.Sched}
	return guard.DoLong(finalWritePatience, func() error { return write(c.unguarded, c.cfg.Dir) })
}

// Files returns the file system of the data directory. Its operations fail while the disk hangs.
func (c *Client) Files() durable.Files { return c.cfg.Files }

// cacheFiles is like Files, but its files also suffer the injected faults.
func (c *Client) cacheFiles() durable.Files {
	return c.disk.Files(faultyFiles{c.unguarded, c.cfg.Faults})
}

type faultyFiles struct {
	durable.Files
	faults *fault.Set
}

func (f faultyFiles) Open(path string, create bool) (durable.File, error) {
	file, err := f.Files.Open(path, create)
	if err != nil {
		return nil, err
	}
	return withFaults(file, f.faults), nil
}

func withFaults(f durable.File, faults *fault.Set) durable.File { return faultyFile{faults.File(f), f} }

type faultyFile struct {
	fault.File
	inner durable.File
}

func (f faultyFile) Truncate(size int64) error { return f.inner.Truncate(size) }

func (f faultyFile) Size() (int64, error) { return f.inner.Size() }
