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

	"github.com/posternhq/postern/internal/netx"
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
	// first is a scratch buffer for the method dry, which tries to read one byte to check whether the TLS
	// layer has buffered data.
	first [1]byte
}

func newConn(raw net.Conn) *conn {
	w := &wire{Conn: raw}
	w.first, w.counts = acknowledged(raw)
	return &conn{Conn: w, wire: w}
}

// resetUnlessFinished makes Close reset the connection, unlike closeFinished. A network load balancer cannot tell an
// abandoned call from a half-closed one, and would keep its connection to a hung target until the idle timeout.
func (c *conn) resetUnlessFinished() { netx.ResetOnClose(c.wire.Conn, true) }

// closeFinished closes a connection on which no call is in progress.
func (c *conn) closeFinished() {
	netx.ResetOnClose(c.wire.Conn, false)
	_ = c.Close()
}

// secure performs the TLS handshake. This is not left to net/http's Transport, because conn must sit above
// TLS to notice when the backend closes the connection. The TLS close alert may arrive before the TCP
// stream ends.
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
	if n > 0 && !c.answers.Swap(true) {
		// A TLS listener sends its refusal after the handshake, so the wire has not recognized it.
		if refusal := linkRefusal(p[:n]); refusal != nil {
			return 0, refusal
		}
	}
	switch {
	case errors.Is(err, errLink):
		// The refusal counts as an early response, so that an error of Write does not replace it.
		c.answers.Store(true)
	case err == io.EOF:
		c.ended.Store(true)
	case errors.Is(err, syscall.ECONNRESET):
		c.reset.Store(true)
	}
	return n, err
}

// Write reports success even if the backend has closed the connection. The backend may have responded
// before it read the whole request, and a later Read shows whether it did. Write also ignores the error if
// this side closed the connection after such an early response. It does return the error if this side
// closed it to abort the call.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	switch {
	// EPIPE normally means that the backend closed the connection in an orderly way, since a reset gives
	// ECONNRESET. But the kernel reports a reset only once, so Write also gets EPIPE if Read has already
	// seen the reset. For that reason, untouched also checks for a reset seen by Read before it allows a
	// retry.
	case errors.Is(err, syscall.EPIPE):
		c.ended.Store(true)
	case !errors.Is(err, syscall.ECONNRESET) && !(errors.Is(err, net.ErrClosed) && c.answers.Load()):
		return n, err
	}
	return len(p), nil
}

// untouched reports whether the current request is safe to retry, because the backend closed the connection
// before it received any of the request. sent is the number of bytes written before this request. This can
// be proved only after an orderly close, because a FIN acknowledges all data that had arrived. A reset
// acknowledges nothing.
func (c *conn) untouched(sent int64) bool {
	if !c.ended.Load() {
		return false
	}
	// Wait for any concurrent Read to return, because it may be about to record a connection reset. The
	// wait is short, because reads no longer block on this connection.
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

// errDry is a fake read error. conn.dry checks for buffered TLS data by reading with the socket switched
// off, and the TLS layer then gets this error instead of network data. It is a temporary error, so the TLS
// connection remains usable.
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
	hasRead atomic.Bool
	resets  netx.ResetTracker

	mu     sync.Mutex
	closed bool
	// last is the count of acknowledged bytes at the time the connection was closed.
	last int64
}

func (w *wire) Read(p []byte) (int, error) {
	if w.closedToTLS.Load() {
		return 0, errDry
	}
	n, err := w.resets.Read(w.Conn, p)
	if n > 0 && !w.hasRead.Swap(true) {
		if refusal := linkRefusal(p[:n]); refusal != nil {
			return 0, refusal
		}
	}
	return n, err
}

func (w *wire) Write(p []byte) (int, error) {
	n, err := w.resets.Write(w.Conn, p)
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

// received returns how many bytes the backend's TCP stack has acknowledged. It returns false if that is
// unknown.
func (w *wire) received() (int64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, known := w.last, w.counts
	if known && !w.closed {
		n, known = acknowledged(w.Conn)
	}
	return n - w.first, known
}
