package vpcclient

import (
	"context"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// refreshTime is how long a connection that probably goes to the real network waits for an updated
// Placement from the control plane. After that, the last known Placement is used.
const refreshTime = time.Second

// Remember stores a placement that the caller has obtained itself. The proxy then knows the assigned
// addresses even if the control plane stops before the client's first connection.
func (p *Proxy) Remember(where Where, place Placement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.placed[where.String()] = placed{place, time.Now().Add(-placementLife)}
}

// placeOrLast is like place, but returns the last known placement if the control plane fails or is
// slow. Connections to the real network must not depend on the control plane.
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

// keptInside returns the error for a connection to an assigned address that nothing accepts.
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
		// The cluster's own proxy checks the listeners on its machine.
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
