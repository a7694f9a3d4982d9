package netx

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Assigned is the set of addresses that a cluster has assigned in its simulated networks. A host on the
// real network may have the same address, and connections meant for the simulated address must never reach
// that host. The zero value is the empty set.
type Assigned map[netip.Addr]struct{}

// ParseAssigned returns the set of the listed addresses.
func ParseAssigned(addresses []string) (Assigned, error) {
	set := make(Assigned, len(addresses))
	for _, address := range addresses {
		a, err := netip.ParseAddr(address)
		if err != nil {
			return nil, fmt.Errorf("assigned address: %w", err)
		}
		set[a.Unmap()] = struct{}{}
	}
	return set, nil
}

// Contains reports whether an address is in the set, also in its IPv4-mapped form or with a zone.
func (s Assigned) Contains(a netip.Addr) bool {
	_, ok := s[a.Unmap().WithZone("")]
	return ok
}

// ErrAssigned is the reason why a connection to an assigned address was not opened.
var ErrAssigned = errors.New("the address belongs to Postern's simulated network, where nothing accepts this connection; " +
	"Postern does not pass it to the real network")

// Fence returns a Network whose Dial fails with ErrAssigned for assigned addresses, including those
// that a host name resolves to. It calls assigned once for each Dial.
func Fence(inner Network, assigned func() (Assigned, error)) Network {
	return fence{inner, assigned}
}

type fence struct {
	Network
	assigned func() (Assigned, error)
}

func (f fence) Dial(ctx context.Context, network, address string, opts ...Option) (net.Conn, error) {
	assigned, err := f.assigned()
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}
	// Only the host's network resolves names and applies Options.Avoid, so check literal addresses here.
	if to, err := netip.ParseAddrPort(address); err == nil && assigned.Contains(to.Addr()) {
		return nil, fmt.Errorf("dial %s: %w", address, ErrAssigned)
	}
	avoid := func(o *Options) { o.Avoid = assigned }
	return f.Network.Dial(ctx, network, address, append(slices.Clip(opts), avoid)...)
}
