// Package simpath opens connections along paths through the simulated network. The control plane has traced
// each path, and has either found the socket on this host at which it ends or the reason why it fails.
package simpath

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"

	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Address returns a socket as host:port. edgePort is the port on which edges serve endpoints.
func Address(s *edgev1.Socket, edgePort uint16) string {
	return net.JoinHostPort(s.GetAddress(), strconv.Itoa(int(cmp.Or(s.GetPort(), uint32(edgePort)))))
}

// Drops reports whether the network drops the packets on a path, so that a connection times out.
func Drops(path *edgev1.Path) bool { return path.GetTo() == nil && !path.GetRefused() }

// Draw returns the path that one new connection takes. On a path that loses a share of its connections, the result
// either passes or drops.
func Draw(path *edgev1.Path) *edgev1.Path {
	switch {
	case path.GetLoss() == 0:
		return path
	case rand.Float64() < path.GetLoss():
		return &edgev1.Path{Failure: path.GetFailure()}
	}
	return &edgev1.Path{From: path.GetFrom(), To: path.GetTo()}
}

// Dial opens a connection along a path. If the path drops packets, Dial fails only when ctx ends.
func Dial(ctx context.Context, network netx.Network, path *edgev1.Path, edgePort uint16) (net.Conn, error) {
	path = Draw(path)
	if Drops(path) {
		<-ctx.Done()
		return nil, fmt.Errorf("%s: %w", path.GetFailure(), ctx.Err())
	}
	if path.GetTo() == nil {
		return nil, errors.New(path.GetFailure())
	}
	var options []netx.Option
	if from, err := netip.ParseAddr(path.GetFrom()); err == nil {
		options = append(options, netx.From(from))
	}
	return network.Dial(ctx, "tcp", Address(path.GetTo(), edgePort), options...)
}
