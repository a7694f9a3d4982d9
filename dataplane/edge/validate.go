package edge

import (
	"errors"
	"io"
	"net/http"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/internal/bodies"
)

// validateRequest checks the request's size, parameters and body. It also limits the size of the body and
// decompresses it for later readers.
func validateRequest(_ *Edge, q *request, r *http.Request) verdict {
	if r.ContentLength > integration.MaxBody {
		return bodyTooLong
	}
	// Only a body of unknown length needs a limit here. A signed body was checked when it was read, and
	// net/http limits any other body to its Content-Length.
	if r.ContentLength < 0 && !q.body.read {
		// Pass nil instead of the ResponseWriter, because MaxBytesReader would use it from the wrong
		// goroutine. Another goroutine reads the body to send it to the backend, possibly while this one
		// writes the response header.
		r.Body = http.MaxBytesReader(nil, r.Body, integration.MaxBody)
	}
	decompress(r)
	if len(q.method.Required) > 0 {
		in := integration.InputOf(r)
		in.Path = &q.params
		if q.missingParams = q.method.Lacks(&in); len(q.missingParams) > 0 {
			return missingParameters
		}
	}
	if q.method.Bodies != nil {
		return q.validateBodyModel(r)
	}
	return allowed
}

// validateWithoutBody decides as validateRequest does, unless the verdict is about a body that the dry run lacks.
func validateWithoutBody(e *Edge, q *request, r *http.Request) verdict {
	v := validateRequest(e, q, r)
	hasModel := q.method.Bodies != nil && q.method.Bodies.For(r.Header.Get("Content-Type")) != nil
	if q.probe.bodyUnknown && hasModel && (v == allowed || v == bodyInvalid) {
		q.reason = ""
		q.probe.unchecked = "the request gets 400 unless its body matches the method's model"
		return allowed
	}
	return v
}

// validateBodyModel checks the body against the model for its type. It reads the whole body, which
// the backend then gets from memory.
func (q *request) validateBodyModel(r *http.Request) verdict {
	model := q.method.Bodies.For(r.Header.Get("Content-Type"))
	switch {
	case model == nil:
		return allowed
	case model.Err != nil:
		q.reason = "the model for the request's body can't be used: " + model.Err.Error()
		return misconfigured
	}
	var text []byte
	if r.ContentLength != 0 {
		var v verdict
		if text, v = q.bufferBody(r); v != allowed {
			return v
		}
	}
	if err := model.Model.Check(text); err != nil {
		q.reason = err.Error()
		return bodyInvalid
	}
	return allowed
}

func (q *request) bufferBody(r *http.Request) ([]byte, verdict) {
	body := io.Reader(r.Body)
	// Reserve memory for the body as it is read, unless it was already read, and its memory reserved, to
	// verify a signature.
	if !q.body.read {
		q.body.share = q.memory.Share("api/" + q.api.ID)
		body = q.body.share.Reader(body)
	}
	text, err := integration.ReadAll(body, r.ContentLength)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.Is(err, bodies.ErrLimit):
		q.reason = err.Error()
		return nil, bodyMemoryFull
	case errors.As(err, &tooLarge):
		return nil, bodyTooLong
	case err != nil:
		q.reason = "reading the body failed: " + err.Error()
		return nil, bodyInvalid
	}
	integration.InMemory(r, text)
	return text, allowed
}
