package fairshare

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// workTime is the CPU time of one request, so that one core completes 50 requests a second.
const workTime = 20 * time.Millisecond

// serve does the work of a request in that many turns, for a client that waits for a limited time.
func serve(q *Queue, turns int, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ticket := q.Ticket("busy")
	defer ticket.Finish(ctx)
	for range turns {
		turn, err := ticket.Begin(ctx, 1<<20)
		if err != nil {
			return err
		}
		time.Sleep(workTime / time.Duration(turns))
		turn.End()
	}
	return ctx.Err()
}

func TestLoads(t *testing.T) {
	for name, c := range map[string]struct {
		clients, requestsEach, turns int
		interval, patience           time.Duration
		wantAtLeast                  int64
	}{
		"a burst":                    {400, 1, 1, 0, time.Minute, 400},
		"clients that wait in turns": {200, 10, 1, 0, 5 * time.Second, 2000},
		// These loads last a minute, in which the capacity is 3,000 requests.
		"twice the capacity":        {6000, 1, 1, workTime / 2, 5 * time.Second, 2900},
		"with impatient clients":    {6000, 1, 1, workTime / 2, 300 * time.Millisecond, 2900},
		"with patient clients":      {6000, 1, 1, workTime / 2, time.Hour, 2900},
		"with a model and template": {6000, 1, 2, workTime / 2, 5 * time.Second, 2900},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := NewQueue(1)
			var succeeded atomic.Int64
			var clients sync.WaitGroup
			for range c.clients {
				clients.Go(func() {
					for range c.requestsEach {
						if serve(q, c.turns, c.patience) == nil {
							succeeded.Add(1)
						}
					}
				})
				time.Sleep(c.interval)
			}
			clients.Wait()
			if succeeded.Load() < c.wantAtLeast || len(q.lanes) != 0 {
				t.Errorf("%s: %d requests succeeded, want %d; %d lanes remain", name, succeeded.Load(), c.wantAtLeast, len(q.lanes))
			}
		})
	}
}

func TestWhoWaitsBehindALargeComputation(t *testing.T) {
	shortage := &Shortage{Resource: cpu, Holder: "busy"}
	for name, c := range map[string]struct {
		holder     string
		size       int64
		isAdmitted bool
		patience   time.Duration
		want       error
	}{
		"another holder":            {"other", 1 << 20, false, time.Minute, nil},
		"a small input":             {"busy", 100, false, time.Minute, nil},
		"a large input":             {"busy", 1 << 20, false, time.Minute, shortage},
		"an admitted request":       {"busy", 1 << 20, true, time.Minute, context.DeadlineExceeded},
		"an input beyond the space": {"other", workSpace, false, time.Minute, context.DeadlineExceeded},
		"a client that has left":    {"other", 1 << 20, false, 0, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := NewQueue(1)
			first := q.Ticket("busy")
			running, _ := first.Begin(t.Context(), 1<<20)
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			ticket := q.Ticket(c.holder)
			if c.isAdmitted {
				ticket.Admit()
			}
			turn, err := ticket.Begin(ctx, c.size)
			turn.End()
			running.End()
			if got, ok := errors.AsType[*Shortage](err); ok && *got == *shortage {
				err = shortage
			}
			if !errors.Is(err, c.want) || len(q.lanes) != 0 {
				t.Errorf("%s: got %v, want %v; %d lanes remain", name, err, c.want, len(q.lanes))
			}
		})
	}
}

func TestBacklogOfResponsesRefusesNewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		for range 1000 {
			go func() {
				ticket := q.Ticket("busy")
				ticket.Admit()
				turn, _ := ticket.Begin(t.Context(), 1<<20)
				time.Sleep(workTime)
				turn.End()
			}()
		}
		// The backlog lasts 20 seconds.
		for _, isRefused := range []bool{false, true, false} {
			time.Sleep(8 * time.Second)
			if err := q.CheckBacklog("busy"); (err != nil) != isRefused || q.CheckBacklog("other") != nil {
				t.Errorf("got %v, want a refusal of only the busy holder: %v", err, isRefused)
			}
		}
	})
}

func TestRequestWithoutAQueueNeverWaits(t *testing.T) {
	for _, ticket := range []*Ticket{nil, {}} {
		if turn, err := ticket.Begin(t.Context(), workSpace); err != nil || turn != (Turn{}) {
			t.Errorf("got %+v and %v", turn, err)
		}
	}
}

func TestLongestWaitIsBlamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		ticket, other := q.Ticket("api"), q.Ticket("api")
		for _, wait := range []time.Duration{time.Second, 3 * time.Second, 2 * time.Second} {
			running, _ := other.Begin(t.Context(), 0)
			time.AfterFunc(wait, running.End)
			turn, _ := ticket.Begin(t.Context(), 0)
			turn.End()
		}
		if ticket.longest.took != 3*time.Second {
			t.Errorf("got a wait of %v", ticket.longest.took)
		}
	})
}
