package publish

import (
	"context"
	"net/netip"

	"google.golang.org/grpc/peer"

	"github.com/posternhq/postern/internal/netx"
)

// hostOfListener returns the IP address from which a client has connected, if the client's listener has a wildcard
// address. It returns "" for other listeners, and for a connection over loopback.
func hostOfListener(ctx context.Context, listener string) string {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil || !netx.IsWildcard(listener) {
		return ""
	}
	from, err := netip.ParseAddrPort(p.Addr.String())
	if err != nil || from.Addr().IsLoopback() {
		return ""
	}
	return from.Addr().Unmap().String()
}
