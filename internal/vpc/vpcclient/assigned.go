package vpcclient

import (
	"context"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// checkDatagram returns an error unless datagrams to an address may go to this machine's network.
// The simulated network carries no UDP other than DNS queries, which nameservers handles.
func (p *Proxy) checkDatagram(ctx context.Context, where Where, to netip.AddrPort) error {
	if to.Addr().IsLoopback() || to.Port() == portDNS && isSystemNameserver(to.Addr()) {
		return nil
	}
	since := time.Now().Add(-placementMaxAge)
	// C libraries get here for each address of a name that they resolve, and must not wait for a slow control plane.
	place, err := p.quickPlacement(ctx, where, since)
	if err != nil || !place.Assigned.Contains(to.Addr()) {
		place, err = p.placementOrLastKnown(ctx, where, since)
	}
	switch {
	case err != nil && to.Addr().IsPrivate():
		return newFailure(failGeneral, "place client %s: %w", where, err)
	case place.Assigned.Contains(to.Addr()):
		return noListenerError(to, where)
	}
	return nil
}

// noListenerError returns the error for a connection to an address of the simulated network on which nothing
// listens. Such a connection is never passed to the real network.
func noListenerError(to netip.AddrPort, where Where) error {
	return newFailure(failUnreachable, "connect to %s from %s: %w", to, where, netx.ErrAssigned)
}

// leadsOutside reports whether a connection to target would reach an unrelated server instead of the
// simulated network. target is a result of Placement.dialAddress. If it is still a VPC address, the unrelated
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
			return !p.hasSimulatedServer(target)
		}
	}
	return false
}
