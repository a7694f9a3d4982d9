package fairshare

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// server is a Queue whose computations only sleep.
type server struct {
	*Queue
	// work is the duration of one request, and turns the number of turns that it takes.
	work  time.Duration
	turns int
	size  int64
	// afterwards is the time that a request still needs when its turns are over, such as that of a backend.
	afterwards time.Duration
}

func drawServer(r *rand.Rand) server {
	return server{
		Queue:      NewQueue(1 + r.IntN(8)),
		work:       drawTime(r, 40*time.Millisecond, 150*time.Millisecond),
		turns:      1 + r.IntN(2),
		size:       1 + r.Int64N(2<<20),
		afterwards: time.Duration(r.IntN(2)) * 50 * time.Millisecond,
	}
}

func drawTime(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)))
}

// gap returns the time between two results at full load.
func (s server) gap() time.Duration { return s.work / time.Duration(s.cores) }

// call performs a request for a client that waits for a limited time.
func (s server) call(holder string, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ticket := s.Ticket(holder)
	defer ticket.Finish(ctx)
	for range s.turns {
		turn, err := ticket.Begin(ctx, s.size)
		if err != nil {
			return err
		}
		time.Sleep(s.work / time.Duration(s.turns))
		turn.End()
	}
	select {
	case <-ctx.Done():
	case <-time.After(s.afterwards):
	}
	return ctx.Err()
}

func inVirtualTime(t *testing.T, seed uint64, test func(*testing.T)) {
	t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { synctest.Test(t, test) })
}

// seeds returns the number of seeds to try, which is smaller under -short.
func seeds(full uint64) uint64 {
	if testing.Short() {
		return full / 4
	}
	return full
}

// forSeeds runs a test on virtual time, and checks that it leaves nothing in the queue.
func forSeeds(t *testing.T, test func(t *testing.T, seed uint64, r *rand.Rand, s server)) {
	for seed := range seeds(30) {
		inVirtualTime(t, seed, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 113))
			s := drawServer(r)
			test(t, seed, r, s)
			if len(s.lanes) > 0 || len(s.space.held) > 0 {
				t.Errorf("seed %d: %d lanes and %d holders of space remain", seed, len(s.lanes), len(s.space.held))
			}
		})
	}
}

// A fixed number of patient clients keeps a backlog that does not grow. Other clients give up after any time.
func TestPatientRequestsAreNotRefused(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64, r *rand.Rand, s server) {
		backlog := drawTime(r, 500*time.Millisecond, 5*time.Second)
		end := time.Now().Add(30 * time.Second)
		var refused atomic.Int64
		var clients sync.WaitGroup
		for range backlog / s.gap() {
			clients.Go(func() {
				for time.Now().Before(end) {
					if s.call("api", time.Hour) != nil {
						refused.Add(1)
					}
				}
			})
		}
		for range 1 + r.IntN(5) {
			// A client whose patience equals the backlog gives up during its turn.
			patience := []time.Duration{drawTime(r, time.Millisecond, 2*backlog), backlog + drawTime(r, 0, 2*s.work)}[r.IntN(2)]
			clients.Go(func() {
				for time.Now().Before(end) {
					// Only the patient clients' results matter.
					_ = s.call("api", patience)
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		clients.Wait()
		if refused.Load() > 0 {
			t.Errorf("seed %d: %d requests were refused behind a backlog of %v", seed, refused.Load(), backlog)
		}
	})
}

func TestOverloadKeepsMostOfTheCapacity(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64, r *rand.Rand, s server) {
		const lasts = 30 * time.Second
		factor := []float64{1.2, 2, 2, 5}[r.IntN(4)]
		least := 4 * (s.work + s.afterwards)
		patiences := []time.Duration{drawTime(r, least, 2*time.Second), drawTime(r, least, 12*time.Second), maxWait, time.Hour}
		r.Shuffle(len(patiences), func(i, j int) { patiences[i], patiences[j] = patiences[j], patiences[i] })
		patiences = patiences[:1+r.IntN(2)]
		began := time.Now()
		var completed atomic.Int64
		var clients sync.WaitGroup
		for time.Since(began) < lasts {
			patience := patiences[r.IntN(len(patiences))]
			clients.Go(func() {
				if s.call("api", patience) == nil && time.Since(began) > lasts/2 && time.Since(began) < lasts {
					completed.Add(1)
				}
			})
			time.Sleep(time.Duration(r.ExpFloat64() * float64(s.gap()) / factor))
		}
		clients.Wait()
		wantPercent := int64(80)
		if len(patiences) > 1 {
			// The more patient half of the clients still gets results, so the oldest waiter may keep going first.
			wantPercent = 55
		}
		if capacity := int64(lasts / 2 / s.gap()); 100*completed.Load() < wantPercent*capacity {
			t.Errorf("seed %d: %d of %d requests completed at %g times the capacity, with %v", seed, completed.Load(), capacity, factor, patiences)
		}
	})
}

// A holder waits at most for computations that are in progress, and not at all if its input is small.
func TestWaitDoesNotDependOnAnotherBacklog(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64, r *rand.Rand, busy server) {
		busy.size = 1<<20 + r.Int64N(9<<20)
		busy.turns = 1
		var clients sync.WaitGroup
		for range 1 + r.IntN(200) {
			clients.Go(func() {
				if err := busy.call("busy", time.Hour); err != nil && !errors.As(err, new(*Shortage)) {
					t.Error(err)
				}
			})
			time.Sleep(drawTime(r, 0, busy.gap()/4))
		}
		for _, size := range []int64{100, smallWork, smallWork + 1, 1 << 20, 1 + r.Int64N(10<<20)} {
			began := time.Now()
			ticket := busy.Ticket("other")
			turn, err := ticket.Begin(t.Context(), size)
			turn.End()
			if waited := time.Since(began); err != nil || waited > busy.work || size <= 1<<20 && waited > 0 {
				t.Errorf("seed %d: %d bytes waited for %v behind inputs of %d: %v", seed, size, waited, busy.size, err)
			}
		}
		clients.Wait()
	})
}
