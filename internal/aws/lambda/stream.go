package lambda

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/aws/smithy-go/eventstream"
)

// The response of InvokeWithResponseStream consists of PayloadChunk events and a final InvokeComplete event.

const (
	// MaxStream is the largest output of a function that streams, in bytes.
	MaxStream = 200 << 20
	// EventStreamType is the Content-Type of a response of InvokeWithResponseStream.
	EventStreamType = "application/vnd.amazon.eventstream"

	eventChunk    = "PayloadChunk"
	eventComplete = "InvokeComplete"
	// maxEventSize leaves room for the headers of an event with the largest payload.
	maxEventSize = MaxPayload + 64<<10
)

// Completion is the last event of a stream. The function has failed if ErrorCode is set.
type Completion struct {
	ErrorCode    string `json:",omitempty"`
	ErrorDetails string `json:",omitempty"`
	LogResult    []byte `json:",omitempty"`
}

// StreamWriter writes the body of a response of InvokeWithResponseStream.
type StreamWriter struct {
	w       http.ResponseWriter
	encoder *eventstream.Encoder
}

// NewStreamWriter sets the Content-Type of w, and returns a writer for its body.
func NewStreamWriter(w http.ResponseWriter) *StreamWriter {
	w.Header().Set("Content-Type", EventStreamType)
	return &StreamWriter{w: w, encoder: eventstream.NewEncoder()}
}

// Write sends a piece of the function's output without delay.
func (s *StreamWriter) Write(p []byte) (int, error) {
	if err := s.send(eventChunk, "application/octet-stream", p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Complete sends the last event.
func (s *StreamWriter) Complete(c Completion) error {
	payload, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return s.send(eventComplete, "application/json", payload)
}

func (s *StreamWriter) send(event, contentType string, payload []byte) error {
	m := eventstream.Message{Payload: payload}
	m.Headers.Set(":message-type", eventstream.StringValue("event"))
	m.Headers.Set(":event-type", eventstream.StringValue(event))
	m.Headers.Set(":content-type", eventstream.StringValue(contentType))
	if err := s.encoder.Encode(s.w, m); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

// OpenStream returns the output of a function that was called by InvokeWithResponseStream. The reader returns io.EOF
// only if the function has succeeded.
func OpenStream(res *http.Response) (io.Reader, error) {
	if res.StatusCode != http.StatusOK || res.Header.Get("X-Amz-Function-Error") != "" {
		a, err := Read(res)
		return nil, cmp.Or(err, fmt.Errorf("the function failed: %.200s", a.Payload))
	}
	if res.Header.Get("Content-Type") != EventStreamType {
		// A container image has only the operation Invoke, which returns the output without events.
		return res.Body, nil
	}
	return &streamReader{body: res.Body, decoder: eventstream.NewDecoder()}, nil
}

type streamReader struct {
	body    io.Reader
	decoder *eventstream.Decoder
	// payload is the buffer of the latest event, and unread is the part of it that Read has not returned yet.
	payload, unread []byte
	err             error
}

func (s *streamReader) Read(p []byte) (int, error) {
	for len(s.unread) == 0 {
		if s.err != nil {
			return 0, s.err
		}
		s.unread, s.err = s.nextChunk()
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// nextChunk returns the output in the next event, which may be empty.
func (s *streamReader) nextChunk() ([]byte, error) {
	m, err := s.decoder.Decode(io.LimitReader(s.body, maxEventSize), s.payload[:0])
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("read the function's stream: %w", err)
	}
	s.payload = m.Payload
	event, _ := m.Headers.Get(":event-type").(eventstream.StringValue)
	switch event {
	case eventChunk:
		return m.Payload, nil
	case eventComplete:
		var c Completion
		if len(m.Payload) > 0 && json.Unmarshal(m.Payload, &c) != nil || c.ErrorCode != "" {
			return nil, fmt.Errorf("the function failed: %.300s", cmp.Or(c.ErrorDetails, string(m.Payload)))
		}
		// Reading to the end lets the transport reuse the connection.
		_, _ = io.CopyN(io.Discard, s.body, 1)
		return nil, io.EOF
	case "":
		return nil, fmt.Errorf("the function's server reported an error: %.200s", m.Payload)
	}
	return nil, nil
}
