// Package target finds the way from a client to a user's API, for `postern api bench` and `postern staleness`.
//
// FindAPI completes a request to a stage, and ParseURL completes a request to a URL. A Caller then chooses the client's
// VPC and endpoint, and connects to every edge that serves the request. The package also records which parts of a real
// client's path the requests bypass. It leaves sending the requests to package traffic.
package target

import (
	"context"
	"crypto/x509"
	"net"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Internet is the value of Caller.From for a client outside every VPC.
const Internet = "internet"

// Cluster gives access to a cluster's API address.
type Cluster interface {
	// Connect opens a connection to the API address, through which a client on another machine reaches VPCs.
	Connect(ctx context.Context) (net.Conn, error)
	// FetchCA returns the certificates of the cluster's CA, in PEM.
	FetchCA(ctx context.Context) ([]byte, error)
	// APIHost returns the host of the API address, or an empty string if it is unknown.
	APIHost() string
}

// Caller describes the client that sends requests to an API.
type Caller struct {
	Conn    grpc.ClientConnInterface
	Cluster Cluster
	// AWS returns the SDK's configuration for the API's region.
	AWS func(context.Context) (aws.Config, error)
	// From is the client's VPC, or Internet. If it is empty, the only VPC with an endpoint for APIs is chosen.
	From string
	// Endpoint is the VPC endpoint for a private API. If it is empty, an endpoint in the client's VPC is chosen.
	Endpoint string
}

// placeClient returns the network configuration of a client in a VPC, or on the internet.
func (c *Caller) placeClient(ctx context.Context, from string) (vpcclient.Placement, error) {
	placer := &vpcclient.Placer{
		Admin:           adminv1.NewAdminClient(c.Conn),
		Elsewhere:       func(w vpcclient.Where) netx.Network { return vpcclient.Through(c.Cluster.Connect, w) },
		AllowIncomplete: true,
	}
	// The placer falls back to a stale read by itself, and only then knows that it cannot wait for the edges.
	md, _ := metadata.FromOutgoingContext(ctx)
	md.Delete("x-postern-consistency")
	return placer.Place(metadata.NewOutgoingContext(ctx, md), vpcclient.Where{VPC: from})
}

// trafficConfig returns the configuration of a placed client that trusts the cluster's CA. It lacks the addresses.
func (c *Caller) trafficConfig(ctx context.Context, r *Route, request traffic.Request) (traffic.Config, error) {
	ca, err := c.Cluster.FetchCA(ctx)
	if err != nil {
		return traffic.Config{}, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return traffic.Config{Request: request, Dial: r.Client.Dial, Roots: roots}, nil
}

// listPlaces returns the cluster's edges and DNS servers, or none if the caller may not list them.
func (c *Caller) listPlaces(ctx context.Context) ([]*adminv1.Place, error) {
	cluster, err := adminv1.NewAdminClient(c.Conn).Status(ctx, &adminv1.StatusRequest{VisibleOnly: true})
	if status.Code(err) == codes.PermissionDenied {
		return nil, nil
	}
	return cluster.GetPlaces(), err
}

func edgesAmong(places []*adminv1.Place) []*adminv1.Place {
	return slices.DeleteFunc(slices.Clone(places), func(p *adminv1.Place) bool { return p.GetKind() != "edge" })
}
