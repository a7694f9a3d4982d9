package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/spool"
)

// This file implements the transfer mode BUFFERED. The client gets nothing until the backend's whole response has
// arrived, so a backend that fails halfway causes an error response and never a truncated body.

// respondBuffered reads the backend's response, maps it, and writes it to the client.
func (p *Pool) respondBuffered(ctx context.Context, w http.ResponseWriter, c *Call, res *http.Response) (Fault, error) {
	if res.ContentLength > MaxBody && res.Body != http.NoBody {
		return ResponseTooLarge, fmt.Errorf("backend's response has %d bytes", res.ContentLength)
	}
	r, err := c.Integration.Response(res.StatusCode)
	if err != nil {
		return Misconfigured, err
	}
	body := p.responses.NewBody(c.APIID)
	defer body.Release()
	text := &checkedReader{Reader: res.Body}
	if fault, err := receiveBody(ctx, c, &body, text, MaxBody); fault != None {
		return fault, err
	}
	// A relayed body is in memory, where it must not stay while a slow client reads.
	res.Body = http.NoBody
	from := mapping.Result{Status: res.StatusCode, Header: res.Header, NotText: !text.isText()}
	if r.ReadsBody(&c.Input, &from) {
		return p.respondMapped(w, c, &body, func(whole []byte) (mapping.Reply, error) {
			withBody := from
			withBody.Body = whole
			return r.Reply(&c.Input, &withBody, w.Header())
		})
	}
	reply, err := r.Reply(&c.Input, &from, w.Header())
	switch {
	case err != nil:
		return faultOf(err), err
	case reply.Replaced:
		return writeReply(w, c, &reply)
	case c.Request.Method == http.MethodHead && body.Len() == 0:
		writeHeader(w, c, reply.Status, contentLength(res.ContentLength))
		return None, nil
	}
	return writeSpooled(w, c, reply.Status, &body)
}

// receiveBody reads a backend's response body of at most limit bytes.
func receiveBody(ctx context.Context, c *Call, body *spool.Body, from io.Reader, limit int64) (Fault, error) {
	err := body.Fill(from, limit)
	c.Trace.finish()
	// The backend has done its work, so the request is no longer needed, and a refusal would be a waste.
	c.Body.Release()
	c.Turns.Admit()
	switch {
	case errors.Is(err, spool.ErrFull):
		return Overloaded, err
	case err != nil:
		return failure(c.Request.Context(), ctx, fmt.Errorf("the response ended after %d bytes: %w", body.Len(), err))
	case body.Len() > limit:
		return ResponseTooLarge, fmt.Errorf("backend's response has more than %d bytes", limit)
	}
	return None, nil
}

// bodyMapper returns the reply for a backend's whole body. The reply's Body replaces that body.
type bodyMapper func(whole []byte) (mapping.Reply, error)

// respondMapped maps a body in memory, and writes the result to the client.
func (p *Pool) respondMapped(w http.ResponseWriter, c *Call, body *spool.Body, mapper bodyMapper) (Fault, error) {
	mapped := p.responses.NewBody(c.APIID)
	defer mapped.Release()
	status, fault, err := mapResponse(c, &mapped, body, mapper)
	if fault != None {
		return fault, err
	}
	body.Release()
	return writeSpooled(w, c, status, &mapped)
}

// mapResponse is the only step that holds a large response in one piece. Its duration depends on neither the backend nor
// the client.
func mapResponse(c *Call, to, from *spool.Body, mapper bodyMapper) (status int, fault Fault, err error) {
	turn, err := c.Turns.Begin(c.Request.Context(), from.Len())
	if err != nil {
		return 0, faultOfTurn(err), err
	}
	defer turn.End()
	whole, err := from.Bytes()
	if err != nil {
		return 0, Overloaded, err
	}
	reply, err := mapper(whole)
	if err != nil {
		return 0, faultOf(err), err
	}
	if _, err := to.Write(reply.Body); err != nil {
		return 0, Overloaded, err
	}
	return reply.Status, None, nil
}

// contentLength returns the value of the header Content-Length, or nil if the length is unknown.
func contentLength(n int64) []string {
	if n < 0 {
		return nil
	}
	return []string{strconv.FormatInt(n, 10)}
}

// writeHeader sends the status and the headers of a response, and reports whether a body follows.
func writeHeader(w http.ResponseWriter, c *Call, status int, length []string) (hasBody bool) {
	hasBody = mapping.HasBody(status)
	if hasBody && length != nil {
		w.Header()["Content-Length"] = length
	}
	w.WriteHeader(status)
	return hasBody && c.Request.Method != http.MethodHead
}

// writeReply sends a response whose body does not come from the backend.
func writeReply(w http.ResponseWriter, c *Call, reply *mapping.Reply) (Fault, error) {
	if writeHeader(w, c, reply.Status, reply.ContentLength()) {
		if _, err := w.Write(reply.Body); err != nil {
			return Aborted, fmt.Errorf("write response: %w", err)
		}
	}
	return None, nil
}

func writeSpooled(w http.ResponseWriter, c *Call, status int, body *spool.Body) (Fault, error) {
	if writeHeader(w, c, status, contentLength(body.Len())) {
		if err := body.CopyTo(w); err != nil {
			return Aborted, fmt.Errorf("write response: %w", err)
		}
	}
	return None, nil
}
