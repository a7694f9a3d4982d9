package rpc

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/sched"
)

// leaderPatience bounds how long a write waits for a leader to appear. It is a
// few election timeouts; after that the client learns that there is none. A node
// that knows that it is cut off says so at once.
const leaderPatience = 10 * time.Second

// supersededGrace is how long a node that was asked as leader may still answer
// after another one has taken over. A live node needs a fraction of it.
const supersededGrace = 500 * time.Millisecond

// errSuperseded means that the node that was asked no longer leads, and has not
// answered.
var errSuperseded = unavailable(reasonUnknownOutcome, "another node became the leader before the previous leader answered: the outcome of the write is unknown")

// forward runs writes on the leader. It forwards the request, not the outcome: the
// leader's service checks the request on the leader's own View, so writers of one
// root record queue there instead of colliding at their guards.
//
// Reads are answered on this node, with one exception: a read that has to write
// first, such as an account's first EC2 call in a region, which creates the default
// VPC. The same holds for Postern's own writes that are marked as stale: there may be
// nothing to write. AWS's writes ignore the mark, and so can be retried as below.
//
// A write is retried if the error says that nothing was written (ErrNotLeader), or
// if the leader applies a repeated write once: those of AWS's operations. Otherwise, if a
// connection breaks after the request was sent, the outcome is unknown. The client
// then gets UNAVAILABLE, and may repeat the write with a client token.
func (s *Server) forward(ctx context.Context, m *method, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if m == nil || s.cfg.Leadership == nil {
		return handler(ctx, req)
	}
	incoming := envelope.Metadata(ctx)
	// A forwarded call is handled here or refused, never forwarded again: two nodes
	// that each consider the other the leader would send it back and forth.
	final := len(incoming[envelope.Forwarded]) > 0
	if stale := slices.Equal(incoming[envelope.Consistency], []string{"stale"}); !m.write || stale && !m.aws {
		resp, err := handler(ctx, req)
		if final || !isNotLeader(err) {
			return resp, err
		}
	}
	if final {
		if !s.cfg.Leadership.IsLeader() {
			return nil, ErrNotLeader
		}
		if m.appliesOnce() {
			envelope.SetHeader(ctx, headerOnce, "1")
		}
		return handler(ctx, req)
	}
	if m.appliesOnce() {
		// The leader may be replaced during the write, also if it is this node.
		incoming = s.identified(incoming)
		ctx = envelope.With(ctx, incoming)
	}
	deadline := s.cfg.Sched.Now().Add(leaderPatience)
	pause := 5 * time.Millisecond
	for {
		resp, repeatable, err := s.attempt(ctx, m, incoming, req, info, handler)
		if err == nil || !isNotLeader(err) && !(repeatable && isUnknownOutcome(err)) {
			return resp, err
		}
		if s.cfg.Blocked != nil {
			if why := s.cfg.Blocked(); why != nil {
				return nil, why
			}
		}
		if s.cfg.Sched.Now().After(deadline) || s.cfg.CutOff != nil && s.cfg.CutOff() {
			if !isNotLeader(err) {
				return nil, err
			}
			return nil, errNoLeader
		}
		if s.cfg.Sched.Wait(ctx, pause) == sched.Ended {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		pause = min(2*pause, 100*time.Millisecond)
	}
}

// peer returns the connection to a node, nil if it can't be reached: then nothing was sent.
func (s *Server) peer(ctx context.Context, address string) grpc.ClientConnInterface {
	conn, err := s.cfg.Peer(address)
	if err != nil {
		return nil
	}
	if c, ok := conn.(interface{ reachable(context.Context) bool }); ok && !c.reachable(ctx) {
		return nil
	}
	return conn
}

// forwardedMetadata returns the metadata that goes to the leader: all but what belongs to HTTP/2
// or gRPC.
func forwardedMetadata(incoming metadata.MD) metadata.MD {
	out := make(metadata.MD, len(incoming)+1)
	for key, values := range incoming {
		switch key {
		case "content-type", "user-agent", "grpc-timeout":
		default:
			if key[0] != ':' {
				out[key] = values
			}
		}
	}
	out[envelope.Forwarded] = []string{"1"}
	return out
}

// attempt runs a call on the leader. repeatable reports whether the leader would
// apply the same write only once.
func (s *Server) attempt(ctx context.Context, m *method, incoming metadata.MD, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, repeatable bool, err error) {
	if s.cfg.Leadership.IsLeader() {
		resp, err = handler(ctx, req)
		return resp, m.appliesOnce() && len(incoming.Get(envelope.Invocation)) > 0, err
	}
	_, address := s.cfg.Leadership.Leader()
	if address == "" {
		return nil, false, ErrNotLeader
	}
	conn := s.peer(ctx, address)
	if conn == nil {
		return nil, false, ErrNotLeader // another node may lead soon
	}
	var header metadata.MD
	reply := m.reply.New().Interface()
	asking, answered := s.whileLeading(ctx, address)
	defer answered()
	err = conn.Invoke(metadata.NewOutgoingContext(asking, forwardedMetadata(incoming)), info.FullMethod, req, reply, grpc.Header(&header))
	delete(header, "content-type")
	if len(header.Get(headerOnce)) > 0 {
		delete(header, headerOnce)
		s.knowOnce.Store(address, true)
	}
	_, repeatable = s.knowOnce.Load(address)
	repeatable = repeatable && len(incoming.Get(envelope.Invocation)) > 0
	if len(header) > 0 {
		// Only fails when headers were sent already, which no unary handler does.
		_ = grpc.SetHeader(ctx, header)
	}
	if err != nil && errors.Is(context.Cause(asking), errSuperseded) {
		return nil, repeatable, errSuperseded
	}
	if err != nil {
		return nil, repeatable, broken(err)
	}
	return reply, repeatable, nil
}

// broken explains a connection that ended during a call. Errors of the leader's
// services have details, and pass unchanged.
func broken(err error) error {
	st, ok := status.FromError(err)
	if !ok || st.Code() != codes.Unavailable || len(st.Details()) > 0 {
		return err
	}
	return errBroken
}

// whileLeading returns a context that ends shortly after a node other than the one
// at address is known to lead. Otherwise, a leader that hangs or was cut off would
// block its callers for as long as they can wait.
func (s *Server) whileLeading(ctx context.Context, address string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.cfg.Sched.Go(func() {
		for {
			changed := s.cfg.Leadership.LeadershipChanged()
			if _, now := s.cfg.Leadership.Leader(); now != "" && now != address {
				changed = nil
				s.cfg.Sched.After(supersededGrace, func() { cancel(errSuperseded) })
			}
			if s.cfg.Sched.Wait(ctx, sched.Forever, changed) == sched.Ended {
				return
			}
		}
	})
	return ctx, func() { cancel(nil) }
}
