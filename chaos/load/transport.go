package load

import (
	"context"
	"io"
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/history"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Transport connects the load to a cluster. Sockets implements it for real processes, and package sim for a simulation.
type Transport interface {
	// RoundTripper calls the REST API of the node whose address is the host of the URL.
	http.RoundTripper
	// Dial returns a gRPC connection to a node.
	Dial(node Member) (Conn, error)
	// Get calls an API at an edge, and returns the response with its body.
	Get(ctx context.Context, r EdgeRequest) (*http.Response, []byte, error)
	// EnterVPC places the client that calls the private API. Locate resolves a name for that client, and returns addresses for Get.
	EnterVPC(ctx context.Context, admin adminv1.AdminClient, vpc string) error
	Locate(ctx context.Context, host string) ([]string, error)
	// Resolve looks up a name at an address. The result is that of traffic.NameServer.Resolve.
	Resolve(ctx context.Context, address, name string) history.Line
	// ResolveInVPC looks up a name at a client's resolver in each DNS server. The Target of a result identifies the server.
	ResolveInVPC(ctx context.Context, client *adminv1.EnsureClientResponse, name string) []history.Line
	// Wait asks a node to wait until the given kinds of places have the newest version, and returns that version.
	Wait(ctx context.Context, node Member, kinds []string) (uint64, error)
	// Guard runs a step that calls a node, and ends the step if the node hangs or the limit has passed.
	Guard(ctx context.Context, node Member, limit time.Duration, step func(context.Context) error) error
	// Observe records the leader, the version of each place and the state hash of each node, until ctx ends.
	Observe(ctx context.Context)
	// RecordStateHashes records the states of all nodes. It must be called when there are no more writes.
	RecordStateHashes(ctx context.Context)
}

// Conn is a gRPC connection to a node.
type Conn interface {
	grpc.ClientConnInterface
	io.Closer
}

// EdgeRequest is a request for the stage "live" of an API.
type EdgeRequest struct {
	// Edge is the Public address of one edge. If it is empty, the client in the VPC tries the Addresses in turn, and any edge
	// that listens there may respond.
	Edge      string
	Addresses []string
	// MayReuse allows a connection to Edge that is already open.
	MayReuse bool
	Host     string
	Header   http.Header
}
