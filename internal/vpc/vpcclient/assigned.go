package vpcclient

import (
	"context"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// refreshTime is how long a connection waits for the control plane to refresh the client's network
// configuration (Placement). After that, the last known configuration is used. The limit applies only to
// connections that probably go to the real network.
const refreshTime = time.Second

// Remember caches a client's network configuration that the caller has already fetched from the control
// plane. The proxy then knows which addresses belong to the simulated network, even if the control plane
// stops before the client's first connection.
func (p *Proxy) Remember(where Where, place Placement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.placed[where.String()] = placed{place, time.Now().Add(-placementLife)}
}

// placeOrLast returns a client's network configuration, like place, but falls back to the last known one if
// the control plane fails or is slow. Connections to the real network must not depend on the control plane.
func (p *Proxy) placeOrLast(ctx context.Context, where Where, since time.Time) (Placement, error) {
	p.mu.Lock()
	last, known := p.placed[where.String()]
	p.mu.Unlock()
	if !known {
		return p.place(ctx, where, since)
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	if place, err := p.place(ctx, where, since); err == nil {
		return place, nil
	}
	return last.Placement, nil
}

// checkDatagram returns an error unless datagrams to an address may go to this machine's network.
// The simulated network carries no UDP other than DNS queries, which nameservers handles.
func (p *Proxy) checkDatagram(ctx context.Context, where Where, to netip.AddrPort) error {
	if to.Addr().IsLoopback() || to.Port() == portDNS && isSystemNameserver(to.Addr()) {
		return nil
	}
	place, err := p.placeOrLast(ctx, where, time.Now().Add(-placementLife))
	switch {
	case err != nil && to.Addr().IsPrivate():
		return fail(failGeneral, "place client %s: %w", where, err)
	case place.Assigned.Contains(to.Addr()):
		return keptInside(to, where)
	}
	return nil
}

// keptInside returns the error for a connection to an address of the simulated network on which nothing
// listens. Such a connection is never passed to the real network.
func keptInside(to netip.AddrPort, where Where) error {
	return fail(failUnreachable, "connect to %s from %s: %w", to, where, netx.ErrAssigned)
}

// leadsOutside reports whether a connection to target would reach an unrelated server instead of the
// simulated network. target is a result of Placement.target. If it is still a VPC address, the unrelated
// server is a host on the real network. If it was translated to loopback, it is a local program that
// listens on all addresses.
func (p *Placement) leadsOutside(target netip.AddrPort) bool {
	if p.Assigned.Contains(target.Addr()) {
		return true
	}
	if p.Via != nil || target.Port() == closedPort {
		// No check is needed in these cases. If Via is set, the cluster is on another machine, and the
		// proxy on that machine does the check. A connection to closedPort reaches no listener at all.
		return false
	}
	for _, m := range p.Mappings {
		a, ok := netx.FromLoopback(m.Octet, []netip.Prefix{m.Prefix}, target.Addr())
		if ok && p.Assigned.Contains(a) {
			return !p.serves(target)
		}
	}
	return false
}
