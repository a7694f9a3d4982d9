package rpc

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/sched"
	forwardingv1 "github.com/posternhq/postern/proto/postern/forwarding/v1"
)

// ForwardingServer returns the service that receives the streams of followers. Only nodes may be allowed to call it.
// Each write passes through authenticate, which may be nil, and then through the Server's chain, like a unary call.
//
// If an interceptor cancels the context of a stream, the stream finishes its calls and then ends.
func (s *Server) ForwardingServer(authenticate grpc.UnaryServerInterceptor) forwardingv1.ForwardingServer {
	f := &forwardingServer{methods: s.methods, sched: s.cfg.Sched, chain: s.chain}
	if authenticate != nil {
		f.chain = func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
			return authenticate(ctx, req, info, func(ctx context.Context, req any) (any, error) {
				return s.chain(ctx, req, info, handler)
			})
		}
	}
	return f
}

type forwardingServer struct {
	forwardingv1.UnimplementedForwardingServer
	methods map[string]*method
	sched   sched.Scheduler
	chain   grpc.UnaryServerInterceptor
}

// Write implements forwardingv1.ForwardingServer.
func (f *forwardingServer) Write(stream forwardingv1.Forwarding_WriteServer) error {
	if err := stream.Send(&forwardingv1.WriteResponse{}); err != nil {
		return err
	}
	l := &leaderStream{
		server:  f,
		stream:  stream,
		workers: workers{sched: f.sched},
		changed: make(chan struct{}, 1),
		running: map[uint64]context.CancelFunc{},
	}
	defer l.workers.close()
	f.sched.Go(func() { l.fail(l.receiveCalls()) })
	return l.sendResults()
}

// streamedHeaders collects the response headers of a call that has arrived on a stream.
type streamedHeaders struct{ headers }

func isStreamed(ctx context.Context) bool {
	_, ok := grpc.ServerTransportStreamFromContext(ctx).(*streamedHeaders)
	return ok
}

// serve runs one call.
func (f *forwardingServer) serve(ctx context.Context, call *forwardingv1.Call) *forwardingv1.Result {
	set := &streamedHeaders{headers{method: call.GetMethod()}}
	body, err := f.invoke(grpc.NewContextWithServerTransportStream(ctx, set), call)
	if err != nil {
		failure := statusOf(err).Proto()
		failure.Message = strings.ToValidUTF8(failure.GetMessage(), "\uFFFD")
		// Only invalid UTF-8 makes Marshal fail.
		body, _ = proto.Marshal(failure)
	}
	return &forwardingv1.Result{Id: call.GetId(), Body: body, Failed: err != nil, Header: encodeMetadata(set.header)}
}

// invoke returns the encoded response of a call. Its own errors have the codes that a gRPC server uses.
func (f *forwardingServer) invoke(ctx context.Context, call *forwardingv1.Call) ([]byte, error) {
	m := f.methods[call.GetMethod()]
	if m == nil || !m.appliesOnce() {
		return nil, status.Errorf(codes.Unimplemented, "the leader knows no AWS write operation %s", call.GetMethod())
	}
	md, err := decodeMetadata(call.GetMetadata())
	if err != nil {
		return nil, err
	}
	md[envelope.Forwarded] = forwardedMark
	decode := func(into any) error {
		if err := proto.Unmarshal(call.GetRequest(), into.(proto.Message)); err != nil {
			return status.Errorf(codes.Internal, "decode the forwarded request: %v", err)
		}
		return nil
	}
	response, err := m.desc.Handler(m.service.impl, envelope.With(ctx, md), decode, f.chain)
	if err != nil {
		return nil, err
	}
	body, err := proto.Marshal(response.(proto.Message))
	if err != nil {
		return nil, status.Errorf(codes.Internal, "encode the response: %v", err)
	}
	if len(body) > channel.MaxMessage {
		return nil, status.Errorf(codes.ResourceExhausted, "the response exceeds %d bytes", channel.MaxMessage)
	}
	return body, nil
}

// leaderStream is the leader's end of a stream of writes.
type leaderStream struct {
	server  *forwardingServer
	stream  forwardingv1.Forwarding_WriteServer
	workers workers
	// changed signals that unsent may have an element, or that the stream has failed.
	changed chan struct{}

	mu      sync.Mutex
	running map[uint64]context.CancelFunc
	unsent  []*forwardingv1.Result
	// closed is true once no further call may start. If failure is set too, no further result is sent.
	closed  bool
	failure error
}

// receiveCalls starts and cancels calls until the stream ends. It never waits for a call.
func (l *leaderStream) receiveCalls() error {
	// Calls need the follower's certificate from the stream's context, and must continue while the stream drains.
	ctx := context.WithoutCancel(l.stream.Context())
	for {
		batch, err := l.stream.Recv()
		if err != nil {
			return status.Errorf(codes.Canceled, "receive forwarded writes: %v", err)
		}
		for _, call := range batch.GetCalls() {
			if err := l.start(ctx, call); err != nil {
				return err
			}
		}
		for _, id := range batch.GetCanceled() {
			l.cancel(id)
		}
	}
}

func (l *leaderStream) start(parent context.Context, call *forwardingv1.Call) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return nil
	case len(l.running)+len(l.unsent) >= maxStreamCalls:
		return status.Errorf(codes.ResourceExhausted, "the stream has more than %d calls in flight", maxStreamCalls)
	case l.running[call.GetId()] != nil:
		return status.Errorf(codes.InvalidArgument, "two calls have the ID %d", call.GetId())
	}
	ctx, cancel := l.callContext(parent, time.Duration(call.GetTimeoutNanos()))
	l.running[call.GetId()] = cancel
	l.workers.start(func() {
		defer cancel()
		l.finish(l.server.serve(ctx, call))
	})
	return nil
}

func (l *leaderStream) callContext(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(parent)
	}
	return sched.WithTimeout(parent, l.server.sched, timeout, nil)
}

func (l *leaderStream) cancel(id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cancel := l.running[id]; cancel != nil {
		cancel()
	}
}

func (l *leaderStream) finish(result *forwardingv1.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.running, result.GetId())
	if l.failure == nil {
		l.unsent = append(l.unsent, result)
	}
	sched.Signal(l.changed)
}

// fail cancels all calls, because their results cannot be delivered.
func (l *leaderStream) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.closed = true
	l.failure = err
	l.unsent = nil
	for _, cancel := range l.running {
		cancel()
	}
	sched.Signal(l.changed)
}

// sendResults returns when the stream has drained or failed, and no call is running.
func (l *leaderStream) sendResults() error {
	ctx := l.stream.Context()
	draining := false
	for {
		startsDraining := !awaitBatch(ctx, l.server.sched, l.changed)
		if startsDraining {
			ctx = context.WithoutCancel(ctx)
			draining = true
		}
		if results := l.takeBatch(); len(results) > 0 || startsDraining {
			if err := l.stream.Send(&forwardingv1.WriteResponse{Results: results, Draining: draining}); err != nil {
				l.fail(err)
			}
		}
		if done, err := l.closeIfDone(draining); done {
			return err
		}
	}
}

// takeBatch returns the results for the next message. The rest of a large result moves to the end of the queue.
func (l *leaderStream) takeBatch() []*forwardingv1.Result {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch := make([]*forwardingv1.Result, 0, len(l.unsent))
	for size := 0; size < streamPartBytes && len(batch) < len(l.unsent); {
		result := l.unsent[len(batch)]
		if body := result.GetBody(); len(body) > streamPartBytes {
			result.Body = body[streamPartBytes:]
			l.unsent = append(l.unsent, result)
			result = &forwardingv1.Result{Id: result.GetId(), Body: body[:streamPartBytes], Partial: true}
		}
		batch = append(batch, result)
		size += len(result.GetBody()) + len(result.GetHeader().GetStrings())
	}
	l.unsent = slices.Delete(l.unsent, 0, len(batch))
	if len(l.unsent) > 0 {
		sched.Signal(l.changed)
	}
	return batch
}

// closeIfDone closes a draining or failed stream that has no call left.
func (l *leaderStream) closeIfDone(draining bool) (done bool, failure error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.running) > 0 || len(l.unsent) > 0 {
		return false, nil
	}
	l.closed = l.closed || draining
	return l.closed, l.failure
}
