package vpcclient

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/intercept"
)

// portHTTPS and portDNS are the standard ports, which are mapped to other ports on a single host.
const (
	portHTTPS = 443
	portDNS   = 53
)

// Intercept returns the configuration that routes a program's connections as if the program ran at the
// network location where, such as a VPC. It redirects DNS queries and connections to VPC addresses. Traffic
// to a simulated address on which nothing listens fails, and all other traffic is left alone. The DNS
// relays that Intercept starts run until ctx is done. Run is not needed.
func (p *Proxy) Intercept(ctx context.Context, where Where) intercept.Config {
	names := &nameservers{proxy: p, ctx: ctx, where: where, relays: map[netip.AddrPort]*relays{}}
	others := &standIns{proxy: p, ctx: ctx, where: where, known: map[netip.AddrPort]netip.AddrPort{}}
	return intercept.Config{
		Logger: p.log,
		Hidden: isNameService,
		Failed: func(to netip.AddrPort, err error) {
			failed := newFailure(dialKind(err), "connect to %s from %s: %w", to, where, err)
			p.reportFailure(ctx, connectRequest{host: to.Addr().String(), port: to.Port()}, failed)
		},
		MaySend: func(to netip.AddrPort) bool {
			to = unmapAddrPort(to)
			err := p.checkDatagram(ctx, where, to)
			if err != nil {
				p.reportFailure(ctx, connectRequest{host: to.Addr().String(), port: to.Port()}, err)
			}
			return err == nil
		},
		Route: func(network string, to netip.AddrPort) (intercept.Route, bool, error) {
			to = unmapAddrPort(to)
			if to.Port() == portDNS {
				if route, ok, err := names.routeQuery(network, to); ok || err != nil {
					return route, ok, err
				}
			}
			if network != "tcp" {
				// Do not report a failure here to the user. C libraries connect a UDP socket to each
				// address of a name merely to sort the addresses (RFC 6724).
				return intercept.Route{}, false, p.checkDatagram(ctx, where, to)
			}
			p.logActivity(Activity{Connect: to.Addr().String()})
			if route, ok := p.routeToAPI(where, to); ok {
				return route, true, nil
			}
			route, ok, err := p.routeConnection(ctx, where, to, others)
			if err != nil {
				p.reportFailure(ctx, connectRequest{host: to.Addr().String(), port: to.Port()}, err)
			}
			route.Follow = p.flowRegistrar(ctx, where, to, ok)
			return route, ok, err
		},
	}
}

// InterceptServices returns the configuration for a program that stays in this machine's network. The host names that
// isService selects resolve to ServicesAddress, and route decides on all TCP connections other than DNS queries. The
// DNS relays run until ctx is done.
func InterceptServices(
	ctx context.Context, log *slog.Logger, isService func(name string) bool,
	route func(to netip.AddrPort) (intercept.Route, bool, error),
) intercept.Config {
	p := &Proxy{cfg: Config{Network: netx.Host()}, log: log}
	names := &nameservers{proxy: p, ctx: ctx, isService: isService, relays: map[netip.AddrPort]*relays{}}
	return intercept.Config{
		Logger: log,
		Hidden: isNameService,
		Route: func(network string, to netip.AddrPort) (intercept.Route, bool, error) {
			switch {
			case to.Port() == portDNS:
				return names.routeQuery(network, unmapAddrPort(to))
			case network == "tcp":
				return route(unmapAddrPort(to))
			}
			return intercept.Route{}, false, nil
		},
	}
}

func unmapAddrPort(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// nameServices lists the sockets of the daemons that resolve names for other programs on this machine. The
// daemons don't know which VPC a program is in, so their sockets are hidden from the program. Its C library
// then sends DNS queries itself, and these can be intercepted.
var nameServices = []string{
	"/run/nscd/socket", "/var/run/nscd/socket",
	"/run/systemd/resolve/io.systemd.Resolve", "/var/run/systemd/resolve/io.systemd.Resolve",
}

func isNameService(path string) bool { return slices.Contains(nameServices, path) }

// routeToAPI makes a connection to the cluster's API come from the client's address in its VPC. That address tells the
// node whose way out an AWS call takes, even inside TLS. It exists only on loopback.
func (p *Proxy) routeToAPI(where Where, to netip.AddrPort) (intercept.Route, bool) {
	if p.cfg.IsAPI == nil || !to.Addr().Is4() || !to.Addr().IsLoopback() {
		return intercept.Route{}, false
	}
	// Do not place the client again, because the program may be deleting its VPC.
	p.mu.Lock()
	place := p.placements[where.String()].Placement
	p.mu.Unlock()
	if place.VPC == "" || needsStandIn(place) || !netx.IsSimulatedLoopback(place.LocalAddr) || !p.cfg.IsAPI(to) {
		return intercept.Route{}, false
	}
	return intercept.Route{To: to, From: place.LocalAddr}, true
}

// routeConnection returns the address to which an intercepted TCP connection is redirected. If ok is false and there
// is no error, the connection goes unchanged to the machine's own network. That never happens for an
// address that the simulated network has assigned.
func (p *Proxy) routeConnection(
	ctx context.Context, where Where, to netip.AddrPort, others *standIns,
) (r intercept.Route, ok bool, err error) {
	address := to.Addr()
	if p.cfg.Services != nil && address == ServicesAddress {
		r, err = p.cfg.Services.routePort(to.Port())
		return r, err == nil, err
	}
	// Leave loopback connections alone, because they are for this machine's own servers. The exception is
	// port 443 when no local program listens on it: that is a call of a public API, whose name resolves to
	// loopback.
	if address.IsLoopback() && (to.Port() != portHTTPS || hasLocalListener(to, false)) {
		return r, false, nil
	}
	place, err := p.placementForRouting(ctx, where, to)
	if err != nil {
		if !address.IsLoopback() && !address.IsPrivate() {
			return r, false, nil
		}
		return r, false, newFailure(failGeneral, "place client %s: %w", where, err)
	}
	switch simulated := p.isSimulated(ctx, place, to); {
	case !simulated && place.Assigned.Contains(address):
		return r, false, noListenerError(to, where)
	case !simulated:
		return r, false, nil
	case needsStandIn(place):
		r, err = others.routeTo(to)
		return r, err == nil, err
	}
	r.To, _ = place.dialAddress(to)
	r.From = place.sourceAddress(r.To)
	return r, true, nil
}

// placementForRouting returns the client's network configuration for routing a connection to the address to. It fetches
// a new configuration for every address that may belong to the simulated network.
func (p *Proxy) placementForRouting(ctx context.Context, where Where, to netip.AddrPort) (Placement, error) {
	address := to.Addr()
	asked := time.Now()
	if to.Port() == portHTTPS && p.origins.isOfAPI(address) {
		return p.placementForAPI(ctx, where, asked, address)
	}
	if to.Port() == portHTTPS && (address.IsLoopback() || address.IsPrivate()) {
		// This is probably an API call, which works only once the edges know the client.
		return p.currentPlacement(ctx, where, asked)
	}
	if address.IsPrivate() || simulatedPublic.Contains(address) {
		return p.placementOrLastKnown(ctx, where, asked)
	}
	place, err := p.placementOrLastKnown(ctx, where, asked.Add(-placementMaxAge))
	if err == nil && place.isVPCAddress(address) {
		return p.placementOrLastKnown(ctx, where, asked)
	}
	return place, err
}

// isSimulated reports whether a connection leads into the simulated network. Users often give VPCs the same
// ranges as their real networks, so for ports other than 443 that is the case only if the VPC has a server
// at the address.
func (p *Proxy) isSimulated(ctx context.Context, place Placement, to netip.AddrPort) bool {
	address := to.Addr()
	_, listener := place.balancerListener(to)
	switch {
	case address.IsLoopback(), listener:
		return true
	case !place.isVPCAddress(address), !address.IsPrivate() && !place.Assigned.Contains(address):
		return false
	case to.Port() == portHTTPS, place.hasServer(address):
		return true
	}
	target, _ := place.dialAddress(to)
	if needsStandIn(place) {
		return p.acceptsConnections(ctx, place, target)
	}
	return hasLocalListener(target, true)
}

// acceptsConnections probes whether a server accepts connections at an address that this machine does not have. The
// server sees a connection without data.
func (p *Proxy) acceptsConnections(ctx context.Context, place Placement, to netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var opts []netx.Option
	if from := place.sourceAddress(to); from.IsValid() {
		opts = append(opts, netx.From(from))
	}
	conn, err := p.networkFor(place).Dial(ctx, "tcp", to.String(), opts...)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
