package http1

import (
	"io"
	"net/http"
	"sync"
)

// body is a request body. Other goroutines may still be reading it when the response is sent.
type body struct {
	conn *conn

	mu   sync.Mutex
	left int64
	// timed is true once the read deadline is set.
	timed  bool
	closed bool
}

func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return 0, http.ErrBodyReadAfterClose
	}
	return b.next(p)
}

// next reads the next part of the body. The caller holds mu.
func (b *body) next(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	if len(p) == 0 {
		return 0, nil
	}
	c := b.conn
	if !b.timed && c.in.Buffered() == 0 {
		b.timed = true
		c.readUntil(c.request.Add(c.server.ReadTimeout))
	}
	n, err := c.in.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch {
	case b.left == 0:
		err = io.EOF
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close implements io.Closer. The rest of the body is drained later, before the response is sent.
func (b *body) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	return nil
}

// discard drains the rest of the body, because many clients read no response until they have sent
// everything. It reports whether it reached the end of the request.
func (b *body) discard() bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var waste [1 << 10]byte
	for b.left > 0 {
		if _, err := b.next(waste[:]); err != nil && err != io.EOF {
			return false
		}
	}
	return true
}

// read reports whether the body no longer needs to read from the connection.
func (b *body) read() bool {
	if b == nil {
		return true
	}
	if !b.mu.TryLock() {
		return false
	}
	defer b.mu.Unlock()
	return b.left == 0
}

// end prevents any further reads.
func (b *body) end() {
	if b != nil {
		_ = b.Close()
	}
}
