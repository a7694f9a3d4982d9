package fairshare

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// smallWork is the largest input that does not wait behind larger ones, and needs no part of workSpace.
	smallWork = 32 << 10
	// workSpace limits the total size of the large inputs in progress. A computation needs a multiple of its input's size.
	workSpace = 24 << 20
	// maxWait is how long a request waits for its first turn.
	maxWait = 10 * time.Second
	// overloadTime is how long a lane counts as overloaded after it has lost a request.
	overloadTime = 2 * time.Second
	// longTurn is the duration from which the cost of yielding the processor is negligible.
	longTurn = 500 * time.Microsecond
)

var cpu = Resource{Name: "cpu", Problem: "the CPU time for templates, models and compression: add edges or cores"}

// Queue limits each holder to one small and one large computation per core. The Go scheduler can then divide the CPU
// among the holders, however many requests each has.
//
// Requests wait in the order of their arrival for as long as none is lost, so a burst succeeds. Once clients give up or
// time out, the oldest request is the one whose result would come too late. The newest then goes first.
type Queue struct {
	cores int
	space *semaphore.Weighted
	// waiters lets CheckBacklog avoid the lock.
	waiters atomic.Int64

	mu sync.Mutex
	// lanes contains only lanes that have a computation in progress.
	lanes map[laneKey]*lane
}

type laneKey struct {
	holder  string
	isLarge bool
}

type lane struct {
	running int
	// admitted and fresh hold a waiter for each waiting request, oldest first.
	admitted, fresh list.List
	lastLoss        time.Time
}

type waiter struct {
	since time.Time
	// started is closed when the turn starts.
	started chan struct{}
}

var unusedLanes = sync.Pool{New: func() any { return new(lane) }}

// NewQueue returns an empty Queue.
func NewQueue(cores int) *Queue {
	return &Queue{cores: cores, space: semaphore.NewWeighted(workSpace), lanes: map[laneKey]*lane{}}
}

// CheckBacklog returns a *Shortage if a holder's admitted requests wait too long. Those requests are never refused, so only
// refusing new ones bounds the work on responses.
func (q *Queue) CheckBacklog(holder string) error {
	if q.waiters.Load() == 0 {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, isLarge := range [...]bool{false, true} {
		l := q.lanes[laneKey{holder: holder, isLarge: isLarge}]
		if l != nil && l.admitted.Len() > 0 && time.Since(l.admitted.Front().Value.(waiter).since) > maxWait {
			return &Shortage{Resource: cpu, Holder: holder}
		}
	}
	return nil
}

// Ticket lets one request take turns. The zero Ticket never waits.
type Ticket struct {
	queue      *Queue
	holder     string
	isAdmitted bool
}

// Ticket returns a Ticket for a new request of a holder.
func (q *Queue) Ticket(holder string) Ticket { return Ticket{queue: q, holder: holder} }

// Admit makes the request's turns precede those of new requests, and wait without a time limit. Refusing the request now
// would waste the work that was done for it. The first turn admits a request too.
func (t *Ticket) Admit() { t.isAdmitted = true }

// Turn is a computation in progress. Ending the zero Turn does nothing.
type Turn struct {
	queue *Queue
	key   laneKey
	space int64
	began time.Time
}

// Begin waits until the request may process size bytes. It returns a *Shortage if that takes too long, and the context's
// error if the client has left. The caller must not wait for the network or for another turn before it ends this one.
func (t *Ticket) Begin(ctx context.Context, size int64) (Turn, error) {
	q := t.queue
	if q == nil {
		return Turn{}, nil
	}
	turn := Turn{queue: q, key: laneKey{holder: t.holder, isLarge: size > smallWork}}
	if err := q.enter(ctx, turn.key, t.isAdmitted); err != nil {
		return Turn{}, err
	}
	if turn.key.isLarge {
		turn.space = min(size, workSpace)
		if err := q.space.Acquire(ctx, turn.space); err != nil {
			q.leave(turn.key)
			return Turn{}, err
		}
	}
	t.Admit()
	turn.began = time.Now()
	return turn, nil
}

// End passes the turn to the next request.
func (t Turn) End() {
	if t.queue == nil {
		return
	}
	if t.space > 0 {
		t.queue.space.Release(t.space)
	}
	if time.Since(t.began) > longTurn {
		// Yield while the lane is still occupied. Otherwise the backlog would form in the Go scheduler, where it
		// delays all holders.
		runtime.Gosched()
	}
	t.queue.leave(t.key)
}

func (q *Queue) enter(ctx context.Context, key laneKey, isAdmitted bool) (err error) {
	q.mu.Lock()
	l := q.lanes[key]
	if l == nil {
		l = unusedLanes.Get().(*lane)
		q.lanes[key] = l
	}
	if l.running < q.cores {
		l.running++
		q.mu.Unlock()
		return nil
	}
	waiting := &l.admitted
	var timeout <-chan time.Time
	if !isAdmitted {
		waiting = &l.fresh
		timeout = time.After(maxWait)
	}
	started := make(chan struct{})
	position := waiting.PushBack(waiter{since: time.Now(), started: started})
	q.waiters.Add(1)
	defer q.waiters.Add(-1)
	q.mu.Unlock()

	select {
	case <-started:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-timeout:
		err = &Shortage{Resource: cpu, Holder: key.holder}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	l.lastLoss = time.Now()
	select {
	case <-started:
		q.passTurn(key)
	default:
		waiting.Remove(position)
	}
	return err
}

func (q *Queue) leave(key laneKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.passTurn(key)
}

// passTurn starts a waiting request in place of a running one. The caller holds mu.
func (q *Queue) passTurn(key laneKey) {
	l := q.lanes[key]
	waiting := &l.admitted
	if waiting.Len() == 0 {
		waiting = &l.fresh
	}
	switch {
	case waiting.Len() > 0:
		next := waiting.Front()
		if time.Since(l.lastLoss) < overloadTime {
			next = waiting.Back()
		}
		close(waiting.Remove(next).(waiter).started)
	case l.running > 1:
		l.running--
	default:
		delete(q.lanes, key)
		*l = lane{}
		unusedLanes.Put(l)
	}
}
