package spool

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/posternhq/postern/internal/fairshare"
)

// BlockSize is the unit in which bodies get memory. A body of up to this size is always accepted.
const BlockSize = 32 << 10

type block [BlockSize]byte

var blocks = sync.Pool{New: func() any { return new(block) }}

// Body is a sequence of bytes that is written first and read afterward. It must be released after use.
type Body struct {
	store  *Store
	memory fairshare.Claim
	// The content consists of the blocks in full, then the file, and then last. The file may be nil. The capacity of last is
	// BlockSize, unless the body is empty or expect has allocated less.
	full []*block
	file *tempFile
	last []byte
	size int64
}

// NewBody returns an empty Body, which counts against the share of a holder such as an API.
func (s *Store) NewBody(holder string) Body { return Body{store: s, memory: s.memory.Claim(holder)} }

// Len returns the size of the body in bytes.
func (b *Body) Len() int64 { return b.size }

// tinyBody is the size up to which a body of known length does not occupy a whole block.
const tinyBody = 4 << 10

// expect announces the size of an empty body. A negative size is unknown.
func (b *Body) expect(size int64) {
	if size > 0 && size <= tinyBody {
		b.last = make([]byte, 0, size)
	}
}

// Write appends p to the body.
func (b *Body) Write(p []byte) (written int, err error) {
	for written < len(p) {
		if err := b.makeRoom(); err != nil {
			return written, err
		}
		n := copy(b.room(), p[written:])
		b.extend(n)
		written += n
	}
	return written, nil
}

// room returns the free part of the last block.
func (b *Body) room() []byte { return b.last[len(b.last):cap(b.last)] }

// extend adds the first n bytes of room to the content.
func (b *Body) extend(n int) {
	b.last = b.last[:len(b.last)+n]
	b.size += int64(n)
}

// Fill appends the content of r to the body. It stops early once the body is larger than limit.
func (b *Body) Fill(r io.Reader, limit int64) error {
	for b.size <= limit {
		if noRoom := b.makeRoom(); noRoom != nil {
			// A body that ends here needs no more room.
			if _, err := io.ReadFull(r, make([]byte, 1)); err == io.EOF {
				return nil
			}
			return noRoom
		}
		n, err := r.Read(b.room())
		b.extend(n)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeRoom ensures that b.last has free space.
func (b *Body) makeRoom() error {
	switch {
	case len(b.last) < cap(b.last):
		return nil
	case cap(b.last) < BlockSize:
		b.last = append(blocks.Get().(*block)[:0], b.last...)
		return nil
	case b.file == nil && b.memory.Take(BlockSize) == nil:
		b.full = append(b.full, (*block)(b.last))
		b.last = blocks.Get().(*block)[:0]
		return nil
	}
	if err := b.moveLastToFile(); err != nil {
		return fmt.Errorf("%w: %w; %w", ErrFull, err, &fairshare.Shortage{Resource: bodyMemory, Holder: b.memory.Holder()})
	}
	return nil
}

func (b *Body) moveLastToFile() (err error) {
	if b.file == nil {
		if b.file, err = newTempFile(b.store, b.memory.Holder()); err != nil {
			return err
		}
	}
	if err := b.file.append((*block)(b.last)); err != nil {
		return err
	}
	b.last = b.last[:0]
	return nil
}

// cursor is a position between two pieces of a Body.
type cursor struct {
	blocks  int
	file    fileReader
	isAtEnd bool
}

// next returns the next piece of a body, or io.EOF. The piece is valid until the following call.
func (c *cursor) next(b *Body) ([]byte, error) {
	switch {
	case c.blocks < len(b.full):
		c.blocks++
		return b.full[c.blocks-1][:], nil
	case b.file != nil && c.file.offset < b.file.size:
		return c.file.next(b.file)
	case c.isAtEnd || len(b.last) == 0:
		return nil, io.EOF
	}
	c.isAtEnd = true
	return b.last, nil
}

// CopyTo writes the whole body to w.
func (b *Body) CopyTo(w io.Writer) error {
	var at cursor
	for {
		piece, err := at.next(b)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
}

// Bytes returns the whole body, which is never nil and is valid until Release. A large body is copied to memory that the
// Store does not count, so keep the result only during a fairshare.Turn.
func (b *Body) Bytes() ([]byte, error) {
	if b.last != nil && b.size == int64(len(b.last)) {
		return slices.Clip(b.last), nil
	}
	whole := bytes.NewBuffer(make([]byte, 0, b.size))
	err := b.CopyTo(whole)
	return whole.Bytes(), err
}

// Release frees the body's memory and file, and leaves the body empty.
func (b *Body) Release() {
	b.memory.Release()
	b.dropContent()
}

func (b *Body) dropContent() {
	for _, full := range b.full {
		blocks.Put(full)
	}
	if b.file != nil {
		b.file.remove()
	}
	if cap(b.last) == BlockSize {
		blocks.Put((*block)(b.last[:BlockSize]))
	}
	*b = Body{store: b.store, memory: b.memory}
}
