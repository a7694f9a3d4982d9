package edge

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/fairshare"
)

// DefaultBodyMemory is the default of Config.BodyMemory, in bytes.
const DefaultBodyMemory = spool.DefaultMemory

// hashSignedBody receives a signed request's body, because verifying the signature requires it.
func (q *request) hashSignedBody() verdict {
	if q.isBodyHashed {
		return allowed
	}
	quota := q.shared.unverified.Claim(q.api.ID + "/" + q.claimedCaller.AccessKeyID)
	defer quota.Release()
	began := time.Now()
	err := q.body.Receive(q.api.ID, &quota)
	q.waited += time.Since(began)
	if err == nil {
		q.bodySum, err = q.body.SHA256()
	}
	q.isBodyHashed = err == nil
	v := q.verdictForBody(err)
	if v == bodyInvalid && q.httpRequest.Context().Err() != nil {
		// The client has left during its upload.
		panic(http.ErrAbortHandler)
	}
	if v == bodyInvalid {
		q.signatureError = signatureMismatchMessage
		return badSignature
	}
	return v
}

// receiveBody receives and decompresses the body, unless nothing needs it.
func (q *request) receiveBody(r *http.Request) verdict {
	if q.body == nil {
		return allowed
	}
	newDecoder := takeContentEncoding(r.Header)
	i := q.method.Integration
	isNeeded := i.Calls() || q.method.Bodies != nil || i.ReadsBody(r.Header.Get("Content-Type"))
	var err error
	// Only receiving a body of unknown length shows whether it is too large.
	if isNeeded || r.ContentLength < 0 {
		err = q.body.Receive(q.api.ID, nil)
	} else {
		err = q.body.Discard()
	}
	if err != nil && !errors.Is(err, spool.ErrNotSent) {
		return q.verdictForReceiving(r, err)
	}
	if !isNeeded || newDecoder == nil || q.body.Len() == 0 {
		return allowed
	}
	turn, err := q.turns.Begin(r.Context(), decoderMemory)
	if err != nil {
		return q.verdictForBody(err)
	}
	defer turn.End()
	return q.verdictForBody(q.body.Decode(newDecoder))
}

// verdictForReceiving is like verdictForBody, but aborts the request if its upload has broken off.
func (q *request) verdictForReceiving(r *http.Request, err error) verdict {
	v := q.verdictForBody(err)
	hasMalformedChunks := r.TransferEncoding != nil && r.Context().Err() == nil
	if v == bodyInvalid && !hasMalformedChunks {
		panic(http.ErrAbortHandler)
	}
	return v
}

// verdictForBody returns the verdict for an error of storing or processing the body. It aborts the request if the client
// has left.
func (q *request) verdictForBody(err error) verdict {
	switch {
	case err == nil:
		return allowed
	case errors.Is(err, context.Canceled):
		panic(http.ErrAbortHandler)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return uploadTooSlow
	case errors.Is(err, spool.ErrTooLarge):
		return bodyTooLong
	case errors.Is(err, spool.ErrFull), errors.As(err, new(*fairshare.Shortage)):
		return q.shed(err)
	}
	q.reason = "reading the body failed: " + err.Error()
	return bodyInvalid
}
