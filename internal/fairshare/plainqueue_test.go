package fairshare

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// performer waits for a turn and then works, unless ctx ends first. A client that leaves does not stop work that has begun.
type performer func(ctx context.Context, work time.Duration)

// call returns the time after which a client has its result or gives up. The work continues in the group.
func (p performer) call(group *sync.WaitGroup, work, patience time.Duration) time.Duration {
	began := time.Now()
	ctx, finish := context.WithTimeout(context.Background(), patience)
	group.Go(func() {
		defer finish()
		p(ctx, work)
	})
	<-ctx.Done()
	return time.Since(began)
}

// plainQueue is first in, first out, because a channel wakes its senders in their order.
func plainQueue(cores int) performer {
	running := make(chan struct{}, cores)
	return func(ctx context.Context, work time.Duration) {
		select {
		case running <- struct{}{}:
			time.Sleep(work)
			<-running
		case <-ctx.Done():
		}
	}
}

func ownQueue(cores int) performer {
	q := NewQueue(cores)
	return func(ctx context.Context, work time.Duration) {
		ticket := q.Ticket("api")
		ticket.Admit()
		defer ticket.Finish(ctx)
		if turn, err := ticket.Begin(ctx, 0); err == nil {
			time.Sleep(work)
			turn.End()
		}
	}
}

// meanWork is the mean duration of a turn for a crowd.
const meanWork = time.Second

// crowd is a fixed number of clients. Each sends its next call as soon as it has a result or has given up.
type crowd struct {
	seed  uint64
	cores int
	// spread is the largest difference of a turn from meanWork.
	spread time.Duration
	// patient counts the clients that always wait for their results, and patiences holds the timeouts of the other clients.
	patient   int
	patiences []time.Duration
}

// drawCrowd returns a crowd whose impatient clients mostly give up during their turns.
func drawCrowd(seed uint64) crowd {
	r := rand.New(rand.NewPCG(seed, 1))
	c := crowd{
		seed:   seed,
		cores:  []int{1, 2, 10}[r.IntN(3)],
		spread: []time.Duration{meanWork / 1000, meanWork / 3}[r.IntN(2)],
	}
	c.patient = 1 + r.IntN(4*c.cores+10)
	c.patiences = make([]time.Duration, 1+r.IntN([]int{5, c.patient, 60}[r.IntN(3)]))
	backlog := max(2*meanWork, time.Duration(c.patient+len(c.patiences))*meanWork/time.Duration(c.cores))
	areAlike := r.IntN(2) == 0
	for i := range c.patiences {
		switch {
		case areAlike && i > 0:
			c.patiences[i] = c.patiences[0]
		case r.IntN(3) == 0:
			c.patiences[i] = drawTime(r, meanWork/10, backlog+meanWork)
		default:
			c.patiences[i] = drawTime(r, backlog-meanWork, backlog)
		}
	}
	return c
}

// isOverload reports whether the impatient clients can take all turns for a long time. They can if they are many and the majority,
// or if they alone send more calls than the cores can perform.
func (c crowd) isOverload() bool {
	var neededCores float64
	for _, patience := range c.patiences {
		neededCores += meanWork.Seconds() / patience.Seconds()
	}
	return len(c.patiences) > max(15, c.patient) || neededCores > float64(c.cores)
}

// longestCall returns the longest call of a patient client.
func (c crowd) longestCall(perform performer) time.Duration {
	end := time.Now().Add(100 * meanWork)
	patiences := append(slices.Repeat([]time.Duration{time.Hour}, c.patient), c.patiences...)
	longest := make([]time.Duration, len(patiences))
	var all sync.WaitGroup
	for i, patience := range patiences {
		all.Go(func() {
			r := rand.New(rand.NewPCG(c.seed, uint64(i)))
			time.Sleep(drawTime(r, 0, 3*meanWork))
			for time.Now().Before(end) {
				work := drawTime(r, meanWork-c.spread, meanWork+c.spread)
				longest[i] = max(longest[i], perform.call(&all, work, patience))
			}
		})
	}
	all.Wait()
	return slices.Max(longest[:c.patient])
}

// Patient clients meet every time limit that they would meet in a first-in, first-out queue. Only an overload by other
// clients can delay them, and by no more than a tenth and two turns. No rule can avoid that delay and also complete calls under
// overload, because a waiter's patience is unknown until that waiter leaves.
func TestPatientClientsFareAsInAPlainQueue(t *testing.T) {
	for seed := range seeds(200) {
		inVirtualTime(t, seed, func(t *testing.T) {
			c := drawCrowd(seed)
			limit := c.longestCall(plainQueue(c.cores))
			if c.isOverload() {
				limit += limit/10 + 2*meanWork
			}
			if got := c.longestCall(ownQueue(c.cores)); got > limit {
				t.Errorf("a call took %v, want at most %v: %+v", got, limit, c)
			}
		})
	}
}

// Work that hangs for a while lets all calls run into the gateway's timeout. Afterwards, the same clients must all be served again.
func TestClientsRecoverAsInAPlainQueue(t *testing.T) {
	for seed := range seeds(40) {
		inVirtualTime(t, seed, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			cores := []int{1, 2, 10, 30}[r.IntN(4)]
			timeout := drawTime(r, 5*meanWork, 30*meanWork)
			clients := int(time.Duration(cores) * drawTime(r, 2*meanWork, timeout*2/3) / meanWork)
			hangsUntil := time.Now().Add(10 * timeout)
			recovered := hangsUntil.Add(2*timeout + 500*meanWork/time.Duration(cores))
			perform := ownQueue(cores)
			var late atomic.Int64
			var all sync.WaitGroup
			for range clients {
				all.Go(func() {
					for time.Since(recovered) < 2*timeout {
						work := meanWork
						if time.Now().Before(hangsUntil) {
							work = timeout
						}
						if perform.call(&all, work, timeout) >= timeout && time.Now().After(recovered) {
							late.Add(1)
						}
					}
				})
				time.Sleep(drawTime(r, 0, 2*timeout/time.Duration(clients)))
			}
			all.Wait()
			if late.Load() > 0 {
				t.Errorf("%d calls of %d clients still time out after %v, with %d cores", late.Load(), clients, timeout, cores)
			}
		})
	}
}
