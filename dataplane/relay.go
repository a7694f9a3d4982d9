package dataplane

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/posternhq/postern/dataplane/integration"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// maxRelayed limits the size of a relayed response, which consists of a body and its headers.
const maxRelayed = integration.MaxBody + 1<<20

// relay implements integration.Relay. It tries another node only if it could not connect to a node. A
// request that a node may have received is never repeated, because the service could then run it twice.
func (n *Node) relay(ctx context.Context, request *syncv1.CallServiceRequest) (*syncv1.CallServiceResponse, error) {
	var errs []error
	for _, server := range n.servers() {
		conn, err := n.cfg.Dial(server)
		if err == nil {
			err = n.receive.CheckServer(ctx, server, conn)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		var reached peer.Peer
		client := syncv1.NewServiceRelayClient(conn)
		response, err := client.CallService(ctx, request, grpc.Peer(&reached), grpc.MaxCallRecvMsgSize(maxRelayed))
		if err == nil || reached.Addr != nil || ctx.Err() != nil {
			return response, err
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("AWS services are called through a control-plane node, and none can be reached: %w", errors.Join(errs...))
}
