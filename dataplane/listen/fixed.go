package listen

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/internal/netx"
)

// EndpointListener ties a socket to an endpoint's network interface. It is for networks that rewrite the destination
// address of a connection, as a Kubernetes Service does.
type EndpointListener struct {
	// Listen is the socket's HOST:PORT.
	Listen string
	// Address is the address of the network interface at which all of the socket's connections count as arriving.
	Address netip.Addr
}

// ParseEndpointListener parses HOST:PORT=ADDRESS.
func ParseEndpointListener(text string) (EndpointListener, error) {
	socket, called, found := strings.Cut(text, "=")
	_, port, err := net.SplitHostPort(socket)
	if !found || err != nil {
		return EndpointListener{}, fmt.Errorf("%q: must be HOST:PORT=ADDRESS, such as 0.0.0.0:9443=10.96.0.50", text)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return EndpointListener{}, fmt.Errorf("%q: the port must be 1 to 65535", text)
	}
	address, err := netip.ParseAddr(called)
	if err != nil || !address.Is4() || address.IsUnspecified() {
		return EndpointListener{}, fmt.Errorf("%q: %q must be the IPv4 address of an endpoint's network interface", text, called)
	}
	return EndpointListener{Listen: socket, Address: address}, nil
}

// Forwards reports whether one of the listeners serves the network interface with an address.
func Forwards(listeners []EndpointListener, address netip.Addr) bool {
	return slices.ContainsFunc(listeners, func(l EndpointListener) bool { return l.Address == address })
}

// open opens the public listeners and the endpoint listeners once the first configuration table has arrived. If they
// opened earlier, the edge would deny valid calls. A refused connection is better, because clients and load balancers
// then try another edge. The caller holds mu.
func (s *Server) open() error {
	if !s.running || !s.installed {
		return nil
	}
	for _, addr := range s.publicAddrs()[len(s.public):] {
		inner, err := s.cfg.Network.Listen(context.Background(), "tcp", addr, netx.ReusePort())
		if err != nil {
			return fmt.Errorf("listen on %s: %w", addr, err)
		}
		cfg := s.arriving(true)
		cfg.Interface = s.sharedAddress(inner)
		l := s.wrap(inner, cfg)
		s.public = append(s.public, l)
		s.accept(l)
	}
	for _, e := range s.cfg.EndpointListeners[len(s.forwarded):] {
		// The port is not shared, because another socket on it could stand for another endpoint.
		inner, err := s.cfg.Network.Listen(context.Background(), "tcp", e.Listen)
		if err != nil {
			return fmt.Errorf("--endpoint-listener %s=%s needs a port of its own on this machine: %w", e.Listen, e.Address, err)
		}
		cfg := s.arriving(false)
		cfg.Interface = e.Address
		l := s.wrap(inner, cfg)
		s.forwarded = append(s.forwarded, l)
		s.accept(l)
	}
	return nil
}

// sharedAddress returns the address of a public socket if the socket has the port of endpoints, and otherwise the zero
// Addr. The system divides the connections between that socket and the socket of an endpoint with the same address.
func (s *Server) sharedAddress(socket net.Listener) netip.Addr {
	at, err := netip.ParseAddrPort(socket.Addr().String())
	if err != nil || at.Port() != s.cfg.Port {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}

// conflicts describes the listeners that are open, but cannot do their job. The caller holds mu.
func (s *Server) conflicts() (reasons []string) {
	for _, l := range s.public {
		if id, e := (directory{s}).ByAddress(s.sharedAddress(l.socket)); e != nil {
			reasons = append(reasons, fmt.Sprintf("does not serve public APIs on %s, because the endpoint %s has that address: "+
				"give --listen-public another address or port", l.socket.Addr(), id))
		}
	}
	for _, e := range s.cfg.EndpointListeners {
		simulated := func(l compile.Listener) bool { return l.Address == e.Address && l.Bind != l.Address }
		if slices.ContainsFunc(s.cfg.Table().Listeners(), simulated) {
			reasons = append(reasons, fmt.Sprintf("does not serve --endpoint-listener %s, because the address %s is simulated: "+
				"run `postern admin settings --addresses as-is`", e.Listen, e.Address))
		}
	}
	return reasons
}
