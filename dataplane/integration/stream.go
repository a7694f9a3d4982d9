package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// This file implements the transfer mode STREAM (API Gateway Developer Guide, "Stream the integration response for your
// proxy integrations in API Gateway").

const (
	// streamIdleTimeout is how long a stream may carry no data. EdgeOptimizedIdleTimeout replaces it for
	// edge-optimized APIs.
	streamIdleTimeout        = 5 * time.Minute
	EdgeOptimizedIdleTimeout = 30 * time.Second
	// streamRate limits a stream after its first MaxBody bytes, in bytes per second.
	streamRate = 2 << 20
	// streamBufferSize is the most data that the edge holds of one stream. A slow client therefore slows the backend.
	streamBufferSize = 16 << 10
	// writeGrace is the time for writing an error response after a timeout.
	writeGrace = 5 * time.Second
)

// stream passes one response to a client piece by piece.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	call    *Call
	// limit is the context of the backend's call. It also ends when idleTimer fires.
	limit       *limited
	cancel      context.CancelCauseFunc
	idleTimeout time.Duration
	idleTimer   *time.Timer
	sent        int64
	// resumeAt is the earliest time at which the rate limit allows more data.
	resumeAt time.Time
}

// newStream starts the timeouts of a streamed call. The caller must close the stream.
func newStream(w http.ResponseWriter, c *Call) *stream {
	ctx, cancel := context.WithCancelCause(c.Request.Context())
	s := &stream{
		w:           w,
		control:     http.NewResponseController(w),
		call:        c,
		limit:       limit(ctx, c.Integration.Timeout),
		cancel:      cancel,
		idleTimeout: cmp.Or(c.IdleTimeout, streamIdleTimeout),
	}
	s.idleTimer = time.AfterFunc(s.idleTimeout, func() {
		cancel(fmt.Errorf("the stream was idle for %v", s.idleTimeout))
	})
	// The call's own timeouts apply until the response begins.
	_ = s.control.SetWriteDeadline(time.Now().Add(c.Integration.Timeout + writeGrace))
	return s
}

func (s *stream) close() {
	s.idleTimer.Stop()
	s.limit.end()
	s.cancel(nil)
}

// noteProgress restarts the idle timeout, which also applies to a client that does not read.
func (s *stream) noteProgress() {
	s.idleTimer.Reset(s.idleTimeout)
	end, _ := s.limit.Deadline()
	// Only a writer in memory has no deadlines.
	_ = s.control.SetWriteDeadline(time.Now().Add(min(s.idleTimeout, time.Until(end)) + writeGrace))
}

// respond sends the headers at once, and then the body as it arrives. length is -1 if it is unknown. After a Fault, the
// caller must break the client's connection, so that the body does not look complete.
func (s *stream) respond(status int, length int64, body io.Reader) (Fault, error) {
	defer s.call.Trace.finish()
	if !writeHeader(s.w, s.call, status, contentLength(length)) {
		return None, nil
	}
	buffer := make([]byte, streamBufferSize)
	// The first piece is empty, and only flushes the headers.
	var piece []byte
	var end error
	for {
		if err := s.send(piece); err != nil {
			return Aborted, fmt.Errorf("forward response: %w", err)
		}
		if errors.Is(end, io.EOF) {
			return None, nil
		}
		if err := cmp.Or(context.Cause(s.limit.Context), s.limit.Err(), end); err != nil {
			return failure(s.call.Request.Context(), s.limit, fmt.Errorf("the stream ended after %d bytes: %w", s.sent, err))
		}
		var n int
		n, end = body.Read(buffer)
		piece = buffer[:n]
	}
}

// send writes one piece to the client, and then waits for as long as the rate limit requires.
func (s *stream) send(piece []byte) error {
	s.noteProgress()
	if s.sent == 0 && len(piece) > 0 {
		s.call.Trace.receiveFirstContent()
	}
	if _, err := s.w.Write(piece); err != nil {
		return err
	}
	if err := s.control.Flush(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	s.sent += int64(len(piece))
	if s.sent <= MaxBody {
		return nil
	}
	// A late timer is made up for, but a pause of the backend earns no burst.
	if earliest := time.Now().Add(-50 * time.Millisecond); s.resumeAt.Before(earliest) {
		s.resumeAt = earliest
	}
	s.resumeAt = s.resumeAt.Add(time.Duration(len(piece)) * time.Second / streamRate)
	if pause := time.Until(s.resumeAt); pause > 0 {
		sched.Sleep(s.limit, pause)
	}
	return nil
}
