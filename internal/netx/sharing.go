package netx

import (
	"errors"
	"net"
	"sync"
)

// sharing lets the listeners of one process share an address on systems without SO_REUSEPORT. One socket
// accepts for all the listeners, which take turns.
type sharing struct {
	mu      sync.Mutex
	sockets map[string]*sharedSocket
}

type sharedSocket struct {
	net.Listener
	conns chan accepted
	ended chan struct{}
	// users is the number of listeners that share the socket. It is guarded by sharing.mu.
	users int
}

// listen returns a listener on an address. It calls bind only if no other listener in this process has the
// address.
func (s *sharing) listen(address string, bind func() (net.Listener, error)) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	socket := s.sockets[address]
	if socket == nil {
		real, err := bind()
		if err != nil {
			return nil, err
		}
		if _, port, _ := net.SplitHostPort(address); port == "0" {
			address = real.Addr().String()
		}
		socket = &sharedSocket{Listener: real, conns: make(chan accepted), ended: make(chan struct{})}
		if s.sockets == nil {
			s.sockets = map[string]*sharedSocket{}
		}
		s.sockets[address] = socket
		go socket.serve()
	}
	socket.users++
	return &sharedListener{sharedSocket: socket, leave: func() error { return s.leave(address, socket) }, closed: make(chan struct{})}, nil
}

// leave closes the socket when its last listener has left.
func (s *sharing) leave(address string, socket *sharedSocket) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if socket.users--; socket.users > 0 {
		return nil
	}
	delete(s.sockets, address)
	close(socket.ended)
	return socket.Listener.Close()
}

func (s *sharedSocket) serve() {
	for {
		conn, err := s.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case s.conns <- accepted{conn, err}:
		case <-s.ended:
			if conn != nil {
				conn.Close()
			}
		}
	}
}

type sharedListener struct {
	*sharedSocket
	leave  func() error
	once   sync.Once
	closed chan struct{}
}

func (l *sharedListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.conns:
		return a.conn, a.err
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

func (l *sharedListener) Close() error {
	err := net.ErrClosed
	l.once.Do(func() {
		close(l.closed)
		err = l.leave()
	})
	return err
}
