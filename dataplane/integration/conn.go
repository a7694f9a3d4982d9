package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// conn is a connection to a backend. After a failure, it can tell whether the backend closed the connection
// before receiving any byte of the request, in which case a retry is safe.
type conn struct {
	net.Conn // the TCP connection, or TLS on top of it
	wire     *wire
	ended    atomic.Bool // the backend closed its side
	reset    atomic.Bool // the backend broke the connection
	answers  atomic.Bool // the backend has sent something
	reading  sync.Mutex  // held while reading
	// first is a scratch buffer for the one-byte read with which dry probes the TLS layer.
	first [1]byte
}

func newConn(raw net.Conn) *conn {
	w := &wire{Conn: raw}
	w.first, w.counts = acknowledged(raw)
	return &conn{Conn: w, wire: w}
}

// secure performs the TLS handshake. The transport can't do it, because conn has to see the end of the TLS
// stream: the closing alert may arrive before the end of the TCP stream.
func (c *conn) secure(ctx context.Context, cfg *tls.Config) error {
	secured := tls.Client(c.wire, cfg)
	if err := secured.HandshakeContext(ctx); err != nil {
		return err
	}
	c.Conn = secured
	return nil
}

func (c *conn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.answers.Store(true)
	}
	switch {
	case err == io.EOF:
		c.ended.Store(true)
	case errors.Is(err, syscall.ECONNRESET):
		c.reset.Store(true)
	}
	return n, err
}

// Write reports success even if the backend has closed the connection, because the backend may have
// responded before it read the whole request. Read finds out whether it did. Write also ignores a local
// close that follows such a response, but not a local close that aborts the call.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	switch {
	// EPIPE means that the backend had closed the connection in an orderly way; a reset gives ECONNRESET.
	// But the kernel reports a reset only once, so if Read already got that error, Write gets EPIPE here
	// too. The method untouched therefore also checks whether Read saw a reset.
	case errors.Is(err, syscall.EPIPE):
		c.ended.Store(true)
	case !errors.Is(err, syscall.ECONNRESET) && !(errors.Is(err, net.ErrClosed) && c.answers.Load()):
		return n, err
	}
	return len(p), nil
}

// untouched reports whether the backend closed the connection before it received any byte past the offset
// sent, so that the current request is safe to retry. That is known after an orderly close, because a FIN
// acknowledges all the data that arrived before it. It is unknown after a reset, which acknowledges
// nothing.
func (c *conn) untouched(sent int64) bool {
	if !c.ended.Load() {
		return false
	}
	// Wait for a concurrent reader. It no longer blocks, and may be about to record a reset.
	c.reading.Lock()
	reset := c.reset.Load()
	c.reading.Unlock()
	if reset {
		return false
	}
	received, known := c.wire.received()
	return known && received == sent
}

// dry reports whether the TLS layer has no buffered data left to return.
func (c *conn) dry() bool {
	c.wire.closedToTLS.Store(true)
	defer c.wire.closedToTLS.Store(false)
	n, err := c.Conn.Read(c.first[:])
	return n == 0 && errors.Is(err, errDry)
}

// errDry is what the TLS layer gets instead of network data while conn.dry probes it for buffered bytes. It
// is a temporary error, so the TLS connection remains usable after it.
var errDry net.Error = dryError{}

type dryError struct{}

func (dryError) Error() string   { return "nothing is read now" }
func (dryError) Timeout() bool   { return true }
func (dryError) Temporary() bool { return true }

// wire counts the bytes written to a TCP connection and the bytes that the peer has acknowledged.
type wire struct {
	net.Conn
	// closedToTLS makes Read return errDry without touching the socket. conn.dry sets it while it probes
	// the TLS layer for buffered bytes.
	closedToTLS atomic.Bool
	// first is the kernel's initial count of acknowledged bytes, which may include the TCP handshake.
	first int64
	// counts is true if the kernel reports how many bytes the peer has acknowledged.
	counts  bool
	written atomic.Int64

	mu     sync.Mutex
	closed bool
	last   int64 // the count when the connection was closed
}

func (w *wire) Read(p []byte) (int, error) {
	if w.closedToTLS.Load() {
		return 0, errDry
	}
	return w.Conn.Read(p)
}

func (w *wire) Write(p []byte) (int, error) {
	n, err := w.Conn.Write(p)
	w.written.Add(int64(n))
	return n, err
}

func (w *wire) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed && w.counts {
		w.last, w.counts = acknowledged(w.Conn)
	}
	w.closed = true
	return w.Conn.Close()
}

// received returns how many bytes the system of the backend has acknowledged;
// false if that is unknown.
func (w *wire) received() (int64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, known := w.last, w.counts
	if known && !w.closed {
		n, known = acknowledged(w.Conn)
	}
	return n - w.first, known
}
