package syncclient

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/fault"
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
		c.install(ch)
		take(t, c, o.change(map[string]string{"a": "3"}))
		if c.Index() != 3 || len(c.pending()) > 0 || !strings.Contains(c.Degraded(), stall.ErrStalled.Error()) {
			t.Errorf("version %d, degraded by %q", c.Index(), c.Degraded())
		}
		close(hang)
		synctest.Wait()
		if _, m := restart(t, c.cfg.Dir, nil); m.installs != 0 {
			t.Errorf("the abandoned write brought back version %d", m.index)
		}
	})
}

func TestUndeletableCacheHoldsUpOnlyWaits(t *testing.T) {
	for _, hangs := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			broken, repair := context.WithCancel(t.Context())
			operate := func() error {
				if hangs {
					<-broken.Done()
				}
				if broken.Err() == nil {
					return syscall.EROFS
				}
				return nil
			}
			c, o, ch := breakDisk(t, brokenFiles{rename: operate, remove: operate})
			c.install(ch)
			time.Sleep(time.Minute)
			take(t, c, o.change(map[string]string{"a": "3"}))
			take(t, c, o.full())
			if pending := c.pending(); c.Index() != 3 || len(pending) != 1 || pending[0].Since != 2 {
				t.Errorf("hangs = %v: version %d with %v, want version 3, pending since 2", hangs, c.Index(), pending)
			}
			repair()
			time.Sleep(time.Minute)
			if pending := c.pending(); len(pending) > 0 {
				t.Errorf("hangs = %v: %v is pending after the repair", hangs, pending)
			}
			if _, m := restart(t, c.cfg.Dir, nil); m.installs != 0 {
				t.Errorf("hangs = %v: a restart returned to version %d", hangs, m.index)
			}
		})
	}
}

func TestInjectedHangStallsTheDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, ch := breakDisk(t, brokenFiles{})
		faults := fault.NewSet("edge1")
		faults.Put(fault.Leased{ID: "1", Fault: fault.Fault{Kind: fault.Disk, On: []string{"edge1"}, Effect: fault.Hang}})
		c.unguarded = faults.Files(durable.Host{})
		c.install(ch)
		if !c.isCacheOutdated() {
			t.Error("the cache was deleted from a hung disk")
		}
		faults.Put()
		synctest.Wait()
	})
}
