package cluster

import (
	"io"
	"os"
	"testing"
	"time"
)

// A backlog passes each link in not much more than the time that the link needs, even directly after an outage.
func TestMessagesFitTheLink(t *testing.T) {
	const timeout, backlog = 4 * time.Second, 2 << 20
	for name, c := range map[string]struct {
		bytesPerSecond  int
		roundTrip, disk time.Duration
		within          time.Duration
	}{
		"local":       {1e8, time.Millisecond, 0, 100 * time.Millisecond},
		"distant":     {1e8, time.Second, 0, 7 * time.Second},
		"slow disk":   {1e8, 0, 300 * time.Millisecond, 3 * time.Second},
		"narrow":      {12_000, 0, 0, 220 * time.Second},
		"very narrow": {2000, 0, 0, 1400 * time.Second},
	} {
		afterOutage := messageLimit(0).after(10_000, timeout, 0, os.ErrDeadlineExceeded)
		for _, limit := range []messageLimit{0, afterOutage} {
			var total time.Duration
			for left := backlog; left > 0 && total <= c.within; {
				size := min(left, limit.bytes())
				took := c.roundTrip + c.disk + time.Duration(size)*time.Second/time.Duration(c.bytesPerSecond)
				var err error
				if took > timeout {
					took, err = timeout, os.ErrDeadlineExceeded
				} else {
					left -= size
				}
				total += took
				limit = limit.after(size, took, c.roundTrip, err)
			}
			if total > c.within {
				t.Errorf("%s: the backlog needs more than %v", name, c.within)
			}
		}
	}
}

func TestOnlyTimeoutsOfLargeMessagesLowerTheLimit(t *testing.T) {
	limit := messageLimit(0).after(100_000, time.Millisecond, 0, io.EOF)
	limit = limit.after(500, time.Minute, 0, os.ErrDeadlineExceeded)
	limit = limit.after(500, time.Second, 0, nil)
	if limit.bytes() != maxAppendBytes {
		t.Errorf("the limit is %d bytes", limit.bytes())
	}
}
