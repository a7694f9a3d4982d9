package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"syscall"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/backendtls"
	"github.com/posternhq/postern/internal/tracing"
)

// smallBody is the size up to which request bodies are held in memory, in
// bytes. Such a request always has a Content-Length, and it can be sent again
// if an idle connection turns out to be closed.
const smallBody = 16 << 10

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
	ctx := limit(c.Request.Context(), c.Integration.Timeout)
	defer ctx.end()
	out, fault, err := outgoing(ctx, c)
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
	res, err := way.RoundTrip(out)
	c.Sent = err == nil || !isDialError(err)
	c.Trace.receive(res)
	span.Returned(res, err)
	if err != nil {
		return failure(c.Request.Context(), ctx, err)
	}
	defer res.Body.Close()
	if res.ContentLength < 0 && len(res.TransferEncoding) == 0 {
		res.Body = untilClosed{res.Body}
	}
	c.Answered = res.Header
	c.BackendStatus = res.StatusCode
	if res.StatusCode < 200 {
		return Network, fmt.Errorf("backend answered %d", res.StatusCode)
	}
	if res.ContentLength > MaxBody {
		return ResponseTooLarge, fmt.Errorf("backend's response has %d bytes", res.ContentLength)
	}
	return answer(ctx, w, c, res)
}

// isDialError reports whether a call has failed because no connection came about.
func isDialError(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial" || errors.Is(err, errLink)
}

// untilClosed is a response body that ends when the backend closes the connection. That close shows up as a
// connection reset if the backend has not read the whole request.
type untilClosed struct{ io.ReadCloser }

func (b untilClosed) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, syscall.ECONNRESET) {
		err = io.EOF
	}
	return n, err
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
	body, err = io.ReadAll(io.LimitReader(in.Body, limit+1))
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

// answer maps the backend's response and writes it to the client.
func answer(ctx context.Context, w http.ResponseWriter, c *Call, res *http.Response) (Fault, error) {
	r, err := c.Integration.Response(res.StatusCode)
	if err != nil {
		return Misconfigured, err
	}
	from := mapping.Result{Status: res.StatusCode, Header: res.Header}
	rest := backendBody{rest: res.Body, length: res.ContentLength}
	if r.ReadsBody(&c.Input, &from) {
		var fault Fault
		if from.Body, fault, err = wholeBody(ctx, c, res); fault != None {
			return fault, err
		}
	} else if rest.head, err = firstBytes(ctx, c, res); err != nil {
		return failure(c.Request.Context(), ctx, err)
	}
	reply, err := r.Reply(&c.Input, &from, w.Header())
	if err != nil {
		return faultOf(err), err
	}
	return write(w, c, &reply, rest)
}

// wholeBody reads a whole response body.
func wholeBody(ctx context.Context, c *Call, res *http.Response) ([]byte, Fault, error) {
	body, err := io.ReadAll(io.LimitReader(res.Body, MaxBody+1))
	switch {
	case err != nil:
		fault, err := failure(c.Request.Context(), ctx, err)
		return nil, fault, err
	case len(body) > MaxBody:
		return nil, ResponseTooLarge, errors.New("backend's response is too large")
	}
	return body, None, nil
}

// firstSize is how many bytes of the backend's body are read before the response to the client begins.
const firstSize = 512

// firstBytes reads the beginning of a response body, so that the edge can still
// answer with an error if the backend breaks the connection at once. It is
// empty for an empty body.
func firstBytes(ctx context.Context, c *Call, res *http.Response) ([]byte, error) {
	if res.ContentLength == 0 || c.Request.Method == http.MethodHead {
		return nil, nil
	}
	size := int64(firstSize)
	if res.ContentLength > 0 {
		size = min(size, res.ContentLength)
	}
	buf, n := make([]byte, size), 0
	// Don't use io.ReadFull here: it can't distinguish a short body from a broken connection.
	for n < len(buf) {
		got, err := res.Body.Read(buf[n:])
		n += got
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	return buf[:n], nil
}

var copyBuffers = sync.Pool{New: func() any { b := make([]byte, 32<<10); return &b }}

// stream copies a body after the response has begun: an error can now only
// abort the response.
func stream(w http.ResponseWriter, from backendBody) (Fault, error) {
	buf := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(buf)
	backend := &failing{Reader: from.rest}
	rest := io.LimitReader(backend, MaxBody-int64(len(from.head))+1)
	var n int64
	var err error
	if from.text {
		n, err = copyText(w, from.head, rest, *buf, from.length >= 0)
	} else if _, err = w.Write(from.head); err == nil {
		// The struct hides the writer's ReadFrom, so that the buffer is used.
		n, err = io.CopyBuffer(struct{ io.Writer }{w}, rest, *buf)
	}
	switch {
	case backend.err != nil:
		return Network, fmt.Errorf("the backend broke off its response: %w", backend.err)
	case err != nil:
		return Aborted, fmt.Errorf("forward response: %w", err)
	case n+int64(len(from.head)) > MaxBody:
		return Aborted, fmt.Errorf("backend's response has more than %d bytes", MaxBody)
	}
	return None, nil
}

// failing records the error that a Reader returns.
type failing struct {
	io.Reader
	err error
}

func (f *failing) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	if err != io.EOF {
		f.err = err
	}
	return n, err
}

// backendBody is a response body that is passed through. It consists of the part that was already read and
// a reader for the rest.
type backendBody struct {
	head []byte
	// rest is the unread part of the body, or nil if the body has been read completely.
	rest io.Reader
	// length is the body's total length, or -1 if it is unknown.
	length int64
	// text is true if the body is converted to UTF-8 text.
	text bool
}

// write sends the status and body of a response whose headers are already set in w. The body comes from the
// backend, unless reply replaces it.
func write(w http.ResponseWriter, c *Call, reply *mapping.Reply, from backendBody) (Fault, error) {
	hasBody := mapping.HasBody(reply.Status)
	if from.text = reply.Text; from.text && !mapping.IsText(from.head) {
		// The body is not valid UTF-8. Replacing its invalid bytes changes its length, so the backend's
		// Content-Length can't be used.
		from.length, c.Input.Damaged = -1, true
	}
	switch {
	case !hasBody:
	case reply.Replaced:
		w.Header()["Content-Length"] = reply.ContentLength()
	case from.length >= 0:
		w.Header()["Content-Length"] = []string{strconv.FormatInt(from.length, 10)}
	}
	w.WriteHeader(reply.Status)
	switch {
	case !hasBody || c.Request.Method == http.MethodHead:
		return None, nil
	case reply.Replaced:
		if _, err := w.Write(reply.Body); err != nil {
			return Aborted, fmt.Errorf("write response: %w", err)
		}
		return None, nil
	case from.rest == nil || from.length == 0:
		return None, nil
	case from.length == int64(len(from.head)) && (!from.text || utf8.Valid(from.head)):
		if _, err := w.Write(from.head); err != nil {
			return Aborted, fmt.Errorf("forward response: %w", err)
		}
		return None, nil
	}
	return stream(w, from)
}
