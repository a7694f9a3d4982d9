package sched

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitReportsWhatHappenedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		wake := make(chan struct{}, 1)
		Signal(wake)
		Signal(wake)
		for _, c := range []struct {
			name    string
			timeout time.Duration
			want    int
		}{
			{"after two signals", Forever, 1},
			{"after the signal was consumed", time.Second, Late},
			{"with a zero timeout", 0, Late},
			{"without a timeout", Forever, Ended},
		} {
			if got := Or(nil).Wait(ctx, c.timeout, nil, wake); got != c.want {
				t.Errorf("Wait %s: got %d, want %d", c.name, got, c.want)
			}
		}
	})
}

func TestTimeoutHasTheSameCauseOnEveryScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, s := range []Scheduler{Goroutines{}, struct{ Goroutines }{}} {
			for cause, want := range map[error]error{nil: context.DeadlineExceeded, io.EOF: io.EOF} {
				ctx, cancel := WithTimeout(t.Context(), s, time.Second, cause)
				<-ctx.Done()
				cancel()
				if got := context.Cause(ctx); !errors.Is(got, want) {
					t.Errorf("cause of a timeout on %T: got %v, want %v", s, got, want)
				}
			}
		}
	})
}
