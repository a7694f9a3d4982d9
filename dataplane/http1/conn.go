package http1

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// headSize is the buffer with which a connection begins. It grows to maxHeadSize for a request with longer
	// headers, such as a large token. Still longer requests go to net/http.
	headSize    = 4 << 10
	maxHeadSize = 16 << 10
	// slack is how much later than the configured timeout a connection's deadline may be. The margin lets
	// consecutive requests share a deadline instead of each setting its own.
	slack = 5 * time.Second
)

// conn is one connection. Its requests are answered one after the other, on the goroutine
// that called Serve.
type conn struct {
	server *Server
	tls    *tls.Conn
	in     *bufio.Reader
	// blank holds the fields that all requests share, including their context. cancel ends that context.
	blank  *http.Request
	cancel context.CancelFunc
	names  *names
	began  time.Time

	// turn is incremented at the start and at the end of each request. It starts at 0, so it is odd while
	// the connection is serving a request, and even while it is idle.
	turn atomic.Uint64

	// readBy and writeBy are the read and write deadlines that are currently set on the connection.
	readBy, writeBy time.Time
	// request is when the latest request began.
	request time.Time
	// method is the method of the latest request.
	method string
	// head is the current request, and response is its response. All requests reuse them and their header maps.
	head     http.Request
	response response
	// odd is true if the next request must be handed to net/http.
	odd bool

	mu sync.Mutex
	// handling is true while the handler runs.
	handling bool
	// body is nil if the request has no body.
	body *body
	// watched is closed when the goroutine that watches the connection exits. It is nil if the connection
	// is not watched.
	watched chan struct{}
}

// ended is a special value of the counter conn.turn, which marks a connection that Shutdown has closed.
const ended = 1 << 63

func busy(turn uint64) bool { return turn%2 == 1 }

// next reads the request line and headers of the next request. It returns false if there is no further
// request, or if the request must be handed to net/http.
func (c *conn) next() bool {
	if turn := c.turn.Load(); turn == 0 {
		c.readUntil(c.began.Add(c.server.HeaderTimeout))
	} else if wait := c.server.IdleTimeout; c.in.Buffered() == 0 {
		if now := time.Now(); c.readBy.Before(now.Add(wait)) {
			c.readUntil(now.Add(wait + slack))
		}
	}
	if _, err := c.in.Peek(1); err != nil {
		return false
	}
	turn := c.turn.Load()
	if turn == ended || !c.turn.CompareAndSwap(turn, turn|1) {
		return false
	}
	c.request = time.Now()
	for waited := false; ; waited = true {
		data, _ := c.in.Peek(c.in.Buffered())
		var skipped int
		if c.method == http.MethodPost {
			// Some old clients send a line break after the body (RFC 9112 §2.2).
			for skipped < min(len(data), 4) && (data[skipped] == '\r' || data[skipped] == '\n') {
				skipped++
			}
		}
		c.head = *c.blank
		text, length, f := parseHead(data[skipped:], &c.head)
		if f == plain {
			c.names.begin(text)
			_, _ = c.in.Discard(skipped + length)
			c.method = c.head.Method
			return true
		}
		if f == odd || len(data) == maxHeadSize {
			_, _ = c.in.Discard(skipped)
			c.odd = true
			return false
		}
		if len(data) == c.in.Size() {
			c.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(data), c.tls), maxHeadSize)
		}
		if !waited {
			c.readUntil(c.request.Add(c.server.HeaderTimeout))
		}
		if _, err := c.in.Peek(len(data) + 1); err != nil {
			// Let net/http respond to an incomplete request.
			c.odd = !timedOut(err)
			return false
		}
	}
}

func (c *conn) readUntil(t time.Time) {
	c.readBy = t
	_ = c.tls.SetReadDeadline(t)
}

// answer runs the handler for the request. It reports whether the connection can serve another request.
func (c *conn) answer() (again bool) {
	if limit := c.request.Add(c.server.WriteTimeout); c.writeBy.Before(limit) {
		c.writeBy = limit.Add(slack)
		_ = c.tls.SetWriteDeadline(c.writeBy)
	}
	r := &c.head
	var b *body
	if r.Body = http.NoBody; r.ContentLength > 0 {
		b = &body{conn: c, left: r.ContentLength}
		r.Body = b
	}
	c.mu.Lock()
	c.handling = true
	c.body = b
	c.mu.Unlock()
	c.server.watch()
	w := &c.response
	*w = response{conn: c, header: w.header, head: r.Method == http.MethodHead, last: r.Close, body: b}
	defer func() {
		if p := recover(); p != nil {
			again = false
			if p != http.ErrAbortHandler { // This is how net/http compares the value.
				c.server.ErrorLog.Printf("http: panic serving %v: %v\n%s", r.RemoteAddr, p, debug.Stack())
			}
		}
		w.release()
		b.end()
		c.rest()
	}()
	c.server.Handler.ServeHTTP(w, r)
	return w.finish()
}

// rest marks the connection as idle after a request, and stops watching for the client to disconnect.
func (c *conn) rest() {
	c.names.end()
	c.mu.Lock()
	done := c.watched
	c.watched = nil
	c.body = nil
	c.handling = false
	c.turn.Add(1)
	c.mu.Unlock()
	if done != nil {
		c.readUntil(time.Unix(1, 0))
		<-done
	}
}

func timedOut(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}
