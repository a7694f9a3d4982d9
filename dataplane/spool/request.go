package spool

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"

	"github.com/posternhq/postern/internal/fairshare"
)

// MaxRequest is the size of the largest request body, both before and after decompression.
const MaxRequest = 10 << 20

// ErrTooLarge is the error for a body above MaxRequest.
var ErrTooLarge = errors.New("the body exceeds 10 MB")

// Request owns the body of a request, from the client's connection to the backend's. Nothing else reads the client's body.
//
// The body is received completely before it is used. Its length is therefore always known, a backend never gets a part of
// it, and it can always be sent again. A nil Request is an empty body that cannot be replaced. Only the readers that
// AttachTo creates may be used by other goroutines.
type Request struct {
	store *Store
	// source is the client's body. It is nil after it has been read to its end.
	source io.Reader
	// announced is the client's Content-Length, or -1.
	announced int64
	// awaitsContinue is true while the client waits for "100 Continue", which the first read of source sends.
	awaitsContinue bool

	// mu keeps Release from freeing content that a reader uses. net/http may read a body after its call has returned.
	mu         sync.Mutex
	content    Body
	isReleased bool
}

// NewRequest takes over the body of a request without reading it. It returns nil if there is no body. The result must be
// released after use.
func (s *Store) NewRequest(r *http.Request) *Request {
	if r.ContentLength == 0 {
		return nil
	}
	return &Request{store: s, source: r.Body, announced: r.ContentLength, awaitsContinue: r.ProtoMajor == 1 && r.Header["Expect"] != nil}
}

// EmptyRequest returns an empty body that can be replaced.
func (s *Store) EmptyRequest(holder string) *Request {
	return &Request{store: s, content: s.NewBody(holder)}
}

// Receive reads the whole body from the client, unless it has done so before. The bytes count against the holder's share
// of the Store, and against quota if that is not nil. After an error, only Discard and Release may be called.
func (b *Request) Receive(holder string, quota *fairshare.Claim) error {
	if b == nil || b.source == nil {
		return nil
	}
	if b.announced > MaxRequest {
		return ErrTooLarge
	}
	from := b.source
	if quota != nil {
		from = quota.Reader(from)
	}
	b.awaitsContinue = false
	b.content = b.store.NewBody(holder)
	b.content.expect(b.announced)
	if err := fillRequest(&b.content, from); err != nil {
		return err
	}
	b.source = nil
	return nil
}

func fillRequest(content *Body, from io.Reader) error {
	err := content.Fill(from, MaxRequest)
	if content.Len() > MaxRequest {
		err = ErrTooLarge
	}
	if err != nil {
		content.Release()
	}
	return err
}

// ErrNotSent is the error of Discard for a client that waits for permission to send the body.
var ErrNotSent = errors.New("the client has not sent the body")

// Discard reads and drops what the client has yet to send. Many HTTP/1.1 clients read nothing until they have sent
// everything, and HTTP/2 clients treat an earlier response as a broken stream. Discard returns an error unless the whole
// body has arrived.
func (b *Request) Discard() error {
	if b == nil || b.source == nil {
		return nil
	}
	if b.awaitsContinue {
		return ErrNotSent
	}
	// The server's timeout bounds the wait, and the server closes the connection after an error.
	if _, err := io.Copy(io.Discard, b.source); err != nil {
		return err
	}
	b.source = nil
	return nil
}

// Decode replaces the body by the output of a decompressor.
func (b *Request) Decode(newDecoder func(io.Reader) (io.Reader, error)) error {
	decoder, err := newDecoder(b.Open())
	if err != nil {
		return err
	}
	decoded := b.store.NewBody(b.content.memory.Holder())
	err = fillRequest(&decoded, decoder)
	b.content.Release()
	b.content = decoded
	return err
}

// Replace replaces the body by a copy of content, which may be a part of the result of Bytes.
func (b *Request) Replace(content []byte) error {
	old := b.content
	defer old.Release()
	// The old content is about to go, so it must not push the new content into a file.
	old.memory.Release()
	b.content = b.store.NewBody(old.memory.Holder())
	b.content.expect(int64(len(content)))
	_, err := b.content.Write(content)
	return err
}

// Len returns the size of a received body in bytes.
func (b *Request) Len() int64 {
	if b == nil {
		return 0
	}
	return b.content.Len()
}

// Bytes is like Body.Bytes, but returns nil for an empty body.
func (b *Request) Bytes() ([]byte, error) {
	if b.Len() == 0 {
		return nil, nil
	}
	return b.content.Bytes()
}

// Pin is like Bytes, for a result that is kept while a backend works. The result counts as memory until Release, and the
// body cannot be read again.
func (b *Request) Pin() ([]byte, error) {
	if b.Len() <= BlockSize {
		return b.Bytes()
	}
	// The copy replaces the content, and inherits the claim to its blocks.
	if err := b.content.memory.Take(b.Len() - int64(len(b.content.full))*BlockSize); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFull, err)
	}
	whole, err := b.content.Bytes()
	b.content.dropContent()
	return whole, err
}

// CopyTo writes the whole body to w.
func (b *Request) CopyTo(w io.Writer) error {
	if b == nil {
		return nil
	}
	return b.content.CopyTo(w)
}

// SHA256 returns the hash that signatures cover.
func (b *Request) SHA256() (sum [sha256.Size]byte, err error) {
	if b.Len() < BlockSize {
		whole, err := b.Bytes()
		return sha256.Sum256(whole), err
	}
	hash := sha256.New()
	err = b.CopyTo(hash)
	return [sha256.Size]byte(hash.Sum(nil)), err
}

// AttachTo makes the body that of a request to a backend.
func (b *Request) AttachTo(out *http.Request) {
	out.ContentLength = b.Len()
	out.Body = b.Open()
	if b != nil {
		out.GetBody = func() (io.ReadCloser, error) { return b.Open(), nil }
	}
}

// Open returns a new reader of the body, which fails after Release.
func (b *Request) Open() io.ReadCloser {
	if b.Len() == 0 {
		return http.NoBody
	}
	return &requestReader{of: b}
}

// Release frees the body's memory and file. It may be called more than once.
func (b *Request) Release() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isReleased = true
	b.content.Release()
}

type requestReader struct {
	of    *Request
	at    cursor
	piece []byte
}

func (r *requestReader) Read(p []byte) (n int, err error) {
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	if r.of.isReleased {
		return 0, os.ErrClosed
	}
	if len(r.piece) == 0 {
		r.piece, err = r.at.next(&r.of.content)
	}
	n = copy(p, r.piece)
	r.piece = r.piece[n:]
	return n, err
}

func (*requestReader) Close() error { return nil }
