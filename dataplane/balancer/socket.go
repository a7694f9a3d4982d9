package balancer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/netx"
)

func (s *Server) listen(address string) (net.Listener, error) {
	if slices.Contains(s.cfg.Reserved, address) {
		// Binding would succeed, and each socket would then get a share of the other's connections.
		return nil, errors.New("the public listener has this address: give --listen-public another address or port")
	}
	return s.cfg.Network.Listen(context.Background(), "tcp", address, netx.ReusePort())
}

func describeBindError(e *entrance, address string, err error) string {
	at, _ := netip.ParseAddrPort(address)
	err = netx.Missing(at.Addr(), err, "add the address to this machine, or start this edge for the zones of its machine only (--az)")
	return fmt.Sprintf("listen on %s for %s: %v", address, e.node.GetId(), err)
}

// Degraded describes the listeners that could not be bound. It is empty if there are none.
func (s *Server) Degraded() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failures) == 0 {
		return ""
	}
	const shown = 3
	reasons := slices.Sorted(maps.Values(s.failures))
	if len(reasons) > shown {
		reasons = append(reasons[:shown], fmt.Sprintf("and %d more", len(reasons)-shown))
	}
	return "does not serve all load balancers: " + strings.Join(reasons, "; ")
}
