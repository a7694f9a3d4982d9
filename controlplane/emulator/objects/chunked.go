package objects

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
)

// chunked decodes a body in the content encoding aws-chunked. Each chunk starts with its size in
// hexadecimal, and trailers follow the last chunk. The per-chunk signatures are not verified; Postern
// relies on the signature of the request's headers and on the body's checksum.
type chunked struct {
	from    *bufio.Reader
	left    int64
	begun   bool
	trailer http.Header
}

func (c *chunked) Read(b []byte) (int, error) {
	if c.trailer != nil {
		return 0, io.EOF
	}
	if c.left == 0 {
		if err := c.next(); err != nil {
			return 0, err
		}
		if c.trailer != nil {
			return 0, io.EOF
		}
	}
	n, err := c.from.Read(b[:min(int64(len(b)), c.left)])
	c.left -= int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// next reads the line before a chunk, or the trailers.
func (c *chunked) next() error {
	if c.begun {
		if end, err := c.line(); err != nil || end != "" {
			return badBody("a chunk is longer than its size says")
		}
	}
	c.begun = true
	line, err := c.line()
	if err != nil {
		return err
	}
	// The chunk's signature follows the semicolon.
	size, _, _ := strings.Cut(line, ";")
	if c.left, err = strconv.ParseInt(size, 16, 64); err != nil || c.left < 0 {
		return badBody("%q is not the size of a chunk", size)
	}
	if c.left > 0 {
		return nil
	}
	c.trailer = http.Header{}
	for {
		line, err := c.line()
		if line == "" {
			// Some clients omit the final line break.
			return nil
		}
		name, value, _ := strings.Cut(line, ":")
		c.trailer.Add(strings.TrimSpace(name), strings.TrimSpace(value))
		if err != nil {
			return nil
		}
	}
}

func (c *chunked) line() (string, error) {
	line, err := c.from.ReadSlice('\n')
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return strings.TrimRight(string(line), "\r\n"), err
}

func badBody(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "IncompleteBody", "The request body is malformed: "+format, args...)
}

// checksums maps the suffix of each supported checksum header (X-Amz-Checksum-...) to its hash algorithm.
var checksums = map[string]func() hash.Hash{
	"Crc32":     func() hash.Hash { return crc32.NewIEEE() },
	"Crc32c":    func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"Crc64nvme": func() hash.Hash { return crc64.New(crc64.MakeTable(0x9a6c9329ac4bc9b5)) },
	"Sha1":      sha1.New,
	"Sha256":    sha256.New,
}

const checksumHeader = "X-Amz-Checksum-"

// body is the body of a request, together with the checksums that the client has declared for it.
type body struct {
	io.Reader
	// chunked is nil unless the body is encoded as aws-chunked.
	chunked *chunked
	header  http.Header
	// checksum is the name of the client's checksum header, or "" if there is none.
	checksum string
	sum      hash.Hash
	sum5     hash.Hash
	sum256   hash.Hash
	size     int64
}

func bodyOf(r *http.Request) *body {
	b := &body{Reader: r.Body, header: r.Header, sum5: md5.New(), sum256: sha256.New()}
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		b.chunked = &chunked{from: bufio.NewReader(r.Body)}
		b.Reader = b.chunked
	}
	into := []io.Writer{b.sum5, b.sum256}
	for name, algorithm := range checksums {
		if r.Header.Get(checksumHeader+name) != "" || strings.EqualFold(r.Header.Get("X-Amz-Trailer"), checksumHeader+name) {
			b.checksum, b.sum = checksumHeader+name, algorithm()
			into = append(into, b.sum)
		}
	}
	b.Reader = io.TeeReader(b.Reader, io.MultiWriter(into...))
	return b
}

// Read reads the request's body. At the end, it returns an error instead of io.EOF if the body does not
// match the checksums that the client declared, so that a corrupt body is never stored.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.size += int64(n)
	if errors.Is(err, io.EOF) {
		if bad := b.check(); bad != nil {
			return n, bad
		}
	}
	return n, err
}

// setChecksum stores the client's checksum in the object's headers, so that readers receive it.
func (b *body) setChecksum(headers map[string]string) {
	if b.sum != nil {
		headers[b.checksum] = base64.StdEncoding.EncodeToString(b.sum.Sum(nil))
	}
}

func (b *body) check() error {
	if want := b.header.Get("X-Amz-Decoded-Content-Length"); want != "" && b.chunked != nil && want != fmt.Sprint(b.size) {
		return badBody("it has %d bytes, and X-Amz-Decoded-Content-Length says %s", b.size, want)
	}
	stated := b.header.Get("X-Amz-Content-Sha256")
	if sum, err := hex.DecodeString(stated); err == nil && len(sum) == sha256.Size && !bytes.Equal(sum, b.sum256.Sum(nil)) {
		return apierr.New(apierr.KindInvalid, "XAmzContentSHA256Mismatch", "The provided 'x-amz-content-sha256' header does not match what was computed.")
	}
	for name, sum := range map[string]hash.Hash{"Content-Md5": b.sum5, b.checksum: b.sum} {
		want := b.header.Get(name)
		if want == "" && b.chunked != nil {
			want = b.chunked.trailer.Get(name)
		}
		if want != "" && want != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
			return apierr.New(apierr.KindInvalid, "BadDigest", "The %s you specified did not match what we received.", name)
		}
	}
	return nil
}
