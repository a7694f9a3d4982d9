package processes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/httpguard"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/supervision"
	"github.com/posternhq/postern/internal/vpc/relay"
)

// A node cannot respond to the request that kills it, and no node can undo the death of all nodes. The supervisor therefore
// serves the routes for faults at the cluster's API address itself.

// FaultRoutes returns the handler of /_postern/faults, which uses a connection to the nodes, and the supervisor.
type FaultRoutes func(grpc.ClientConnInterface, supervision.Caller) http.Handler

// faultRequest matches the start of a request to those routes.
var faultRequest = pattern.Lazy(`^[A-Z]+ /_postern/faults[/? ]`)

// serveFaultRoutes serves the routes on a listener until ctx ends.
func (s *Supervisor) serveFaultRoutes(ctx context.Context, ln net.Listener, self supervision.Caller) error {
	conn, err := s.dialCluster()
	if err != nil {
		return err
	}
	defer conn.Close()
	server := httpguard.NewServer(s.cfg.FaultRoutes(conn, self))
	// The client's next request may be for a node.
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// relayUntilFaultRequest connects a client, which has sent the given bytes, to a node. If the client later sends a request for
// faults over that connection, the function drops the node and returns the request's first bytes.
func relayUntilFaultRequest(client, node net.Conn, first []byte) (request []byte) {
	relayed := &detachableConn{Conn: client}
	in, out := io.Pipe()
	defer in.Close()
	go func() {
		request, err := copyRequests(out, client, first)
		if request != nil {
			relayed.request.Store(&request)
			err = net.ErrClosed
		}
		out.CloseWithError(err)
	}()
	relay.Both(relayed, in, node, 0)
	return *cmp.Or(relayed.request.Load(), new([]byte))
}

// copyRequests copies a client's bytes unchanged, up to the start of a request for faults. It follows HTTP's framing, so that no
// part of a body is taken for a request. If it cannot, as with pipelined requests, it copies everything.
func copyRequests(to io.Writer, client io.Reader, first []byte) (request []byte, err error) {
	buffer := make([]byte, firstReadBytes)
	for !faultRequest().Match(first) {
		rest := io.MultiReader(bytes.NewReader(first), client)
		if !skipRequest(io.TeeReader(rest, to)) {
			_, err := io.Copy(to, rest)
			return nil, err
		}
		n, err := client.Read(buffer)
		if err != nil {
			return nil, err
		}
		first = buffer[:n]
	}
	return first, nil
}

// skipRequest reads one HTTP/1 request, and reports whether it has read exactly that.
func skipRequest(from io.Reader) bool {
	limited := &io.LimitedReader{R: from, N: http.DefaultMaxHeaderBytes}
	in := bufio.NewReaderSize(limited, firstReadBytes)
	request, err := http.ReadRequest(in)
	if err != nil || request.ProtoMajor != 1 || request.Header.Get("Upgrade") != "" {
		return false
	}
	limited.N = math.MaxInt64
	_, err = io.Copy(io.Discard, request.Body)
	return err == nil && in.Buffered() == 0
}

// detachableConn is a client's connection that a relay can no longer close once a request for faults has arrived.
type detachableConn struct {
	net.Conn
	request atomic.Pointer[[]byte]
}

// NetConn lets package netx reach the socket.
func (c *detachableConn) NetConn() net.Conn { return c.Conn }

func (c *detachableConn) Close() error {
	if c.request.Load() != nil {
		return nil
	}
	return c.Conn.Close()
}

func (c *detachableConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && c.request.Load() == nil {
		return half.CloseWrite()
	}
	return nil
}
