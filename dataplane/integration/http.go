package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/backendtls"
	"github.com/posternhq/postern/internal/tracing"
)

// smallBody is the size up to which request bodies are held in memory, in
// bytes. Such a request always has a Content-Length, and it can be sent again
// if an idle connection turns out to be closed.
const smallBody = 16 << 10

// maxHeldBody is the size up to which larger bodies are held too, as long as there is memory for them.
const maxHeldBody = 1 << 20

func (p *Pool) serveHTTP(w http.ResponseWriter, c *Call) (Fault, error) {
	fault, err := p.exchange(w, c)
	if fault == Network && c.upload != nil {
		// Check first whether reading the client's body failed. Such a failure also closes the connection
		// to the backend, so err may be only a side effect of it.
		var tooLarge *http.MaxBytesError
		switch cause := c.upload.failure(); {
		case errors.As(cause, &tooLarge):
			return RequestTooLarge, nil
		case errors.Is(cause, ErrBadBody):
			return BadBody, cause
		}
	}
	return fault, err
}

func (p *Pool) exchange(w http.ResponseWriter, c *Call) (Fault, error) {
	if c.Integration.Streams {
		s := newStream(w, c)
		defer s.close()
		return p.callBackend(s.limit, c, func(res *http.Response) (Fault, error) {
			mapping.ProxyResponseHeader(w.Header(), res.Header)
			if res.Body == http.NoBody && c.Request.Method != http.MethodHead {
				// The integration's method may be HEAD, whose Content-Length describes a body that is not sent.
				res.ContentLength = 0
			}
			return s.respond(res.StatusCode, res.ContentLength, res.Body)
		})
	}
	ctx := limit(c.Request.Context(), c.Integration.Timeout)
	defer ctx.end()
	return p.callBackend(ctx, c, func(res *http.Response) (Fault, error) { return p.respondBuffered(ctx, w, c, res) })
}

// callBackend sends the request to an HTTP backend, and passes the response to respond when its headers have arrived.
func (p *Pool) callBackend(ctx *limited, c *Call, respond func(*http.Response) (Fault, error)) (Fault, error) {
	out, fault, err := outgoing(ctx, c)
	if fault != None {
		return fault, err
	}
	fault, err = p.holdUpload(c, out)
	defer c.held.Release()
	if fault != None {
		return fault, err
	}
	ctx.sent()
	way, err := p.way(c, out)
	if err != nil {
		return Misconfigured, err
	}
	if c.unsent != nil {
		c.unsent.storeHTTP(c, out, nil)
		return None, nil
	}
	span := tracing.Call(out)
	c.Trace.send(out)
	c.dispatch()
	res, err := way.RoundTrip(out)
	c.Sent = err == nil || !isDialError(err)
	c.Trace.receive(res)
	span.Returned(res, err)
	if err != nil {
		return failure(c.Request.Context(), ctx, err)
	}
	defer res.Body.Close()
	c.Answered = res.Header
	c.BackendStatus = res.StatusCode
	if res.StatusCode < 200 {
		return Network, fmt.Errorf("backend answered %d", res.StatusCode)
	}
	return respond(res)
}

// holdUpload reads a streamed body ahead. A request whose whole body is held can be sent again, so it may use an idle connection.
func (p *Pool) holdUpload(c *Call, out *http.Request) (_ Fault, err error) {
	if c.upload == nil || c.unsent != nil || out.ContentLength > maxHeldBody {
		return None, nil
	}
	if c.held, err = p.bodies.HoldUpload(c.upload, maxHeldBody); err != nil {
		return unreadable(err)
	}
	held := c.held
	if held.IsComplete {
		out.Body = held.Open()
		out.GetBody = func() (io.ReadCloser, error) { return held.Open(), nil }
	} else {
		out.Body = &rejoined{Reader: io.MultiReader(held.Open(), c.upload), Closer: c.upload}
	}
	return None, nil
}

// isDialError reports whether a call has failed because no connection came about.
func isDialError(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial" || errors.Is(err, errLink)
}

// outgoing builds the request to the backend.
func outgoing(ctx *limited, c *Call) (*http.Request, Fault, error) {
	in := c.Request
	contentType := in.Header.Get("Content-Type")
	whole, text := c.Integration.ReadsBody(contentType), c.Integration.TakesText(contentType)
	if text && !whole {
		var fault Fault
		var err error
		if whole, fault, err = damaged(in); fault != None {
			return nil, fault, err
		}
	}
	body, length, fault, err := requestBody(c, whole)
	if fault != None {
		return nil, fault, err
	}
	if whole || body != nil {
		c.Input.Body = body
	}
	to, err := c.Integration.Request(&c.Input)
	if err != nil {
		return nil, faultOf(err), mappingError{err}
	}
	if to.Replaced {
		body, length = to.Body, int64(len(to.Body))
	}
	header := http.Header(to.Header)
	setDefault(header, "User-Agent", "AmazonAPIGateway_"+c.APIID)
	setDefault(header, "Accept", "application/json")
	setDefault(header, "X-Amzn-Trace-Id", c.TraceID)
	header["X-Amzn-Apigateway-Api-Id"] = []string{c.APIID}
	if _, ok := header["Idempotency-Key"]; !ok && (to.Method == http.MethodPut || to.Method == http.MethodDelete) {
		// A nil Idempotency-Key tells net/http that it may retry the request. The header itself is not
		// sent.
		header["Idempotency-Key"] = nil
	}
	// WithContext copies the request, so this original can stay on the stack.
	out := (&http.Request{
		Method: to.Method, URL: to.URL, Host: to.Host, Header: header, ContentLength: length,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}).WithContext(ctx)
	switch {
	case length == 0:
		out.Body = http.NoBody
	case body != nil:
		out.Body = io.NopCloser(bytes.NewReader(body))
		out.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	default:
		c.upload = &upload{ReadCloser: in.Body, during: ctx, text: text, sized: length >= 0}
		out.Body = c.upload
	}
	if c.Integration.Link != "" {
		out, err = toLink(out, c)
	} else {
		out, err = toServer(out, c.Servers)
	}
	switch {
	case errors.Is(err, ErrNotListening) && c.Integration.Link == "":
		return nil, Network, err
	case err != nil:
		return nil, Misconfigured, err
	}
	return out, None, nil
}

func setDefault(h http.Header, name, value string) {
	if len(h[name]) == 0 {
		h[name] = []string{value}
	}
}

// Memory is a request body that is entirely in memory. Its bytes must not be modified.
type Memory struct {
	bytes.Reader
	text []byte
}

// InMemory sets the body of a request to text.
func InMemory(r *http.Request, text []byte) {
	m := &Memory{text: text}
	m.Reset(text)
	r.Body = m
	r.ContentLength = int64(len(text))
	r.TransferEncoding = nil
}

// Close implements io.Closer.
func (*Memory) Close() error { return nil }

// requestBody reads a small body, or any body if whole is set, into memory. For
// a large one that can be streamed, it returns a nil slice.
func requestBody(c *Call, whole bool) (body []byte, length int64, fault Fault, err error) {
	in := c.Request
	length = in.ContentLength
	switch {
	case length == 0:
		return nil, 0, None, nil
	case length > MaxBody:
		return nil, 0, RequestTooLarge, nil
	case length > smallBody && !whole:
		return nil, length, None, nil
	}
	limit := int64(smallBody)
	if whole {
		limit = MaxBody
	}
	if m, ok := in.Body.(*Memory); ok && m.Len() == len(m.text) {
		return m.text, length, None, nil
	}
	body, err = ReadAll(io.LimitReader(in.Body, limit+1), length)
	switch {
	case err != nil:
		fault, err := unreadable(err)
		return nil, 0, fault, err
	case int64(len(body)) <= limit:
		return body, int64(len(body)), None, nil
	case whole:
		return nil, 0, RequestTooLarge, nil
	}
	// The body has no known length and is not small: it is streamed, after the
	// part that was already read.
	in.Body = rejoin(body, in.Body)
	return nil, -1, None, nil
}

// maxBodyPrealloc is the largest buffer that is allocated in advance for a body, based only on the client's
// Content-Length. Beyond this size, the buffer grows only as data arrives.
const maxBodyPrealloc = 64 << 10

// ReadAll is like io.ReadAll, but preallocates its buffer from the Content-Length that the client
// announced.
func ReadAll(r io.Reader, announced int64) ([]byte, error) {
	if announced < 0 {
		announced = 511
	}
	// The extra byte lets Read report EOF without growing the buffer.
	b := make([]byte, 0, min(announced, maxBodyPrealloc)+1)
	for {
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case err == io.EOF:
			return b, nil
		case err != nil:
			return b, err
		case len(b) == cap(b):
			growth := len(b)
			if left := int(announced) - len(b); left >= 0 {
				growth = min(growth, left+1)
			}
			b = slices.Grow(b, growth)
		}
	}
}

// damaged reports whether decoding a large request body as UTF-8 text would change it. It checks only the
// start of the body, whose length must be known.
func damaged(r *http.Request) (bool, Fault, error) {
	if r.ContentLength <= smallBody || r.ContentLength > MaxBody {
		return false, None, nil
	}
	head := make([]byte, textHead)
	n, err := io.ReadFull(r.Body, head)
	if err != nil {
		fault, err := unreadable(err)
		return false, fault, err
	}
	r.Body = rejoin(head[:n], r.Body)
	return !mapping.IsText(head), None, nil
}

// unreadable returns the Fault for an error of reading the client's body.
func unreadable(err error) (Fault, error) {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return RequestTooLarge, nil
	case errors.Is(err, ErrBadBody):
		return BadBody, err
	}
	return Aborted, fmt.Errorf("read request: %w", err)
}

// failure returns the Fault for an error of a backend call.
func failure(client, call context.Context, err error) (Fault, error) {
	err = fmt.Errorf("call backend: %w", err)
	var dns *net.DNSError
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return RequestTooLarge, nil
	case errors.Is(err, ErrBadBody):
		return BadBody, err
	case client.Err() != nil:
		return Aborted, err
	case call.Err() != nil:
		return Timeout, err
	case errors.As(err, &dns), errors.Is(err, errLink), errors.As(err, new(*backendtls.Error)):
		return Misconfigured, err
	}
	return Network, err
}
