package netx

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A connection is abandoned when the peer is silent, not when a transfer takes long.
func TestSilenceIsMeasuredInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		progress := NewProgress(1)
		conn := progress.Of(here)
		silent := errors.New("silent")
		began := time.Now()
		ctx, cancel := WhileHeard(t.Context(), 5*time.Second, progress.Heard, silent)
		defer cancel()
		go func() {
			defer there.Close()
			for range 100 { // one byte every 4 seconds
				time.Sleep(4 * time.Second)
				_, _ = there.Write([]byte{1})
			}
			<-ctx.Done()
		}()
		for b := make([]byte, 1); ; {
			if _, err := conn.Read(b); err != nil {
				break
			}
		}
		if took := time.Since(began); took != 405*time.Second || context.Cause(ctx) != silent {
			t.Errorf("%v after %v, want %v 5 s after the last byte", context.Cause(ctx), took, silent)
		}
	})
}

// Time during which this process is not listening does not count as silence of the peer.
func TestPausedSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, over := time.Now(), make(chan time.Duration, 2)
		s := NewSilence(5*time.Second, nil, func() { over <- time.Since(began) })
		time.Sleep(4 * time.Second)
		s.Pause()
		time.Sleep(time.Minute)
		s.Resume()
		if at := <-over; at != 69*time.Second {
			t.Errorf("over after %v", at)
		}
		synctest.Wait()
		if len(over) > 0 {
			t.Error("over twice")
		}
	})
}
