package fleet

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// window is how much a server may send before it waits for the client to read.
const window = 4 << 20

// Stream is one bidirectional gRPC call on a connection of its own. It decodes no
// messages and needs one goroutine.
type Stream struct {
	conn   net.Conn
	framer *http2.Framer

	// mu guards writes to the connection.
	mu  sync.Mutex
	out bytes.Buffer
	// to writes HTTP/2 frames to out.
	to *http2.Framer
}

// Receiver processes the messages of a stream in parts, in order. begins and ends
// mark the first and the last part of a message. The part is valid during the call.
type Receiver func(part []byte, begins, ends bool)

// Open starts a call, such as "/postern.sync.v1.EdgeSync/Subscribe", and sends the
// first message. The server must support HTTP/2 on the connection.
func Open(conn net.Conn, method string, first []byte) (*Stream, error) {
	s := &Stream{conn: conn}
	s.to = http2.NewFramer(&s.out, nil)
	s.framer = http2.NewFramer(nil, bufio.NewReaderSize(conn, 16<<10))
	s.framer.SetReuseFrames()
	s.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	s.out.WriteString(http2.ClientPreface)
	var headers bytes.Buffer
	encoder := hpack.NewEncoder(&headers)
	for _, h := range [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":path", method}, {":authority", "localhost"},
		{"content-type", "application/grpc"}, {"te", "trailers"},
	} {
		if err := encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]}); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(
		s.to.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}),
		s.to.WriteWindowUpdate(0, window),
		s.to.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: headers.Bytes(), EndHeaders: true}),
	); err != nil {
		return nil, err
	}
	return s, s.Send(first)
}

// Send sends a message. It is safe for concurrent use.
func (s *Stream) Send(message []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	framed := make([]byte, 5, 5+len(message))
	binary.BigEndian.PutUint32(framed[1:], uint32(len(message)))
	framed = append(framed, message...)
	// A server accepts frames of up to 16 KB, and initially 64 KB in total.
	for len(framed) > 0 {
		n := min(len(framed), 16<<10)
		if err := s.to.WriteData(1, false, framed[:n]); err != nil {
			return err
		}
		framed = framed[n:]
	}
	return s.flush()
}

func (s *Stream) flush() error {
	_, err := s.conn.Write(s.out.Bytes())
	s.out.Reset()
	return err
}

func (s *Stream) control(write func(*http2.Framer) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := write(s.to); err != nil {
		return err
	}
	return s.flush()
}

// Receive calls take for all messages until the call ends. It returns io.EOF if the
// server ended it without an error.
func (s *Stream) Receive(take Receiver) error {
	// head holds the 5-byte gRPC prefix of the current message.
	var head [5]byte
	have, left := 0, 0
	unread := 0
	for {
		f, err := s.framer.ReadFrame()
		if err != nil {
			return err
		}
		switch f := f.(type) {
		case *http2.DataFrame:
			data := f.Data()
			if unread += int(f.Length); unread > window/2 {
				n := uint32(unread)
				unread = 0
				if err := s.control(func(to *http2.Framer) error {
					return errors.Join(to.WriteWindowUpdate(0, n), to.WriteWindowUpdate(1, n))
				}); err != nil {
					return err
				}
			}
			for begins := false; len(data) > 0; {
				if left == 0 {
					n := copy(head[have:], data)
					have, data = have+n, data[n:]
					if have < len(head) {
						break
					}
					have, left, begins = 0, int(binary.BigEndian.Uint32(head[1:])), true
					if left == 0 {
						take(nil, true, true)
						continue
					}
					if len(data) == 0 {
						take(nil, true, false)
						break
					}
				}
				n := min(left, len(data))
				left -= n
				take(data[:n], begins, left == 0)
				data, begins = data[n:], false
			}
		case *http2.SettingsFrame:
			if !f.IsAck() {
				if err := s.control((*http2.Framer).WriteSettingsAck); err != nil {
					return err
				}
			}
		case *http2.PingFrame:
			if !f.IsAck() {
				if err := s.control(func(to *http2.Framer) error { return to.WritePing(true, f.Data) }); err != nil {
					return err
				}
			}
		case *http2.MetaHeadersFrame:
			if !f.StreamEnded() {
				continue
			}
			code, message := "", ""
			for _, h := range f.Fields {
				switch h.Name {
				case "grpc-status":
					code = h.Value
				case "grpc-message":
					message = h.Value
				}
			}
			if code == "0" {
				return io.EOF
			}
			return fmt.Errorf("the server ended the call with code %s: %s", code, message)
		case *http2.RSTStreamFrame:
			return fmt.Errorf("the server reset the call: %v", f.ErrCode)
		case *http2.GoAwayFrame:
			return fmt.Errorf("the server closes the connection: %v %s", f.ErrCode, f.DebugData())
		}
	}
}

// Close closes the connection.
func (s *Stream) Close() error { return s.conn.Close() }
