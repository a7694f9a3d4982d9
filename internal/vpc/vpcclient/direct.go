package vpcclient

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"

	"golang.org/x/net/dns/dnsmessage"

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

// Lookup returns the IPv4 addresses of a name, in the order of the answer. Like a program under vpc exec, it sends one query
// over TCP, and has no cache.
func (p *Placement) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	name, err := dnsmessage.NewName(normalizeName(host) + ".")
	if err != nil {
		return nil, err
	}
	m := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true},
		Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
	}
	query, err := m.Pack()
	if err != nil {
		return nil, err
	}
	via := p.Via
	if via == nil {
		via = netx.Host()
	}
	response, err := p.queryResolver(ctx, via, "tcp", ResolverRetryTimeout, query)
	if err == nil {
		err = m.Unpack(response)
	}
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", host, err)
	}
	var addresses []netip.Addr
	for _, answer := range m.Answers {
		if record, ok := answer.Body.(*dnsmessage.AResource); ok {
			addresses = append(addresses, netip.AddrFrom4(record.A))
		}
	}
	switch {
	case len(addresses) > 0:
		return addresses, nil
	case m.RCode == dnsmessage.RCodeServerFailure:
		return nil, fmt.Errorf("resolve %s: the answer is SERVFAIL", host)
	}
	return nil, fmt.Errorf("resolve %s: no such host", host)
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
