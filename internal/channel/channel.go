// Package channel creates gRPC connections, both between the processes of a cluster and from its clients.
//
// All connections in the program come from here, so that each has the settings it needs: a message limit as
// large as anything a server sends, and timeouts that work on slow links. The caller chooses the target and
// the credentials.
package channel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/netx"
)

// MaxMessage is the maximum size of a gRPC message that a server sends or a client receives. Both sides use
// the same limit, because a client that rejects an oversized response does so after the call has taken
// effect. gRPC's default of 4 MiB is too small for a single large API definition.
const MaxMessage = 256 << 20

// Window is the HTTP/2 flow-control window, in bytes: enough for 20 MB/s at a round-trip time of 100 ms. A
// fixed window avoids the pings with which gRPC would measure the connection, almost one for each message
// on a quiet stream.
const Window = 2 << 20

const (
	// pingAfter is how long a connection with open calls may be silent before it is
	// pinged (gRPC allows no less than 10 s). pingTimeout is how long the answer
	// may take.
	pingAfter   = 10 * time.Second
	pingTimeout = 3 * time.Second
	// dialTimeout limits how long a host may take to accept a connection. The handshake that follows fails
	// if nothing arrives for handshakeSilence, and after connectTimeout at the latest.
	dialTimeout      = 2 * time.Second
	handshakeSilence = 5 * time.Second
	connectTimeout   = 30 * time.Second
	// transfer is the number of bytes that must arrive on a connection before the peer counts as making
	// progress. Fewer bytes prove nothing: HTTP/2 acknowledges each heartbeat of an edge with a few bytes,
	// even if the server hangs.
	transfer = 4 << 10
)

// AllowPings returns the option that makes a gRPC server accept the keepalive pings of connections created
// by the function Between.
func AllowPings() grpc.ServerOption {
	return grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingAfter / 2})
}

func limits() grpc.DialOption {
	return grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessage))
}

// reconnectWithin returns an option that caps gRPC's backoff between connection attempts at limit. The default backoff grows to
// two minutes, during which calls fail although the server is back.
func reconnectWithin(limit time.Duration) grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: limit},
		MinConnectTimeout: connectTimeout,
	})
}

// clientReconnectLimit is shorter than an election, so that a client has reconnected before a restarted node accepts writes.
// That matters because `postern wait` does not wait for clients such as the runner of functions.
const clientReconnectLimit = 100 * time.Millisecond

// ToCluster returns a connection for a client of the cluster's public API. It uses
// the proxy in the environment, if there is one.
func ToCluster(target string, creds credentials.TransportCredentials, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	defaults := []grpc.DialOption{grpc.WithTransportCredentials(creds), limits(), reconnectWithin(clientReconnectLimit)}
	if isDialedDirectly(target) {
		defaults = append(defaults, grpc.WithContextDialer(hedged(dialTCP)))
	}
	return grpc.NewClient(target, append(defaults, options...)...)
}

// Permanent reports whether retrying a call is useless, because the request itself
// is at fault.
func Permanent(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.FailedPrecondition, codes.PermissionDenied, codes.Unimplemented, codes.NotFound:
		return true
	}
	return false
}

// Conn is a connection between two processes of a cluster.
type Conn struct {
	*grpc.ClientConn
	progress *netx.Progress
}

// Heard returns when the other process last sent a substantial amount of data, as opposed to mere
// acknowledgments.
func (c *Conn) Heard() time.Time { return c.progress.Heard() }

// Dialer connects to "host:port".
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Between returns a connection to the process at an address ("host:port"). It does not wait for the
// process, and reconnects within a second after the process restarts. It connects with dial, or over the
// host's network if dial is nil; Over returns a dialer for another network.
func Between(dial Dialer, address string, creds credentials.TransportCredentials, extra ...grpc.DialOption) (*Conn, error) {
	if dial == nil {
		dial = Over(netx.Host())
	}
	c := &Conn{progress: netx.NewProgress(transfer)}
	options := []grpc.DialOption{
		limits(),
		// HTTPS_PROXY is meant for external calls. Traffic within the cluster either cannot or must not go
		// through a proxy.
		grpc.WithNoProxy(),
		grpc.WithTransportCredentials(patient{creds}),
		grpc.WithStaticStreamWindowSize(Window), grpc.WithStaticConnWindowSize(Window),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return c.progress.Of(conn), nil
		}),
		reconnectWithin(time.Second),
		// Give up a connection that was cut without notice, so that the next call
		// dials again. Otherwise, calls would wait for minutes until the kernel
		// stops resending.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout}),
	}
	var err error
	if c.ClientConn, err = grpc.NewClient("passthrough:///"+address, append(options, extra...)...); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return c, nil
}

// Over returns the dialer of a network, with the time limits that Between needs.
func Over(network netx.Network) Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := network.Dial(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		if c, ok := conn.(syscall.Conn); ok {
			if raw, err := c.SyscallConn(); err == nil {
				// If this fails, pings still detect a dead connection, a little later.
				_ = raw.Control(func(fd uintptr) { _ = setUserTimeout(fd, pingTimeout) })
			}
		}
		return conn, nil
	}
}

var errSilentHandshake = errors.New("the other side stopped answering during the handshake")

// patient wraps gRPC transport credentials so that the TLS handshake fails only when no data has arrived
// for handshakeSilence. A slow handshake that keeps making progress may continue.
type patient struct {
	credentials.TransportCredentials
}

func (p patient) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	progress := netx.NewProgress(1)
	ctx, cancel := netx.WhileHeard(ctx, handshakeSilence, progress.Heard, errSilentHandshake)
	defer cancel()
	return p.TransportCredentials.ClientHandshake(ctx, authority, progress.Of(conn))
}

func (p patient) Clone() credentials.TransportCredentials {
	return patient{p.TransportCredentials.Clone()}
}
