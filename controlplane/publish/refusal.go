package publish

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// refusedError is the error that ends a client's stream with a Refused message.
type refusedError struct {
	reason string
	// fix is empty if the reason contains the fix.
	fix     string
	removed bool
}

func (r *refusedError) Error() string {
	if r.fix == "" {
		return r.reason
	}
	return r.reason + ": " + r.fix
}

// NewRemovedError returns an error for Config.Authorize that makes the client stop serving its data.
func NewRemovedError(reason string) error {
	return &refusedError{reason: reason, fix: "give the process a new certificate, " + rejoinSteps, removed: true}
}

var errRemoved = &refusedError{reason: "removed by an operator", removed: true}

const (
	rejoinSteps = "delete its directory (edges/ID or dns) and restart it"
	rejoinFix   = "to let the process join, " + rejoinSteps
)

// reportRefusal tells the client and the operator if the error that ends a stream is a refusal. It returns the error
// for gRPC.
func (p *Publisher) reportRefusal(rpc syncv1.EdgeSync_SubscribeServer, hello *syncv1.Hello, err error) error {
	no, refused := errors.AsType[*refusedError](err)
	if !refused {
		switch status.Code(err) {
		case codes.PermissionDenied, codes.InvalidArgument, codes.FailedPrecondition, codes.ResourceExhausted:
			p.recordRefusal(rpc.Context(), hello, &refusedError{reason: status.Convert(err).Message()})
		}
		return err
	}
	p.cfg.Logger.Info("client refused", "carrier", hello.GetCarrier(), "reason", no.Error(), "removed", no.removed)
	// The removal of a connected edge is no news to the operator who has just asked for it.
	if no != errRemoved {
		p.recordRefusal(rpc.Context(), hello, no)
	}
	message := &syncv1.Refused{Reason: no.Error(), Removed: no.removed}
	_ = rpc.Send(&syncv1.SubscribeResponse{Message: &syncv1.SubscribeResponse_Refused{Refused: message}})
	return status.Error(codes.FailedPrecondition, no.Error())
}

func (p *Publisher) recordRefusal(ctx context.Context, hello *syncv1.Hello, no *refusedError) {
	var from net.Addr
	if client, ok := peer.FromContext(ctx); ok {
		from = client.Addr
	}
	p.RecordRefusal(from, &syncv1.RefusedProcess{Id: hello.GetCarrier(), Reason: no.reason, Fix: no.fix, Removed: no.removed})
}

// RecordRefusal shows in the cluster's status that this node has just refused a process. from may be nil.
func (p *Publisher) RecordRefusal(from net.Addr, r *syncv1.RefusedProcess) {
	r.Node = p.cfg.Node
	if from != nil {
		r.Host, _, _ = net.SplitHostPort(from.String())
	}
	// The refused process has chosen parts of these strings.
	r.Id = fmt.Sprintf("%.128s", r.GetId())
	r.Reason = strings.ToValidUTF8(fmt.Sprintf("%.600s", r.GetReason()), "?")
	p.cfg.Barrier.refusals.add(p.cfg.Sched.Now(), r)
}
