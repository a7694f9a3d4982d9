package edge

import (
	"crypto/sha256"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/internal/aws/sigv4"
	"github.com/posternhq/postern/internal/bodies"
)

// DefaultBodyMemory is the default of Config.BodyMemory, in bytes.
const DefaultBodyMemory = 256 << 20

// bufferedBody holds the body of a signed request after it has been read.
type bufferedBody struct {
	read bool
	sum  sigv4.Payload
	// waited is how long the client took to send the body.
	waited time.Duration
	// share is the part of the edge's body memory that is reserved for this body.
	share bodies.Share
}

// bufferSignedBody reads a signed request's body into memory, because verifying the signature requires it. The body
// is read only once, and the backend later gets the stored copy. releaseBodyMemory frees the memory.
func (q *request) bufferSignedBody(r *http.Request) verdict {
	if q.body.read {
		return allowed
	}
	if r.ContentLength > integration.MaxBody {
		return bodyTooLong
	}
	q.body.share = q.memory.Share(q.claimedCaller.AccessKeyID)
	begin := time.Now()
	text, err := integration.ReadAll(q.body.share.Reader(io.LimitReader(r.Body, integration.MaxBody+1)), r.ContentLength)
	q.body.waited = time.Since(begin)
	switch {
	case errors.Is(err, bodies.ErrLimit):
		q.reason = err.Error()
		return bodyMemoryFull
	case len(text) > integration.MaxBody:
		return bodyTooLong
	case err != nil:
		q.signatureError, q.reason = signatureMismatchMessage, "reading the body failed: "+err.Error()
		return badSignature
	}
	integration.InMemory(r, text)
	q.body.read, q.body.sum = true, sha256.Sum256(text)
	return allowed
}

func (q *request) releaseBodyMemory() { q.body.share.Release() }
