package netx

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// firstCall is how long a client with HTTP/2 may take to send its first request before
	// its connection goes to the HTTP server.
	firstCall = 2 * time.Minute
	// maxFirstFrames limits the frames that are read to classify a connection. Three are normally enough.
	maxFirstFrames = 16
)

// SplitGRPC divides the unencrypted connections of one listener between an HTTP server and a gRPC server,
// because gRPC's own server needs less CPU time per call than a net/http handler.
//
// A connection goes to the gRPC server if it begins with HTTP/2 and its first request comes directly from a
// gRPC library. A proxy, or an HTTP client that also speaks gRPC, could send any other request next. The
// HTTP server accepts every connection; to it, the connections that go to the gRPC server appear to close
// immediately.
func SplitGRPC(inner net.Listener) (http, grpc net.Listener) {
	calls := &alpnListener{addr: inner.Addr(), conns: make(chan net.Conn), closed: make(chan struct{}), stop: make(chan struct{})}
	return &undecided{Listener: inner, calls: calls}, calls
}

type undecided struct {
	net.Listener
	calls *alpnListener
}

func (u *undecided) Accept() (net.Conn, error) {
	conn, err := u.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &firstRead{Conn: conn, calls: u.calls}, nil
}

// firstRead is a connection that is classified when the HTTP server first reads from it. That happens on
// the connection's own goroutine, so a slow client delays no other client.
type firstRead struct {
	net.Conn
	calls *alpnListener
	// in supplies the data for the HTTP server. It is nil before the first Read.
	in io.Reader

	mu sync.Mutex
	// gone is true once the gRPC server owns the connection.
	gone bool
}

func (c *firstRead) Read(p []byte) (int, error) {
	if c.in == nil {
		c.in = c.decide()
	}
	return c.in.Read(p)
}

// Close does nothing once the gRPC server has the connection.
func (c *firstRead) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone {
		return nil
	}
	return c.Conn.Close()
}

// CloseWrite half-closes the connection. Relays need it for a connection that the HTTP server has handed
// over (CONNECT).
func (c *firstRead) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn returns the connection itself.
func (c *firstRead) NetConn() net.Conn { return c.Conn }

// decide classifies the connection and returns the reader for the HTTP server.
func (c *firstRead) decide() io.Reader {
	preface := make([]byte, len(http2.ClientPreface))
	for n := 0; n < len(preface); {
		more, err := c.Conn.Read(preface[n:])
		n += more
		if !strings.HasPrefix(http2.ClientPreface, string(preface[:n])) {
			return io.MultiReader(bytes.NewReader(preface[:n]), c.Conn)
		}
		if err != nil {
			return io.MultiReader(bytes.NewReader(preface[:n]), ends{err})
		}
	}
	_ = c.SetReadDeadline(time.Now().Add(firstCall))
	read, acknowledged, call := c.firstRequest()
	_ = c.SetReadDeadline(time.Time{})
	if call && c.handOver(io.MultiReader(bytes.NewReader(preface), bytes.NewReader(read), c.Conn)) {
		return ends{io.EOF}
	}
	// firstRequest sent a SETTINGS frame of its own. If the client has not acknowledged it yet, filter out
	// that acknowledgment, because the HTTP server does not expect it.
	rest := io.Reader(c.Conn)
	if !acknowledged {
		rest = &withoutAck{from: c.Conn}
	}
	return io.MultiReader(bytes.NewReader(preface), bytes.NewReader(read), rest)
}

// handOver gives the connection to the gRPC server. It returns false if that server has stopped; the HTTP
// server can then still answer the call and tell the client to go elsewhere.
func (c *firstRead) handOver(in io.Reader) bool {
	c.setGone(true)
	select {
	case c.calls.conns <- &replayed{Conn: c.Conn, in: in}:
		return true
	case <-c.calls.closed:
		c.setGone(false)
		return false
	}
}

func (c *firstRead) setGone(gone bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = gone
}

// firstRequest reads frames up to the first request. It sends a SETTINGS frame, because many clients send
// nothing until they get one, and omits the client's acknowledgement from the frames that it returns.
func (c *firstRead) firstRequest() (read []byte, acknowledged, call bool) {
	var frame bytes.Buffer
	framer := http2.NewFramer(c.Conn, io.TeeReader(c.Conn, &frame))
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	framer.MaxHeaderListSize = 64 << 10
	if framer.WriteSettings() != nil {
		return nil, true, false
	}
	for range maxFirstFrames {
		frame.Reset()
		f, err := framer.ReadFrame()
		if s, ok := f.(*http2.SettingsFrame); ok && s.IsAck() && !acknowledged {
			acknowledged = true
			continue
		}
		if ping, ok := f.(*http2.PingFrame); ok && !ping.IsAck() {
			// A client without a call to make may ping to check that the server is alive.
			if framer.WritePing(true, ping.Data) != nil {
				return read, acknowledged, false
			}
			continue
		}
		read = append(read, frame.Bytes()...)
		if err != nil {
			// Stop reading, and leave the frame for the HTTP server to answer.
			break
		}
		if headers, ok := f.(*http2.MetaHeadersFrame); ok {
			return read, acknowledged, isCall(headers)
		}
	}
	return read, acknowledged, false
}

// proxied lists the headers that proxies add to requests.
var proxied = []string{"via", "forwarded", "x-forwarded-for", "x-forwarded-proto", "x-real-ip", "x-request-id", "x-envoy-external-address"}

// libraries lists the User-Agent prefixes of the libraries whose connections carry only gRPC.
var libraries = []string{"grpc-go/", "grpc-c/", "grpc-c++/", "grpc-java-netty/", "grpc-java-okhttp/", "grpc-node-js/"}

func isCall(f *http2.MetaHeadersFrame) bool {
	call, library := false, false
	for _, h := range f.RegularFields() {
		switch {
		case slices.Contains(proxied, h.Name):
			return false
		case h.Name == "content-type":
			call = strings.HasPrefix(h.Value, "application/grpc")
		case h.Name == "user-agent":
			// Applications may put their own name before the library's.
			library = slices.ContainsFunc(libraries, func(name string) bool { return strings.Contains(h.Value, name) })
		}
	}
	return call && library
}

// replayed is a connection whose Read first returns the bytes that were consumed to classify it, and then
// the rest.
type replayed struct {
	net.Conn
	in io.Reader
}

func (r *replayed) Read(p []byte) (int, error) { return r.in.Read(p) }

type ends struct{ err error }

func (e ends) Read([]byte) (int, error) { return 0, e.err }

// frameHeader is the size of an HTTP/2 frame header, in bytes.
const frameHeader = 9

// withoutAck is a reader that removes the first SETTINGS acknowledgment from a client's HTTP/2 frames.
type withoutAck struct {
	from io.Reader
	// head is the part of a frame header that has not been delivered yet.
	head []byte
	// left is the number of bytes remaining in the frame's payload.
	left int
	done bool
}

func (w *withoutAck) Read(p []byte) (int, error) {
	for !w.done && len(w.head) == 0 && w.left == 0 {
		head := make([]byte, frameHeader)
		if _, err := io.ReadFull(w.from, head); err != nil {
			return 0, err
		}
		size := int(binary.BigEndian.Uint32(append([]byte{0}, head[:3]...)))
		if http2.FrameType(head[3]) == http2.FrameSettings && http2.Flags(head[4]).Has(http2.FlagSettingsAck) && size == 0 {
			w.done = true
			break
		}
		w.head, w.left = head, size
	}
	if len(w.head) > 0 {
		n := copy(p, w.head)
		w.head = w.head[n:]
		return n, nil
	}
	if w.done {
		return w.from.Read(p)
	}
	n, err := w.from.Read(p[:min(len(p), w.left)])
	w.left -= n
	return n, err
}
