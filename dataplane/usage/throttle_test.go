package usage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// begin is an arbitrary start time.
var begin = time.Unix(1700000000, 0)

// calls returns how many of n simultaneous calls are allowed.
func calls(t *Throttles, key string, limit Limit, at time.Time, n int) (allowed int) {
	for range n {
		if t.Allow(key, limit, at) {
			allowed++
		}
	}
	return allowed
}

func TestLimitsChangeWithoutRefilling(t *testing.T) {
	var ts Throttles
	const key = "api/prod/res/GET"
	slow, now := Limit{Rate: 1, Burst: 10}, begin
	for _, step := range []struct {
		name  string
		limit Limit
		after time.Duration // since the step before
		want  int
	}{
		{"a full bucket", slow, 0, 10},
		{"the same limit", slow, 0, 0},
		{"one second later", slow, time.Second, 1},
		{"a higher burst", Limit{Rate: 1, Burst: 20}, 0, 0},
		{"a higher rate, from now on", Limit{Rate: 5, Burst: 20}, 0, 0},
		{"at that rate", Limit{Rate: 5, Burst: 20}, time.Second, 5},
		{"full again", Limit{Rate: 5, Burst: 20}, time.Minute, 20},
		{"a smaller burst, of a full bucket", Limit{Rate: 5, Burst: 3}, time.Minute, 3},
		{"no calls", Limit{}, time.Second, 0},
		{"some again, a while ago", Limit{Rate: 5, Burst: 3}, time.Second, 3},
	} {
		now = now.Add(step.after)
		if got := calls(&ts, key, step.limit, now, 30); got != step.want {
			t.Errorf("%s: %d calls are allowed, want %d", step.name, got, step.want)
		}
	}
	if got := calls(&ts, "api/prod/res/PUT", slow, now, 30); got != 10 {
		t.Errorf("another method: %d calls are allowed, want 10", got)
	}
}

// Edges get equal shares of a limit. No edge gets a new allowance when the number of edges changes, and
// every edge admits some calls, however small the burst is.
func TestSharedLimits(t *testing.T) {
	var ts Throttles
	const key = "api/prod/res/GET"
	limit, now := Limit{Rate: 10, Burst: 25}, begin
	for _, step := range []struct {
		name  string
		edges int
		after time.Duration
		want  int
	}{
		{"alone", 0, 0, 25},
		{"one of two, without a refill", 2, 0, 0},
		{"half of the rate", 2, time.Second, 5},
		{"half of the burst", 2, time.Minute, 12},
		{"the other half of a token", 2, 100 * time.Millisecond, 1},
		{"alone again, without a refill", 1, 0, 0},
		{"the whole rate", 1, time.Second, 10},
		{"one of a hundred", 100, time.Hour, 1},
		{"and at its rate", 100, 10 * time.Second, 1},
	} {
		now = now.Add(step.after)
		ts.Share(step.edges)
		if got := calls(&ts, key, limit, now, 100); got != step.want {
			t.Errorf("%s: %d calls are allowed, want %d", step.name, got, step.want)
		}
	}
	if got := calls(&ts, "api/none", Limit{Rate: 10}, now, 1); got != 0 {
		t.Error("a burst of 0 lets a call pass")
	}
}

func TestKeepDropsAPIsThatAreGone(t *testing.T) {
	var ts Throttles
	once := Limit{Burst: 1}
	for i := range 2 * minSweep {
		calls(&ts, fmt.Sprintf("api%d/prod/res/GET", i), once, begin, 1)
	}
	ts.Keep(func(api string) bool { return api == "api7" })
	if len(ts.apis) != 1 {
		t.Errorf("%d APIs are left, want 1", len(ts.apis))
	}
	if calls(&ts, "api7/prod/res/GET", once, begin, 1) != 0 {
		t.Error("the API that exists has a new allowance")
	}
}

func TestConcurrentCalls(t *testing.T) {
	var ts Throttles
	var allowed atomic.Int64
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			allowed.Add(int64(calls(&ts, "api/prod/res/GET", Limit{Burst: 100}, begin, 50)))
			ts.Keep(func(string) bool { return true })
		})
	}
	group.Wait()
	if allowed.Load() != 100 {
		t.Errorf("%d calls are allowed, want 100", allowed.Load())
	}
}

func TestOnlySteadyExcessDrains(t *testing.T) {
	type phase struct {
		calls int
		every time.Duration
	}
	for name, test := range map[string]struct {
		phases []phase
		want   bool
	}{
		"below the rate":            {[]phase{{50, 125 * time.Millisecond}}, false},
		"slightly above the rate":   {[]phase{{50, 90 * time.Millisecond}}, true},
		"a spike":                   {[]phase{{200, time.Millisecond}, {50, 200 * time.Millisecond}}, false},
		"an excess during a refill": {[]phase{{400, time.Millisecond}, {1, 20 * time.Second}, {50, 50 * time.Millisecond}}, true},
	} {
		var meter Meter
		now := time.Unix(1_800_000_000, 0)
		drained := false
		for _, p := range test.phases {
			for range p.calls {
				now = now.Add(p.every)
				meter.Allow("api/key", Limit{Rate: 10, Burst: 500}, now)
				drained = drained || Preview{&meter}.IsDraining("api/key")
			}
		}
		if drained != test.want {
			t.Errorf("%s: drained = %t, want %t", name, drained, test.want)
		}
	}
}
