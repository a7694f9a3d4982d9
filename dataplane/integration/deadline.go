package integration

import (
	"errors"
	"os"
	"sync/atomic"
	"time"
)

// deadlines enforces the timeouts of the calls on a connection. Setting a deadline costs about as much as a
// read, so a new call reuses the previous call's deadline where possible. If that older deadline interrupts
// a read too early, the correct deadline is set and the read is retried.
type deadlines struct {
	// until is the deadline of the current call, or zero if it has none.
	until time.Time
	// read and write are the deadlines that are set on the connection.
	read, write time.Time
	// sent is the number of bytes written for the current call.
	sent    int
	stopped atomic.Bool
}

const (
	// surelySent is the number of bytes that can be written to a socket without blocking, provided that no
	// data from earlier calls is still in flight.
	surelySent = 4 << 10
	// writeSlack is added to the write deadline of a small request (at most surelySent bytes), so that
	// later calls can reuse the deadline instead of setting a new one. Such a write should never block. If
	// it does, it overruns the call's timeout by at most this much.
	writeSlack = 30 * time.Second
)

// begin starts a call with the given deadline.
func (l *line) begin(until time.Time) {
	l.until, l.sent = until, 0
	if !until.IsZero() && (l.read.IsZero() || l.read.After(until)) {
		l.readBy(until)
	}
}

func (l *line) readBy(t time.Time) {
	l.read = t
	_ = l.conn.SetReadDeadline(t)
}

// early reports whether a read timed out before the call's deadline. If so, it sets the correct deadline.
func (l *line) early(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) || l.stopped.Load() || !l.until.IsZero() && !time.Now().Before(l.until) {
		return false
	}
	l.readBy(l.until)
	// Check again, because interrupt may have aborted the call while the deadline was being set.
	return !l.stopped.Load()
}

// Write implements io.Writer for a request.
func (l *line) Write(p []byte) (int, error) {
	l.sent += len(p)
	by := l.write
	switch {
	case l.until.IsZero():
		by = time.Time{}
	case l.sent > surelySent:
		by = l.until
	case by.Before(l.until):
		by = l.until.Add(writeSlack)
	}
	if by != l.write {
		l.write = by
		_ = l.conn.SetWriteDeadline(by)
		if l.stopped.Load() {
			return 0, os.ErrDeadlineExceeded
		}
	}
	return l.conn.Write(p)
}

// interrupt aborts a call whose context is done. The connection is not reused.
func (l *line) interrupt() {
	l.stopped.Store(true)
	_ = l.conn.SetDeadline(time.Unix(1, 0))
}
