package sim

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/sched"
)

// rpcServer is the RPC server of a process.
type rpcServer interface {
	// serveUnary answers a call. It runs in a task of the process.
	serveUnary(ctx context.Context, method string, in, out proto.Message, header *metadata.MD) error
	// serveStream serves a stream until it ends.
	serveStream(method string, s grpc.ServerStream) error
}

// grpcChannel simulates a gRPC connection between two processes. Faults treat each call as a separate network
// connection.
type grpcChannel struct {
	cluster *cluster
	from    *process
	to      string
}

var errUnreachable = status.Error(codes.Unavailable, "connection refused")

func (c grpcChannel) connect() (*conn, rpcServer) {
	m := c.cluster.runningMember(c.to)
	if m == nil {
		return nil, nil
	}
	return c.cluster.network.connect(c.from, m.process), m.server
}

// headerBytes is the assumed size of a message's headers, in bytes. It also serves as the whole size of
// messages whose content is small.
const headerBytes = 100

// sizeOf returns the size of a message, which matters only on rate-limited links.
func sizeOf(m any) int {
	if p, ok := m.(proto.Message); ok {
		return headerBytes + proto.Size(p)
	}
	return headerBytes
}

// messageSizes holds the bytes of one round trip.
type messageSizes struct{ request, response int }

var smallMessages = messageSizes{headerBytes, headerBytes}

// roundTrip simulates one request and response on a connection: it runs serve in the remote process, and
// waits until the response arrives.
func (l *cluster) roundTrip(ctx context.Context, link *conn, sizes messageSizes, serve func(ctx context.Context)) error {
	from, to := link.ends[0], link.ends[1]
	done, lost := make(chan struct{}), make(chan struct{})
	serving, stop := context.WithCancel(context.Background())
	link.onReset[0] = func() { close(lost) }
	link.onReset[1] = stop
	link.send(0, sizes.request, func() {
		to.startTask(func() {
			serve(serving)
			link.send(1, sizes.response, func() { close(done) })
		})
	})
	switch from.Wait(ctx, sched.Forever, done, lost) {
	case 0:
		link.close()
		return nil
	case 1:
		return status.Error(codes.Unavailable, "connection reset")
	}
	link.onReset[0] = nil
	// Tell the server that the client has stopped waiting.
	link.send(0, headerBytes, func() { stop(); link.close() })
	return context.Cause(ctx)
}

// Invoke implements grpc.ClientConnInterface.
func (c grpcChannel) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	link, to := c.connect()
	if link == nil {
		c.from.Wait(ctx, minLatency)
		return errUnreachable
	}
	out, _ := metadata.FromOutgoingContext(ctx)
	in := proto.Clone(args.(proto.Message))
	answer := reply.(proto.Message).ProtoReflect().New().Interface()
	var header metadata.MD
	var failed error
	err := c.cluster.roundTrip(ctx, link, smallMessages, func(ctx context.Context) {
		failed = to.serveUnary(metadata.NewOutgoingContext(ctx, out), method, in, answer, &header)
	})
	if err != nil {
		if _, ok := status.FromError(err); !ok {
			err = status.FromContextError(err).Err()
		}
		return err
	}
	for _, opt := range opts {
		if h, ok := opt.(grpc.HeaderCallOption); ok {
			*h.HeaderAddr = header
		}
	}
	if failed != nil {
		return failed
	}
	proto.Merge(reply.(proto.Message), answer)
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (c grpcChannel) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	link, to := c.connect()
	if link == nil {
		c.from.Wait(ctx, minLatency)
		return nil, errUnreachable
	}
	out, _ := metadata.FromOutgoingContext(ctx)
	serving, stop := context.WithCancel(metadata.NewIncomingContext(context.Background(), out))
	client := &streamEnd{ctx: ctx, link: link, side: 0, wakeup: make(chan struct{}, 1)}
	server := &streamEnd{ctx: serving, link: link, side: 1, wakeup: make(chan struct{}, 1), stop: stop}
	client.peer, server.peer = server, client
	reset := status.Error(codes.Unavailable, "connection reset")
	link.onReset[0] = func() { client.finish(reset) }
	link.onReset[1] = func() { server.finish(reset) }
	link.send(0, headerBytes, func() {
		link.ends[1].startTask(func() {
			err := to.serveStream(method, server)
			if err == nil {
				err = io.EOF
			}
			stop()
			link.send(1, headerBytes, func() {
				client.finish(err)
				link.close()
			})
		})
	})
	// Start a task that notifies the server when the client cancels the stream.
	c.from.Go(func() {
		c.from.Wait(ctx, sched.Forever)
		if client.err == nil {
			client.finish(status.FromContextError(ctx.Err()).Err())
			link.send(0, headerBytes, func() {
				server.finish(status.Error(codes.Canceled, "the client cancelled the call"))
				link.close()
			})
		}
	})
	return client, nil
}

// streamEnd is one end of a stream.
type streamEnd struct {
	ctx  context.Context
	link *conn
	side int
	peer *streamEnd
	stop func()
	// wakeup signals new messages. Its capacity is 1.
	wakeup chan struct{}
	inbox  []proto.Message
	err    error
}

func (h *streamEnd) finish(err error) {
	if h.err != nil {
		return
	}
	h.err = err
	if h.stop != nil {
		h.stop()
	}
	h.notify()
}

func (h *streamEnd) notify() {
	select {
	case h.wakeup <- struct{}{}:
	default:
	}
}

func (h *streamEnd) Context() context.Context { return h.ctx }

// SendMsg never blocks, because the stream protocols limit the data in flight themselves.
func (h *streamEnd) SendMsg(m any) error {
	if h.err != nil {
		return errors.Join(io.EOF, h.err)
	}
	message := m.(proto.Message)
	bytes := headerBytes
	if h.link.net.faultsBetween(h.link.ends[h.side].name, h.link.ends[1-h.side].name).rate > 0 {
		bytes = sizeOf(m)
	}
	h.link.send(h.side, bytes, func() {
		h.peer.inbox = append(h.peer.inbox, message)
		h.peer.notify()
	})
	return nil
}

func (h *streamEnd) RecvMsg(m any) error {
	p := h.link.ends[h.side]
	for len(h.inbox) == 0 {
		if h.err != nil {
			return h.err
		}
		if p.Wait(h.ctx, sched.Forever, h.wakeup) == sched.Ended && len(h.inbox) == 0 {
			if h.err == nil {
				return status.FromContextError(h.ctx.Err()).Err()
			}
			return h.err
		}
	}
	next := h.inbox[0]
	h.inbox = h.inbox[1:]
	proto.Merge(m.(proto.Message), next)
	return nil
}

func (h *streamEnd) CloseSend() error             { return nil }
func (h *streamEnd) Header() (metadata.MD, error) { return nil, nil }
func (h *streamEnd) Trailer() metadata.MD         { return nil }
func (h *streamEnd) SetHeader(metadata.MD) error  { return nil }
func (h *streamEnd) SendHeader(metadata.MD) error { return nil }
func (h *streamEnd) SetTrailer(metadata.MD)       {}
