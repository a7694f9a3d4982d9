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
	target, ok := p.target(to)
	if !ok {
		return nil, fmt.Errorf("there is no route to %s", to.Addr())
	}
	var options []netx.Option
	if from := p.source(target); from.IsValid() {
		options = append(options, netx.From(from))
	}
	if p.Via != nil {
		return p.Via.Dial(ctx, "tcp", target.String(), options...)
	}
	return netx.Host().Dial(ctx, network, target.String(), options...)
}
