package controlplane

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/liveness"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// proposer adapts a cluster node for use by the services. It converts the node's errors to gRPC statuses,
// which can be sent to other nodes.
type proposer struct {
	*cluster.Node
	cutOff func() bool
	sealer *sealer
}

func (s *Server) newProposer() proposer { return proposer{s.node, s.contact.lost.Load, s.sealer} }

func (p proposer) Propose(ctx context.Context, txn *statev1.Txn) (state.Result, error) {
	result, err := p.sealer.sealAndPropose(ctx, txn)
	return result, clusterErrorToStatus(err)
}

func (p proposer) ReadView(ctx context.Context) (*state.View, error) {
	if p.cutOff() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Timing().Duration(liveness.QuickRead))
		defer cancel()
	}
	v, err := p.Node.ReadView(ctx)
	return v, clusterErrorToStatus(err)
}

func (p proposer) WriteView(ctx context.Context) (*state.View, func(context.Context) context.Context, error) {
	if p.cutOff() {
		v, err := p.ReadView(ctx)
		return v, nil, err
	}
	v, within, err := p.Node.WriteView(ctx)
	return v, within, clusterErrorToStatus(err)
}

func (p proposer) WaitIndex(ctx context.Context, index uint64) (*state.View, error) {
	v, err := p.Node.WaitIndex(ctx, index)
	return v, clusterErrorToStatus(err)
}

// clusterErrorToStatus converts an error of the cluster node to a form that other nodes and clients can act on. A write
// may be retried on another node only after ErrNotLeader. All other errors leave the write's outcome
// unknown.
func clusterErrorToStatus(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrNotLeader):
		return rpc.ErrNotLeader
	case errors.Is(err, cluster.ErrLostLeadership):
		return rpc.ErrUnknownOutcome
	case errors.Is(err, cluster.ErrNoMember):
		return apierr.NotFound("%s", err)
	case errors.Is(err, cluster.ErrRefused), errors.Is(err, cluster.ErrUnreachable):
		return apierr.BadRequest("%s", err)
	case errors.Is(err, cluster.ErrTooLarge):
		return apierr.New(apierr.KindTooLarge, "", "%s", err)
	case errors.Is(err, state.ErrMalformed):
		return apierr.New(apierr.KindInternal, "", "%s", err)
	case errors.Is(err, cluster.ErrOtherCluster):
		return apierr.New(apierr.KindUnavailable, "", "%s", err).WithCause(apierr.CauseOtherCluster)
	case errors.Is(err, cluster.ErrDisk):
		return apierr.New(apierr.KindUnavailable, "", "%s", err)
	case errors.Is(err, cluster.ErrNoLeader) && !errors.Is(err, context.Canceled):
		return status.Error(codes.Unavailable, cluster.ErrNoLeader.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unavailable, err.Error())
}
