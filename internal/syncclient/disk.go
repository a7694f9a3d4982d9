package syncclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/stall"
	"github.com/posternhq/postern/internal/sched"
)

// A version that cannot be saved may be used only after the cache has been deleted, because a restart would otherwise
// return to the cached version. If the disk does not even delete the cache, the process can use neither version: the
// old one may admit callers that the new one has revoked. The process is then suspended, and refuses all requests.

// deletionPatience is how long deleting the cache may take before the process is suspended.
const deletionPatience = 5 * time.Second

// ErrSuspended describes a process for which Client.Suspended returns true.
var ErrSuspended = errors.New("refuses all requests until its disk works again, because it can't delete its outdated cache")

// Suspended reports whether the process must refuse all requests until the next call of Config.Install.
func (c *Client) Suspended() bool { return c.suspended.Load() }

func (c *Client) suspend(cause error) {
	if c.suspended.Swap(true) {
		return
	}
	if c.cfg.Suspend != nil {
		c.cfg.Suspend()
	}
	c.cfg.Logger.Error("this process "+ErrSuspended.Error(), "version", c.Index(), "error", cause)
}

// invalidateCache deletes the cache. It waits for the disk until Run's context ends.
func (c *Client) invalidateCache() error {
	c.closeCache()
	var err error
	done := make(chan struct{})
	on := c.cfg.Sched
	on.Go(func() {
		defer close(done)
		err = dropCache(c.unguarded, c.cfg.Dir)
	})
	result := on.Wait(context.Background(), deletionPatience, done, c.stopped)
	if result == sched.Late {
		c.suspend(stall.ErrStalled)
		result = on.Wait(context.Background(), sched.Forever, done, c.stopped)
	}
	if result != 0 {
		return context.Canceled
	}
	c.cacheOutdated = err != nil
	if err != nil {
		c.suspend(err)
		return fmt.Errorf("delete the outdated cache: %w", err)
	}
	return nil
}

// finalWrite runs the last operation on the data directory. It makes the attempt even if an earlier operation still
// hangs, and waits for a limited time.
func (c *Client) finalWrite(write func(files durable.Files, dir string) error) error {
	guard := stall.Guard{Sched: c.cfg.Sched}
	return guard.DoLong(deletionPatience, func() error { return write(c.unguarded, c.cfg.Dir) })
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
