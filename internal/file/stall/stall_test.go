package stall

import (
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowDisks(t *testing.T) {
	for name, c := range map[string]struct {
		latency, pause time.Duration
		want           error
	}{
		"busy and healthy":     {50 * time.Millisecond, 0, nil},
		"slow but mostly idle": {time.Second, time.Second, nil},
		"slow and busy":        {300 * time.Millisecond, 0, ErrStalled},
		"very slow":            {3 * time.Second, time.Minute, ErrStalled},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g Guard
			var err error
			for i := 0; i < 100 && err == nil; i++ {
				err = g.Do(func() error {
					time.Sleep(c.latency)
					return nil
				})
				time.Sleep(c.pause)
			}
			if !errors.Is(err, c.want) {
				t.Errorf("%s: error = %v, want %v", name, err, c.want)
			}
			time.Sleep(c.latency)
		})
	}
}

func TestOnlyReleasesRunDuringAHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Guard
		hang := make(chan error)
		if err := g.Do(func() error { return <-hang }); !errors.Is(err, ErrStalled) {
			t.Errorf("the hung operation returned %v", err)
		}
		calls := 0
		count := func() error {
			calls++
			return nil
		}
		if err := g.Do(count); !errors.Is(err, ErrStalled) || calls != 0 {
			t.Errorf("during the hang: %v after %d calls", err, calls)
		}
		_ = g.Release(count)
		close(hang)
		synctest.Wait()
		if err := g.Do(count); err != nil || calls != 2 {
			t.Errorf("after the hang: %v after %d calls, want 2", err, calls)
		}
	})
}

func TestExtraTime(t *testing.T) {
	for latency, want := range map[time.Duration]error{9 * time.Second: nil, 13 * time.Second: ErrStalled} {
		synctest.Test(t, func(t *testing.T) {
			g := Guard{Extra: 10 * time.Second}
			for range 5 {
				err := g.Do(func() error {
					time.Sleep(latency)
					return nil
				})
				if !errors.Is(err, want) {
					t.Errorf("an operation of %v returned %v, want %v", latency, err, want)
				}
			}
			time.Sleep(latency)
		})
	}
}

func TestBusyProcessIsNoHungDisk(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var stop atomic.Bool
	defer stop.Store(true)
	for range 20 {
		go func() {
			for !stop.Load() {
			}
		}()
	}
	// Earlier delays have used up the patience.
	g := Guard{delay: Patience, accounted: time.Now()}
	err := g.Do(func() error {
		// A goroutine queues for the processor in the same way after each system call.
		runtime.Gosched()
		runtime.Gosched()
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
