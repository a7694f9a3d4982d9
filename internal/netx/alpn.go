package netx

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// ALPNSplitter serves several protocols on one TLS listener. It assigns each
// connection by the protocol negotiated in the handshake (ALPN).
//
// Handshakes run concurrently, so a slow peer does not delay others. A
// connection without a negotiated protocol is closed.
type ALPNSplitter struct {
	// OnFailure is called with the error of each failed handshake. It may be nil, and must be set before Run.
	OnFailure func(from net.Addr, err error)

	inner   net.Listener
	cfg     *tls.Config
	timeout time.Duration
	parts   map[string]*alpnListener
	// slots is a semaphore that limits the number of concurrent handshakes.
	slots chan struct{}

	stop     chan struct{}
	stopOnce sync.Once
}

// maxHandshakes bounds the memory that unauthenticated peers can use at once.
const maxHandshakes = 2048

// maxHandshakeTime limits how long a peer that sends byte by byte can occupy a handshake slot.
const maxHandshakeTime = 30 * time.Second

var errSilentPeer = errors.New("the peer stopped sending during the handshake")

// SplitALPN returns a splitter for a plain listener. It uses a copy of cfg with
// NextProtos set to the given protocols. A handshake fails when
// the peer sends nothing for the timeout. Nothing is accepted before Run.
func SplitALPN(inner net.Listener, cfg *tls.Config, timeout time.Duration, protocols ...string) *ALPNSplitter {
	cfg = cfg.Clone()
	cfg.NextProtos = protocols
	s := &ALPNSplitter{
		inner:   inner,
		cfg:     cfg,
		timeout: timeout,
		parts:   make(map[string]*alpnListener, len(protocols)),
		slots:   make(chan struct{}, maxHandshakes),
		stop:    make(chan struct{}),
	}
	if get := cfg.GetConfigForClient; get != nil {
		cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			c, err := get(hello)
			if c == nil || err != nil {
				return c, err
			}
			c = c.Clone()
			c.NextProtos = protocols
			return c, nil
		}
	}
	for _, p := range protocols {
		s.parts[p] = &alpnListener{addr: inner.Addr(), conns: make(chan net.Conn), closed: make(chan struct{}), stop: s.stop}
	}
	return s
}

// Listener returns the listener for one of the protocols. Its connections are
// *tls.Conn after the handshake. Closing it refuses only that protocol.
func (s *ALPNSplitter) Listener(protocol string) net.Listener { return s.parts[protocol] }

// Run accepts until ctx ends or the inner listener is closed, and closes all
// listeners before it returns.
func (s *ALPNSplitter) Run(ctx context.Context) error {
	var handshakes sync.WaitGroup
	defer handshakes.Wait()
	defer s.stopOnce.Do(func() { close(s.stop) })
	ctx, cancel := context.WithCancel(ctx)
	// Canceling on return aborts the handshakes in progress.
	defer cancel()
	release := context.AfterFunc(ctx, func() { s.inner.Close() })
	defer release()
	for {
		conn, err := Accept(s.inner)
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		select {
		case s.slots <- struct{}{}:
		case <-ctx.Done():
			conn.Close()
			return nil
		}
		handshakes.Go(func() {
			defer func() { <-s.slots }()
			s.handshake(ctx, conn)
		})
	}
}

func (s *ALPNSplitter) handshake(ctx context.Context, raw net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, maxHandshakeTime)
	defer cancel()
	// Time out on silence rather than on total duration, because a peer behind a slow link may need a long
	// time but keeps sending data.
	progress := NewProgress(1)
	ctx, silent := context.WithCancelCause(ctx)
	defer silent(nil)
	silence := NewSilence(s.timeout, progress.Heard, func() { silent(errSilentPeer) })
	defer silence.Pause()
	conn := tls.Server(progress.Of(raw), s.cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		if s.OnFailure != nil {
			s.OnFailure(raw.RemoteAddr(), err)
		}
		raw.Close()
		return
	}
	part := s.parts[conn.ConnectionState().NegotiatedProtocol]
	if part == nil {
		conn.Close()
		return
	}
	select {
	case part.conns <- conn:
	case <-part.closed:
		conn.Close()
	case <-ctx.Done():
		// No caller accepted the connection in time.
		conn.Close()
	}
}

// Accept accepts a connection and retries after temporary errors, such as too
// many open files. Returning them would turn a load peak into an outage.
func Accept(ln net.Listener) (net.Conn, error) {
	pause := 5 * time.Millisecond
	for {
		conn, err := ln.Accept()
		if err == nil {
			return conn, nil
		}
		if !temporary(err) {
			return nil, err
		}
		time.Sleep(pause)
		pause = min(2*pause, time.Second)
	}
}

func temporary(err error) bool {
	// Temporary is deprecated, but well defined for Accept, and net/http relies on it too.
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

// alpnListener is the net.Listener of one protocol.
type alpnListener struct {
	addr  net.Addr
	conns chan net.Conn
	// stop is closed when the splitter stops.
	stop chan struct{}
	// closed is closed when this listener is closed.
	closed chan struct{}
	once   sync.Once
}

func (l *alpnListener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, net.ErrClosed
	case <-l.stop:
		return nil, net.ErrClosed
	default:
	}
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-l.stop:
		return nil, net.ErrClosed
	}
}

func (l *alpnListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *alpnListener) Addr() net.Addr { return l.addr }
