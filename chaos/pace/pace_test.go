package pace

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// run runs a schedule in virtual time against a server that stalls during the first operation. It returns
// the latency of each operation that started, in milliseconds.
func run(t *testing.T, s Schedule) (latencies []int64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		s.Run(t.Context(), func(n int, due time.Time) {
			if n == 0 {
				time.Sleep(35 * time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			latencies = append(latencies, time.Since(due).Milliseconds())
		})
	})
	return latencies
}

func TestStall(t *testing.T) {
	const every = 10 * time.Millisecond
	for name, test := range map[string]struct {
		schedule Schedule
		want     []int64
	}{
		"queued operations count their wait": {Schedule{Every: every, InFlight: 1, Queue: true, Count: 6}, []int64{35, 25, 15, 5, 0, 0}},
		"operations without a slot are lost": {Schedule{Every: every, InFlight: 1, Count: 6}, []int64{35, 0, 0}},
		"other operations do not wait":       {Schedule{Every: every, InFlight: 2, Count: 6}, []int64{0, 0, 0, 35, 0, 0}},
		"saturation has no schedule":         {Schedule{InFlight: 1, Count: 3}, []int64{35, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := run(t, test.schedule); !slices.Equal(got, test.want) {
				t.Errorf("latencies are %v, want %v", got, test.want)
			}
		})
	}
}

func TestRunWaitsForOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		finished := 0
		Schedule{Every: time.Second, InFlight: 4}.Run(ctx, func(int, time.Time) {
			time.Sleep(time.Minute)
			finished++
		})
		if finished != 1 {
			t.Errorf("%d operations finished, want 1", finished)
		}
	})
}
