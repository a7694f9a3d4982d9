package edge

import (
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/fairshare"
)

// An API with a minimum compression size compresses response bodies of at least
// that size, if the client accepts it, and accepts compressed requests (API Gateway
// Developer Guide, "Payload compression for REST APIs in API Gateway").

// encoding is a content coding that the edge supports (RFC 9110 §8.4.1).
// deflate is the zlib format.
type encoding string

const (
	encodingIdentity encoding = ""
	encodingGzip     encoding = "gzip"
	encodingDeflate  encoding = "deflate"
)

// negotiateEncoding chooses the coding of a response from Accept-Encoding.
func negotiateEncoding(values []string) encoding {
	best := encodingIdentity
	for _, v := range values {
		for item := range strings.SplitSeq(v, ",") {
			name, parameters, _ := strings.Cut(item, ";")
			if hasZeroWeight(parameters) {
				continue
			}
			switch e := encoding(strings.ToLower(strings.TrimSpace(name))); e {
			case encodingGzip, "*":
				return encodingGzip
			case encodingDeflate:
				best = encodingDeflate
			}
		}
	}
	return best
}

// hasZeroWeight reports whether the parameters of an Accept-Encoding entry give it the weight q=0.
func hasZeroWeight(parameters string) bool {
	q, ok := strings.CutPrefix(strings.ReplaceAll(strings.ToLower(parameters), " ", ""), "q=")
	if !ok {
		return false
	}
	weight, err := strconv.ParseFloat(q, 64)
	return err == nil && weight == 0
}

var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// These constants are about the memory that an encoder and a decoder of gzip or zlib need.
const (
	encoderMemory = 1 << 20
	decoderMemory = 64 << 10
)

// compressor is a response writer that compresses bodies whose Content-Length is at least the minimum. It sends the
// result only in close, so that a slow client does not hold an encoder.
type compressor struct {
	http.ResponseWriter
	encoding encoding
	minimum  int
	call     *integration.Call

	status int
	// encoder writes to compressed. It is nil if the body is passed through.
	encoder    io.WriteCloser
	turn       fairshare.Turn
	compressed spool.Body
}

func newCompressor(w http.ResponseWriter, e encoding, minimum int, call *integration.Call, store *spool.Store) *compressor {
	return &compressor{ResponseWriter: w, encoding: e, minimum: minimum, call: call, compressed: store.NewBody(call.APIID)}
}

func (c *compressor) WriteHeader(status int) {
	// A response without a body has no Content-Length.
	length, _ := strconv.Atoi(c.Header().Get("Content-Length"))
	if length == 0 || length < c.minimum || c.Header().Get("Content-Encoding") != "" {
		c.ResponseWriter.WriteHeader(status)
		return
	}
	c.status = status
	// The body is already buffered, so the work needs only the CPU.
	c.call.Turns.Admit()
	turn, err := c.call.Turns.Begin(c.call.Request.Context(), min(int64(length), encoderMemory))
	if err != nil {
		// The client has left.
		panic(http.ErrAbortHandler)
	}
	c.turn = turn
	if c.encoding == encodingGzip {
		z := gzipWriters.Get().(*gzip.Writer)
		z.Reset(&c.compressed)
		c.encoder = z
	} else {
		c.encoder = zlib.NewWriter(&c.compressed)
	}
}

func (c *compressor) Write(p []byte) (int, error) {
	if c.encoder == nil {
		return c.ResponseWriter.Write(p)
	}
	return c.encoder.Write(p)
}

// close sends the compressed response, if there is one.
func (c *compressor) close() error {
	if c.encoder == nil {
		return nil
	}
	if err := c.encoder.Close(); err != nil {
		return err
	}
	c.releaseEncoder()
	c.Header().Set("Content-Encoding", string(c.encoding))
	c.Header().Set("Content-Length", strconv.FormatInt(c.compressed.Len(), 10))
	c.ResponseWriter.WriteHeader(c.status)
	return c.compressed.CopyTo(c.ResponseWriter)
}

func (c *compressor) releaseEncoder() {
	if c.encoder == nil {
		return
	}
	if z, ok := c.encoder.(*gzip.Writer); ok {
		gzipWriters.Put(z)
	}
	c.encoder = nil
	c.turn.End()
}

// release frees the compressor's resources, whether or not close was called.
func (c *compressor) release() {
	c.releaseEncoder()
	c.compressed.Release()
}

// takeContentEncoding removes a supported Content-Encoding from a request's headers, and returns the constructor of its
// decoder. For any other request, it returns nil.
func takeContentEncoding(h http.Header) (newDecoder func(io.Reader) (io.Reader, error)) {
	switch encoding(strings.ToLower(strings.TrimSpace(h.Get("Content-Encoding")))) {
	case encodingGzip:
		newDecoder = func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }
	case encodingDeflate:
		newDecoder = func(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) }
	default:
		return nil
	}
	h.Del("Content-Encoding")
	return newDecoder
}
