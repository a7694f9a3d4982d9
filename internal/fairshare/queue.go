package fairshare

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// smallWork is the largest input that does not wait behind larger ones, and needs no part of workSpace.
	smallWork = 32 << 10
	// maxWait is how long a request waits for its first turn.
	maxWait = 10 * time.Second
	// longTurn is the duration from which the cost of yielding the processor is negligible.
	longTurn = 500 * time.Microsecond
)

var cpu = Resource{Name: "cpu", Problem: "the CPU time for templates, models and compression: add edges or cores"}

// Queue limits each holder to one small and one large computation per core. The Go scheduler can then divide the CPU
// among the holders, however many requests each has. Further requests wait in a Line.
type Queue struct {
	cores int
	space space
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
	// admitted and fresh hold the requests that have had a turn, and those that wait for their first.
	admitted, fresh Line[waiter]
}

func (l *lane) line(isAdmitted bool) *Line[waiter] {
	if isAdmitted {
		return &l.admitted
	}
	return &l.fresh
}

// waiter is a channel that receives the time from Line.Next when its request gets a slot.
type waiter chan time.Duration

var unusedLanes = sync.Pool{New: func() any { return new(lane) }}

// NewQueue returns an empty Queue.
func NewQueue(cores int) *Queue {
	return &Queue{cores: cores, lanes: map[laneKey]*lane{}}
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
		if l != nil && l.admitted.LongestWait() > maxWait {
			return &Shortage{Resource: cpu, Holder: holder}
		}
	}
	return nil
}

// Ticket lets one request take turns. A nil or zero Ticket never waits.
type Ticket struct {
	queue      *Queue
	holder     string
	isAdmitted bool
	// longest is the request's longest wait. It is nil if the request has never waited.
	longest *wait
}

// wait describes the time that a request has spent in a line.
type wait struct {
	// took is the time in the queue, as Line.Next has returned it.
	took       time.Duration
	key        laneKey
	isAdmitted bool
}

// Ticket returns a Ticket for a new request of a holder.
func (q *Queue) Ticket(holder string) Ticket { return Ticket{queue: q, holder: holder} }

// Admit makes the request's turns precede those of new requests, and wait without a time limit. Refusing the request now
// would waste the work that was done for it. The first turn admits a request too.
func (t *Ticket) Admit() {
	if t != nil {
		t.isAdmitted = true
	}
}

// Finish must be called when the request ends. If ctx has ended, the request's turns were in vain.
func (t *Ticket) Finish(ctx context.Context) {
	if t.longest == nil {
		return
	}
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	l := t.queue.lanes[t.longest.key]
	if l == nil {
		return
	}
	if line := l.line(t.longest.isAdmitted); ctx.Err() == nil {
		line.NoteSuccess()
	} else {
		line.NoteFailure(t.longest.took)
	}
}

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
	if t == nil || t.queue == nil {
		return Turn{}, nil
	}
	q := t.queue
	turn := Turn{queue: q, key: laneKey{holder: t.holder, isLarge: size > smallWork}}
	waited, err := q.enter(ctx, turn.key, t.isAdmitted)
	if err != nil {
		return Turn{}, err
	}
	if t.longest == nil || waited != nil && waited.took > t.longest.took {
		t.longest = waited
	}
	if turn.key.isLarge {
		turn.space = min(size, workSpace)
		if err := q.space.acquire(ctx, t.holder, turn.space); err != nil {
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
		t.queue.space.release(t.key.holder, t.space)
	}
	if time.Since(t.began) > longTurn {
		// Yield while the lane is still occupied. Otherwise the backlog would form in the Go scheduler, where it
		// delays all holders.
		runtime.Gosched()
	}
	t.queue.leave(t.key)
}

// enter waits for a slot in a lane. It returns nil if a slot was free at once.
func (q *Queue) enter(ctx context.Context, key laneKey, isAdmitted bool) (*wait, error) {
	q.mu.Lock()
	l := q.lanes[key]
	if l == nil {
		l = unusedLanes.Get().(*lane)
		q.lanes[key] = l
	}
	if l.running < q.cores {
		l.running++
		q.mu.Unlock()
		return nil, nil
	}
	var timeout <-chan time.Time
	if !isAdmitted {
		timeout = time.After(maxWait)
	}
	w := make(waiter, 1)
	place := l.line(isAdmitted).Join(w)
	q.waiters.Add(1)
	defer q.waiters.Add(-1)
	q.mu.Unlock()

	var err error
	select {
	case took := <-w:
		return &wait{took: took, key: key, isAdmitted: isAdmitted}, nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-timeout:
		err = &Shortage{Resource: cpu, Holder: key.holder}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if !l.line(isAdmitted).Leave(place) {
		// The turn has started in the meantime.
		q.passTurn(key)
	}
	return nil, err
}

func (q *Queue) leave(key laneKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.passTurn(key)
}

// passTurn starts a waiting request in place of a running one. The caller holds mu.
func (q *Queue) passTurn(key laneKey) {
	l := q.lanes[key]
	waiting := l.line(l.admitted.Len() > 0)
	switch {
	case waiting.Len() > 0:
		next, waited := waiting.Next()
		next <- waited
	case l.running > 1:
		l.running--
	default:
		delete(q.lanes, key)
		*l = lane{}
		unusedLanes.Put(l)
	}
}
