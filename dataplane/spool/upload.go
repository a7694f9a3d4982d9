package spool

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
)

// uploadShare is the part of Config.Memory that uploads may use. Holding an upload is optional, so slow clients must not take
// the memory of responses that way.
const uploadShare = 8

// Upload holds a request's body, or its beginning, in memory. It must be released after use.
type Upload struct {
	store *Store
	// IsComplete is false if the rest of the body is still in its source.
	IsComplete bool

	// mu is held while a reader uses the blocks. net/http may read a body after its call has returned.
	mu         sync.Mutex
	blocks     net.Buffers
	isReleased bool
}

// HoldUpload reads r until it ends, exceeds the limit, or finds no more memory. The result is never nil.
func (s *Store) HoldUpload(r io.Reader, limit int) (*Upload, error) {
	u := &Upload{store: s}
	for len(u.blocks)*BlockSize <= limit && s.takeUploadBlock() {
		b := blocks.Get().(*block)
		used, err := fillBlock(b, r)
		u.blocks = append(u.blocks, b[:used])
		if err == io.EOF {
			u.IsComplete = true
			break
		}
		if err != nil {
			return u, err
		}
	}
	return u, nil
}

// fillBlock differs from io.ReadFull in that it tells the end of r from an io.ErrUnexpectedEOF of r.
func fillBlock(b *block, r io.Reader) (used int, err error) {
	for used < BlockSize && err == nil {
		var n int
		n, err = r.Read(b[used:])
		used += n
	}
	return used, err
}

func (s *Store) takeUploadBlock() bool {
	if !s.uploads.take(BlockSize) {
		return false
	}
	if !s.memory.take(BlockSize) {
		s.uploads.release(BlockSize)
		return false
	}
	return true
}

// Release frees the memory. It does nothing if u is nil.
func (u *Upload) Release() {
	if u == nil {
		return
	}
	size := int64(len(u.blocks)) * BlockSize
	u.store.uploads.release(size)
	u.store.memory.release(size)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.isReleased = true
	for _, b := range u.blocks {
		blocks.Put((*block)(b[:BlockSize]))
	}
}

// Open returns a new reader of the held bytes, which fails after Release.
func (u *Upload) Open() io.ReadCloser { return &uploadReader{of: u, rest: slices.Clone(u.blocks)} }

type uploadReader struct {
	of   *Upload
	rest net.Buffers
}

func (r *uploadReader) Read(p []byte) (int, error) {
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	if r.of.isReleased {
		return 0, os.ErrClosed
	}
	return r.rest.Read(p)
}

func (*uploadReader) Close() error { return nil }
