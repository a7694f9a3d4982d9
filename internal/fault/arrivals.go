package fault

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// piece is a delayed item on a connection: a chunk of data, the end of the stream, or a network error.
type piece struct {
	// at is when the piece is due to be delivered.
	at   time.Time
	data []byte
	// from is the sender of a packet.
	from net.Addr
	err  error
	// end is set if the piece closes the sending side of a stream.
	end ending
}

// source is the underlying real connection, whose incoming data is delayed by the type arrivals.
type source interface {
	receive(b []byte) (int, net.Addr, error)
	limit(deadline time.Time) error
}

// queueLimit limits the bytes in transit in one direction, as the buffers of a real connection do.
const queueLimit = 256 << 10

// arrivals delays the data that a connection receives. It needs no goroutine: while a Read waits for a
// delayed piece, it keeps reading from the source and timestamps the new data.
type arrivals struct {
	// packets is true for UDP and false for a stream.
	packets bool

	// reading is held by the Read in progress, and guards the following fields.
	reading sync.Mutex
	// schedule computes when each piece of data arrives. It is nil until a fault first affects the
	// connection.
	schedule *schedule
	// queue holds the delayed data, sorted by delivery time.
	queue []piece
	// size is the number of bytes in queue.
	size int

	mu sync.Mutex
	// deadline is the read deadline that the caller set.
	deadline time.Time
	// look is when the first queued piece is due, at which time the Read in progress must wake up. It is
	// zero if no wake-up is needed.
	look time.Time
	// set is the read deadline that is currently set on the real connection.
	set time.Time
	// again is true if stir has interrupted the Read in progress, which must then look at the faults and
	// the queue again.
	again bool
	woken chan struct{}
}

// stirred is a deadline in the past, which interrupts a Read of the source.
var stirred = time.Unix(1, 0)

// read implements Read and ReadFrom for a connection.
func (a *arrivals) read(w *wire, from source, b []byte) (int, net.Addr, error) {
	a.reading.Lock()
	defer a.reading.Unlock()
	if a.schedule == nil && w.path.Load() == nil {
		n, addr, err := from.receive(b)
		switch {
		case timeout(err) && !a.over():
			// This timeout was not the caller's deadline. The method stir caused it to make this Read
			// recheck its state, so continue with the loop below.
		case w.path.Load() == nil, timeout(err), errors.Is(err, net.ErrClosed):
			return n, addr, err
		default:
			// A fault began while the Read was waiting.
			a.push(w, slices.Clone(b[:n]), addr, err)
		}
	}
	for {
		a.mu.Lock()
		a.again = false
		a.mu.Unlock()
		if w.closed.Load() {
			return 0, nil, net.ErrClosed
		}
		p := w.path.Load()
		held := p.receiving().blackhole
		if len(a.queue) > 0 && !held && (p == nil || !a.queue[0].at.After(time.Now())) {
			return a.take(b)
		}
		if a.over() {
			return 0, nil, os.ErrDeadlineExceeded
		}
		var look time.Time
		if len(a.queue) > 0 && !held {
			look = a.queue[0].at
		}
		if !a.packets && held || a.size >= queueLimit || len(a.queue) > 0 && a.queue[len(a.queue)-1].err != nil {
			p.receiving().counters.hit(Blackhole, Firewall)
			a.wait(look)
			continue
		}
		if !a.arm(from, look) {
			continue
		}
		direct := p == nil && len(a.queue) == 0
		buf := b
		if !direct {
			buf = make([]byte, a.bufferSize())
		}
		n, addr, err := from.receive(buf)
		switch {
		case timeout(err) && !a.over():
		case timeout(err), errors.Is(err, net.ErrClosed):
			return 0, nil, err
		case direct && w.path.Load() == nil:
			return n, addr, err
		case direct:
			a.push(w, slices.Clone(buf[:n]), addr, err)
		default:
			a.push(w, buf[:n], addr, err)
		}
	}
}

func (a *arrivals) bufferSize() int {
	if a.packets {
		return 64 << 10
	}
	return pieceSize
}

// push queues the data that was just read from the source.
func (a *arrivals) push(w *wire, data []byte, from net.Addr, err error) {
	if a.schedule == nil {
		a.schedule = &schedule{random: w.network.set.random(2 * w.number)}
	}
	if len(a.queue) == 0 {
		a.schedule.rest()
	}
	e, now := w.path.Load().receiving(), time.Now()
	if a.packets && err == nil {
		a.schedule.packet(e, now, data, func(at time.Time, data []byte) { a.insert(piece{at: at, data: data, from: from}) })
		return
	}
	for len(data) > 0 {
		n := min(len(data), e.piece())
		at := a.schedule.inOrder(e, now, n)
		a.insert(piece{at: at, data: a.schedule.corrupted(e, data[:n])})
		data = data[n:]
	}
	if err != nil {
		a.insert(piece{at: a.schedule.inOrder(e, now, 0), err: err})
	}
}

func (a *arrivals) insert(p piece) {
	a.queue = insert(a.queue, p)
	a.size += len(p.data)
}

// insert adds a piece to a queue that is sorted by due time, after any pieces with the same time.
func insert(queue []piece, p piece) []piece {
	i := len(queue)
	for i > 0 && queue[i-1].at.After(p.at) {
		i--
	}
	return slices.Insert(queue, i, p)
}

// take delivers the first piece. For a stream, it may deliver only part of the piece.
func (a *arrivals) take(b []byte) (int, net.Addr, error) {
	p := &a.queue[0]
	from, err := p.from, p.err
	n := copy(b, p.data)
	used := n
	if a.packets {
		// As with UDP, the part of a packet that does not fit is lost.
		used = len(p.data)
	}
	p.data = p.data[used:]
	a.size -= used
	if len(p.data) == 0 {
		a.queue = slices.Delete(a.queue, 0, 1)
	}
	if len(a.queue) == 0 {
		a.queue, a.size = nil, 0
	}
	return n, from, err
}

// over reports whether the caller's deadline has passed.
func (a *arrivals) over() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.deadline.IsZero() && !time.Now().Before(a.deadline)
}

// arm sets the real connection's read deadline to the caller's deadline or to look, the time when the next
// queued piece is due, whichever is earlier. It returns false if Read was interrupted (see stir) and must
// recheck its state instead of reading.
func (a *arrivals) arm(from source, look time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.again {
		return false
	}
	a.look = look
	// Ignore the error, because the Read that follows returns it too.
	_ = a.apply(from)
	return true
}

// apply sets the deadline of the source. The caller holds a.mu.
func (a *arrivals) apply(from source) error {
	want := earliest(a.deadline, a.look)
	if a.again {
		want = stirred
	}
	if want.Equal(a.set) {
		return nil
	}
	a.set = want
	return from.limit(want)
}

// earliest returns the earlier of two times, treating zero as never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// wait blocks, without reading from the real connection, until the time look, the caller's deadline, or a
// wake-up from stir or setDeadline.
func (a *arrivals) wait(look time.Time) {
	a.mu.Lock()
	if a.woken == nil {
		a.woken = make(chan struct{}, 1)
	}
	until, again := earliest(a.deadline, look), a.again
	a.mu.Unlock()
	if !again {
		sleep(a.woken, until)
	}
}

// sleep waits for a channel or until a time. The zero time means no timeout.
func sleep(woken <-chan struct{}, until time.Time) {
	var over <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		defer t.Stop()
		over = t.C
	}
	select {
	case <-woken:
	case <-over:
	}
}

// stir interrupts the Read in progress, so that it rechecks its state.
func (a *arrivals) stir(from source) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.again = true
	// This fails only if the source is closed and needs no deadline.
	_ = a.apply(from)
	sched.Signal(a.woken)
}

// setDeadline implements SetReadDeadline for a connection.
func (a *arrivals) setDeadline(from source, t time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deadline = t
	sched.Signal(a.woken)
	return a.apply(from)
}
