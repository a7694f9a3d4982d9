package syncclient

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/stall"
)

// brokenFiles calls a function, which may block or fail, before each rename and each removal.
type brokenFiles struct {
	durable.Host
	rename, remove func() error
}

func (f brokenFiles) Rename(from, to string) error {
	if err := f.rename(); err != nil {
		return err
	}
	return f.Host.Rename(from, to)
}

func (f brokenFiles) Remove(path string) error {
	if err := f.remove(); err != nil {
		return err
	}
	return f.Host.Remove(path)
}

// breakDisk returns a client that has cached version 1 before its disk broke, and the full snapshot of version 2.
func breakDisk(t *testing.T, files brokenFiles) (*Client, *origin, *change) {
	t.Helper()
	o := newOrigin()
	c, _ := restart(t, t.TempDir(), nil)
	o.change(map[string]string{"a": "1"})
	take(t, c, o.full())
	c.unguarded = files
	o.change(map[string]string{"a": "2"})
	var parts assembly
	whole, err := parts.add(o.full())
	if err != nil {
		t.Fatal(err)
	}
	ch, err := c.set.verify(domain, whole, c.cfg.Verify)
	if err != nil {
		t.Fatal(err)
	}
	return c, o, ch
}

func TestHungWriteIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan error)
		c, o, ch := breakDisk(t, brokenFiles{rename: func() error { return <-hang }, remove: func() error { return nil }})
		if err := c.install(ch); err != nil {
			t.Error(err)
		}
		take(t, c, o.change(map[string]string{"a": "3"}))
		if c.Index() != 3 || c.Suspended() || !strings.Contains(c.Degraded(), stall.ErrStalled.Error()) {
			t.Errorf("version %d, degraded by %q", c.Index(), c.Degraded())
		}
		close(hang)
		synctest.Wait()
		if _, m := restart(t, c.cfg.Dir, nil); m.installs != 0 {
			t.Errorf("the abandoned write brought back version %d", m.index)
		}
	})
}

func TestHungDeletionSuspends(t *testing.T) {
	for _, stops := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			hang := make(chan error)
			wait := func() error { return <-hang }
			c, _, ch := breakDisk(t, brokenFiles{rename: wait, remove: wait})
			stopped := make(chan struct{})
			c.stopped = stopped
			installed := make(chan error)
			go func() { installed <- c.install(ch) }()
			time.Sleep(time.Minute)
			if c.Index() != 1 || !c.Suspended() {
				t.Errorf("during the hang: version %d, degraded by %q", c.Index(), c.Degraded())
			}
			if stops {
				close(stopped)
				if err := <-installed; !errors.Is(err, context.Canceled) || !errors.Is(c.Discard(), stall.ErrStalled) {
					t.Errorf("stopping during the hang: %v", err)
				}
				close(hang)
				synctest.Wait()
				return
			}
			close(hang)
			if err := <-installed; err != nil || c.Index() != 2 || c.Suspended() {
				t.Errorf("after the hang: %v, version %d, degraded by %q", err, c.Index(), c.Degraded())
			}
			synctest.Wait()
		})
	}
}

func TestUndeletableCacheBlocksEveryVersion(t *testing.T) {
	fail := func() error { return syscall.EROFS }
	c, _, ch := breakDisk(t, brokenFiles{rename: fail, remove: fail})
	for _, full := range []bool{true, false} {
		ch.update.Full = full
		if err := c.install(ch); !errors.Is(err, syscall.EROFS) || c.Index() != 1 || !c.Suspended() {
			t.Errorf("full = %v: %v, version %d, degraded by %q", full, err, c.Index(), c.Degraded())
		}
	}
}
