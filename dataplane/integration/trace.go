package integration

import (
	"io"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// Trace records a call for the logs of an API. Methods of a nil Trace do nothing.
type Trace struct {
	// Data enables recording of the request's URI and headers, and of the beginning of both bodies.
	Data bool

	URI     string
	Request http.Header
	// Sent is when the call was made, or zero if there was no call. Latency is the time until the end of the
	// backend's response, or the error.
	Sent    time.Time
	Latency time.Duration
	// TimeToHeaders and TimeToContent are the times until a stream's headers and its first byte, or 0.
	TimeToHeaders, TimeToContent time.Duration
	// Status is the backend's HTTP status, or 0 if it did not respond. Returned is the status that the
	// function of a proxy integration chose.
	Status   int
	Returned int
	Response http.Header

	// InputBody is the client's body as the mappings have read it, and RequestBody is the body for the backend.
	InputBody, RequestBody, ResponseBody Excerpt
	// recording is true once a body is being copied to ResponseBody.
	recording bool
}

// MaxExcerpt is how much an Excerpt keeps, in bytes.
const MaxExcerpt = 4 << 10

// Excerpt is the beginning of a body.
type Excerpt []byte

// ReadExcerpt returns the beginning of a body, as far as it can be read.
func ReadExcerpt(body io.Reader) Excerpt {
	text, _ := io.ReadAll(io.LimitReader(body, MaxExcerpt))
	return text
}

// Add appends as much of p as fits.
func (x *Excerpt) Add(p []byte) {
	if room := MaxExcerpt - len(*x); room > 0 {
		*x = append(*x, p[:min(room, len(p))]...)
	}
}

// excerptReader adds the bytes that are read to an excerpt.
type excerptReader struct {
	io.ReadCloser
	kept *Excerpt
}

func (r *excerptReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.kept.Add(p[:n])
	return n, err
}

// mapInput records the body that the request mappings have read.
func (t *Trace) mapInput(body []byte) {
	if t != nil && t.Data {
		t.InputBody.Add(body)
	}
}

// send records that the request is being sent now. If t.Data is set, it also records the URI, the headers
// and the start of the body.
func (t *Trace) send(out *http.Request) {
	if t == nil {
		return
	}
	t.Sent = time.Now()
	if !t.Data {
		return
	}
	t.URI, t.Request = out.URL.String(), out.Header
	if l := linkOf(out.Context()); l != nil {
		as := *out.URL
		as.Host = l.host
		t.URI = as.String()
	}
	if out.GetBody != nil {
		if body, err := out.GetBody(); err == nil {
			t.RequestBody = ReadExcerpt(body)
		}
	}
}

// receive records a response, nil if there was none.
func (t *Trace) receive(res *http.Response) {
	if t == nil {
		return
	}
	t.Latency = time.Since(t.Sent)
	if res == nil {
		return
	}
	t.Status, t.Response = res.StatusCode, res.Header
	t.TimeToHeaders = t.Latency
	// The events of a streaming function are binary, so its decoded output is recorded instead.
	if res.Body != http.NoBody && res.Header.Get("Content-Type") != lambda.EventStreamType {
		res.Body = t.excerpt(res.Body)
	}
}

// excerpt wraps a response's body so that its beginning is recorded. Only the first call has an effect.
func (t *Trace) excerpt(body io.ReadCloser) io.ReadCloser {
	if t == nil || !t.Data || t.recording {
		return body
	}
	t.recording = true
	return &excerptReader{body, &t.ResponseBody}
}

// receivePrelude records that a streaming function has sent its status and headers.
func (t *Trace) receivePrelude(status int) {
	if t != nil {
		t.Returned = status
		t.TimeToHeaders = t.elapsed()
	}
}

func (t *Trace) receiveFirstContent() {
	if t != nil {
		t.TimeToContent = t.elapsed()
	}
}

// finish records the end of the response's body.
func (t *Trace) finish() {
	if t != nil {
		t.Latency = t.elapsed()
	}
}

// elapsed returns the age of the call, or 0 if an outage has replaced the call.
func (t *Trace) elapsed() time.Duration {
	if t.Sent.IsZero() {
		return 0
	}
	return time.Since(t.Sent)
}
