package vpcclient

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/posternhq/postern/internal/netx"
)

// Dial connects from the client to an IP:PORT in the simulated network, without a Proxy in between. If the
// cluster is on another machine, the connection uses TCP whatever the network argument says.
func (p *Placement) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	target, ok := p.dialAddress(to)
	if !ok {
		return nil, fmt.Errorf("there is no route to %s", to.Addr())
	}
	var options []netx.Option
	if from := p.sourceAddress(target); from.IsValid() {
		options = append(options, netx.From(from))
	}
	if p.Via != nil {
		return p.Via.Dial(ctx, "tcp", target.String(), options...)
	}
	return netx.Host().Dial(ctx, network, target.String(), options...)
}

// Simulates reports whether Dial would reach a part of the simulated network at an address, and no unrelated server.
func (p *Placement) Simulates(address netip.AddrPort) bool {
	if _, isEndpoint := p.endpointPorts[address.Addr()]; isEndpoint && address.Port() == portHTTPS || p.Real && p.IsBalancer(address) {
		return true
	}
	target, ok := p.dialAddress(address)
	return ok && (p.Servers.hasBindAddress(target) || p.isClusterAddress(target) && !p.leadsOutside(target))
}

// IsBalancer reports whether a load balancer listens at an address.
func (p *Placement) IsBalancer(address netip.AddrPort) bool {
	_, ok := p.balancerListener(address)
	return ok
}

// Lookup resolves a host name to IPv4 addresses, as the proxy does for a client at a place.
func (p *Proxy) Lookup(ctx context.Context, place Placement, host string) ([]netip.Addr, error) {
	return p.lookupHost(ctx, place, host)
}
