package integration

import (
	"bytes"
	"io"
	"sync/atomic"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping"
)

// This file converts bodies that are not declared binary to UTF-8 text, as AWS does. Nearly all such bodies
// are already valid, and are streamed with their original Content-Length. Replacing invalid bytes would
// change that length, so the start of the body is checked before the length is sent. Images, archives and
// documents usually have invalid bytes near the start.

// textHead is how many bytes of a request's body are read and checked for valid UTF-8 before the backend is
// called.
const textHead = 4 << 10

// upload is a body that is streamed to the backend. It records the error if
// reading it fails.
type upload struct {
	io.ReadCloser
	during *limited
	err    atomic.Pointer[error]

	// text is true if the body is converted to UTF-8 text for the backend.
	text bool
	// sized is true if a Content-Length was sent to the backend, so converting the body to text must not
	// change its length.
	sized bool
	// cut[:cuts] holds the first bytes of a multi-byte UTF-8 character that was split by the end of the
	// previous read.
	cut  [utf8.UTFMax]byte
	cuts int
	// ready holds bytes that were converted to UTF-8 text but not yet returned by Read.
	ready []byte
	small [64]byte
	end   error
}

func (u *upload) Read(p []byte) (int, error) {
	if !u.text {
		return u.read(p)
	}
	for len(u.ready) == 0 && u.end == nil {
		buf := p
		if len(p) < len(u.small) {
			buf = u.small[:]
		}
		begin := copy(buf, u.cut[:u.cuts])
		n, err := u.read(buf[begin:])
		n += begin
		text, rest := mapping.TextPart(buf[:n], err != nil, u.sized)
		u.cuts, u.end = copy(u.cut[:], buf[n-rest:n]), err
		if len(text) > 0 && &text[0] == &p[0] {
			return len(text), nil
		}
		u.ready = text
	}
	if len(u.ready) == 0 {
		return 0, u.end
	}
	n := copy(p, u.ready)
	u.ready = u.ready[n:]
	return n, nil
}

func (u *upload) read(p []byte) (int, error) {
	u.during.sending()
	defer u.during.sent()
	n, err := u.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		u.err.Store(&err)
	}
	return n, err
}

func (u *upload) failure() error {
	if err := u.err.Load(); err != nil {
		return *err
	}
	return nil
}

// rejoined is a body whose beginning was already read.
type rejoined struct {
	io.Reader
	io.Closer
}

func rejoin(head []byte, body io.ReadCloser) io.ReadCloser {
	return &rejoined{Reader: io.MultiReader(bytes.NewReader(head), body), Closer: body}
}

// copyText copies a response body as text. head is the part that was already read, and body is the rest,
// whose length copyText returns. sized is true if the total length was announced.
func copyText(w io.Writer, head []byte, body io.Reader, buf []byte, sized bool) (read int64, err error) {
	for begin := copy(buf, head); ; {
		n, end := body.Read(buf[begin:])
		read += int64(n)
		n += begin
		text, rest := mapping.TextPart(buf[:n], end != nil, sized)
		if len(text) > 0 {
			if _, err := w.Write(text); err != nil {
				return read, err
			}
		}
		switch {
		case end == io.EOF:
			return read, nil
		case end != nil:
			return read, end
		}
		begin = copy(buf, buf[n-rest:n])
	}
}
