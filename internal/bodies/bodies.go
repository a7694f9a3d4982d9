// Package bodies limits the memory for request bodies that are read to verify their
// signatures. A client that knows an access key id, which is not secret, can make a
// server read a body before its signature turns out to be invalid.
//
// A Memory is safe for concurrent use, a Share is not.
package bodies

import (
	"errors"
	"io"
	"sync"
)

// Memory limits the total size of bodies in memory. Each access key may use only a share, so that one
// client can't starve other callers.
type Memory struct {
	// Limit is the limit for all bodies, in bytes. Largest is the maximum size of one body; each access
	// key's share is at least that large.
	Limit, Largest int64

	mu    sync.Mutex
	held  int64
	byKey map[string]int64
}

// keyShare limits each access key to 1/keyShare of the memory.
const keyShare = 4

// ErrLimit says that a body does not fit into the memory that is left.
var ErrLimit = errors.New("request bodies in memory have reached the limit of the server or of the access key")

func (m *Memory) take(key string, n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held+n > m.Limit || m.byKey[key]+n > max(m.Limit/keyShare, m.Largest) {
		return false
	}
	if m.byKey == nil {
		m.byKey = map[string]int64{}
	}
	m.held += n
	m.byKey[key] += n
	return true
}

func (m *Memory) giveBack(key string, n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held -= n
	if m.byKey[key] -= n; m.byKey[key] == 0 {
		delete(m.byKey, key)
	}
}

// Size returns how many bytes are in use.
func (m *Memory) Size() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.held
}

// Share returns the memory account for one request, which is charged to the given access key.
func (m *Memory) Share(key string) Share { return Share{memory: m, key: key} }

// Share is the memory that one request uses. Release may be called on the zero Share.
type Share struct {
	memory *Memory
	key    string
	held   int64
}

// Reader wraps r so that bytes count against the memory limit as they are read. A large Content-Length
// alone therefore reserves nothing. Read fails with ErrLimit when the limit is reached.
func (s *Share) Reader(r io.Reader) io.Reader { return charged{r, s} }

// Release frees the memory of the request.
func (s *Share) Release() {
	if s.held > 0 {
		s.memory.giveBack(s.key, s.held)
		s.held = 0
	}
}

type charged struct {
	io.Reader
	share *Share
}

func (c charged) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if !c.share.memory.take(c.share.key, int64(n)) {
		return 0, ErrLimit
	}
	c.share.held += int64(n)
	return n, err
}
