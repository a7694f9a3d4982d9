package egress

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/pattern"
)

// stream is a connection whose first bytes can be examined without consuming them.
type stream struct {
	net.Conn
	in *bufio.Reader
	// proxyHeader is set if peekHost has found a request to a proxy.
	proxyHeader http.Header
}

func newStream(conn net.Conn) *stream { return &stream{Conn: conn, in: bufio.NewReader(conn)} }

func (s *stream) Read(p []byte) (int, error) { return s.in.Read(p) }

// CloseWrite half-closes the connection, which relays need.
func (s *stream) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return s.Close()
}

// NetConn returns the underlying connection, for netx.Reset.
func (s *stream) NetConn() net.Conn { return s.Conn }

func (s *stream) unread(data []byte) {
	s.in = bufio.NewReader(io.MultiReader(bytes.NewReader(data), s.in))
}

// speaksBefore waits until either side sends something or closes, and reports whether this side has sent something.
func (s *stream) speaksBefore(other *stream) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = other.in.Peek(1)
		s.SetReadDeadline(time.Now())
	}()
	_, err := s.in.Peek(1)
	other.SetReadDeadline(time.Now())
	<-done
	s.SetReadDeadline(time.Time{})
	other.SetReadDeadline(time.Time{})
	return err == nil
}

func (s *stream) startsTLS() bool {
	const handshakeRecord = 22
	first, err := s.in.Peek(1)
	return err == nil && first[0] == handshakeRecord
}

// requestStart matches the beginning of an HTTP request to a server or to a proxy.
var requestStart = pattern.Lazy(`^(CONNECT \S+:\d|[A-Z]+ (/|https?://))`)

// peekHost returns the host that a TLS handshake or an HTTP request names, or "".
func (s *stream) peekHost() (host string) {
	isTLS := s.startsTLS()
	s.SetReadDeadline(time.Now().Add(connectTimeout))
	defer s.SetReadDeadline(time.Time{})
	var seen bytes.Buffer
	in := io.TeeReader(io.LimitReader(s.in, http.DefaultMaxHeaderBytes), &seen)
	switch first, _ := s.in.Peek(s.in.Buffered()); {
	case isTLS:
		stop := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			host = hello.ServerName
			return nil, errors.ErrUnsupported
		}
		_ = tls.Server(muteConn{s, in}, &tls.Config{GetConfigForClient: stop}).Handshake()
	case requestStart().Match(first):
		if request, err := http.ReadRequest(bufio.NewReader(in)); err == nil {
			host = request.Host
			if request.URL.Host != "" {
				s.proxyHeader = request.Header
			}
		}
	}
	s.unread(seen.Bytes())
	return servicehost.FromHeader(host)
}

// muteConn lets package tls parse a handshake without responding.
type muteConn struct {
	net.Conn
	in io.Reader
}

func (c muteConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (muteConn) Write(p []byte) (int, error) { return len(p), nil }
