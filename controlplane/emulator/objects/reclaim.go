package objects

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

// A sweep waits an hour, because a file without a record may belong to an upload. A file that has had a record since its
// last upload does not, so a node that is short of space deletes such a file much sooner.
const (
	reclaimEvery = 2 * time.Second
	// reclaimDelay protects a copy or a download that read the file's last record just before its deletion.
	reclaimDelay = 10 * time.Second
	// shortageMemory is how long a node counts as short of space after it has refused content.
	shortageMemory = 10 * time.Minute
)

// reclaimWhileShort deletes the content of deleted records whenever space is short, until ctx ends.
func (o *Objects) reclaimWhileShort(ctx context.Context) {
	for sched.Sleep(ctx, reclaimEvery) {
		if !o.folder.isShortOfSpace() {
			continue
		}
		if err := o.reclaim(ctx, time.Now()); err != nil && ctx.Err() == nil {
			o.cfg.Logger.Info("the content of deleted objects can't be removed; retrying", "error", err)
		}
	}
}

// reclaim deletes the files whose records have been gone for reclaimDelay, unless a backup may still need the files.
func (o *Objects) reclaim(ctx context.Context, now time.Time) error {
	v, err := o.cfg.View(ctx)
	if err != nil || o.backups.Load() > 0 {
		return err
	}
	return o.folder.reclaim(now, referenced(v))
}

func (f *folder) reclaim(now time.Time, needed digests) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for d, unusedSince := range f.recorded {
		switch {
		case needed[d]:
			f.recorded[d] = time.Time{}
		case unusedSince.IsZero():
			f.recorded[d] = now
		case now.Sub(unusedSince) >= reclaimDelay:
			delete(f.recorded, d)
			f.verified.Delete(d)
			f.faults.Disk(fault.Modify)
			if err := os.Remove(f.path(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// checkSpace returns an error if the disk must not take any more content, and remembers the refusal.
func (f *folder) checkSpace() error {
	err := f.full()
	if err != nil {
		f.refused.Store(new(time.Now()))
	}
	return err
}

func (f *folder) isShortOfSpace() bool {
	refused := f.refused.Load()
	return refused != nil && time.Since(*refused) < shortageMemory || f.full() != nil
}

// markRecorded notes that records refer to files, so the files' uploads have ended.
func (f *folder) markRecorded(files digests) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range files {
		f.recorded[d] = time.Time{}
	}
}

// unmarkRecorded protects a file from reclaim until a record refers to the file again.
func (f *folder) unmarkRecorded(d digest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.recorded, d)
}
