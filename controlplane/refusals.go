package controlplane

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/service/admin"
	"github.com/posternhq/postern/internal/pki"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// recordFailedHandshake shows in the status that a certificate keeps a process out. It ignores connections that only
// end, such as those of health checks.
func (s *Server) recordFailedHandshake(from net.Addr, err error) {
	if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		s.publisher.RecordRefusal(from, &syncv1.RefusedProcess{
			Id:     pki.ClaimedID(failure),
			Reason: "its certificate is not valid: " + failure.Err.Error(),
			Fix:    "issue the process a new certificate from this cluster's CA, and check the clocks",
		})
	}
	// crypto/tls has no exported type for an alert from the peer.
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		s.publisher.RecordRefusal(from, &syncv1.RefusedProcess{
			Reason: "it does not accept the node's certificate: " + alert.Err.Error(),
			Fix:    "give the process and the nodes the same ca.pem and certificates from that CA, and check the clocks",
		})
	}
}

// recordRefusedNodes is an interceptor that shows in the status which nodes could not introduce themselves or join.
func (s *Server) recordRefusedNodes(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	response, err := next(ctx, req)
	var name, reason string
	switch req := req.(type) {
	case *clusterv1.IntroduceRequest:
		name = cluster.NameOf(req.GetId())
		introduction, _ := response.(*clusterv1.IntroduceResponse)
		reason = introduction.GetRefusal()
		// A new node does not ask to join if the response shows that its name is taken.
		if taken := cluster.CheckName(req.GetId(), introduction.GetMembers()); taken != nil && req.GetNode().GetEmpty() {
			reason = taken.Error()
		}
	case *clusterv1.JoinRequest:
		name = cluster.NameOf(req.GetId())
	default:
		return response, err
	}
	if status.Code(err) == codes.FailedPrecondition {
		reason = status.Convert(err).Message()
	}
	if caller, ok := peer.FromContext(ctx); ok && reason != "" {
		s.publisher.RecordRefusal(caller.Addr, &syncv1.RefusedProcess{Id: admin.RefusedNodeID(name), Reason: reason})
	}
	return response, err
}
