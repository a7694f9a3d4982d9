package vpcclient

import (
	"context"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// refreshTime is how long to wait for the control plane to refresh a client's network configuration
// (Placement) before using the last known one. It applies to connections that probably go to the real
// network.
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

// leadsOutside reports whether connecting to target, as returned by Placement.target, would send traffic
// for a simulated address to an unrelated server. For an untranslated address, that would be a host on the
// real network. For a translated address, it would be a program that listens on all addresses of this
// machine.
func (p *Placement) leadsOutside(target netip.AddrPort) bool {
	if p.Assigned.Contains(target.Addr()) {
		return true
	}
	if p.Via != nil || target.Port() == closedPort {
		// There is nothing to check here. With Via, the cluster is on another machine, and its proxy checks
		// the listeners there. closedPort reaches no listener at all.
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
