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

// services is the RPC server of a process.
type services interface {
	// call answers a call. It runs in a task of the process.
	call(ctx context.Context, method string, in, out proto.Message, header *metadata.MD) error
	// stream serves a stream until it ends.
	stream(method string, s grpc.ServerStream) error
}

// channel simulates a gRPC connection between two processes. Faults treat each call as a separate network
// connection.
type channel struct {
	lab  *cluster
	from *process
	to   string
}

var errUnreachable = status.Error(codes.Unavailable, "connection refused")

func (c channel) connect() (*conn, services) {
	m := c.lab.running(c.to)
	if m == nil {
		return nil, nil
	}
	return c.lab.network.connect(c.from, m.process), m.serves
}

// overhead is the assumed size of a message's headers, in bytes. It also serves as the whole size of
// messages whose content is small.
const overhead = 100

// sizeOf returns the size of a message, which matters only on rate-limited links.
func sizeOf(m any) int {
	if p, ok := m.(proto.Message); ok {
		return overhead + proto.Size(p)
	}
	return overhead
}

// exchange simulates one request and response on a connection: it runs serve in the remote process, and
// waits until the response arrives.
func (l *cluster) exchange(ctx context.Context, link *conn, bytes int, serve func(ctx context.Context)) error {
	from, to := link.ends[0], link.ends[1]
	done, lost := make(chan struct{}), make(chan struct{})
	serving, stop := context.WithCancel(context.Background())
	link.lost[0] = func() { close(lost) }
	link.lost[1] = stop
	link.send(0, bytes, func() {
		to.begin(func() {
			serve(serving)
			link.send(1, overhead, func() { close(done) })
		})
	})
	switch from.Wait(ctx, sched.Forever, done, lost) {
	case 0:
		link.close()
		return nil
	case 1:
		return status.Error(codes.Unavailable, "connection reset")
	}
	link.lost[0] = nil
	// Tell the server that the client has stopped waiting.
	link.send(0, overhead, func() { stop(); link.close() })
	return context.Cause(ctx)
}

// Invoke implements grpc.ClientConnInterface.
func (c channel) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	link, to := c.connect()
	if link == nil {
		c.from.Wait(ctx, nearest)
		return errUnreachable
	}
	out, _ := metadata.FromOutgoingContext(ctx)
	in := proto.Clone(args.(proto.Message))
	answer := reply.(proto.Message).ProtoReflect().New().Interface()
	var header metadata.MD
	var failed error
	err := c.lab.exchange(ctx, link, overhead, func(ctx context.Context) {
		failed = to.call(metadata.NewOutgoingContext(ctx, out), method, in, answer, &header)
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
func (c channel) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	link, to := c.connect()
	if link == nil {
		c.from.Wait(ctx, nearest)
		return nil, errUnreachable
	}
	out, _ := metadata.FromOutgoingContext(ctx)
	serving, stop := context.WithCancel(metadata.NewIncomingContext(context.Background(), out))
	client := &half{ctx: ctx, link: link, end: 0, news: make(chan struct{}, 1)}
	server := &half{ctx: serving, link: link, end: 1, news: make(chan struct{}, 1), stop: stop}
	client.other, server.other = server, client
	reset := status.Error(codes.Unavailable, "connection reset")
	link.lost[0] = func() { client.finish(reset) }
	link.lost[1] = func() { server.finish(reset) }
	link.send(0, overhead, func() {
		link.ends[1].begin(func() {
			err := to.stream(method, server)
			if err == nil {
				err = io.EOF
			}
			stop()
			link.send(1, overhead, func() {
				client.finish(err)
				link.close()
			})
		})
	})
	// Start a task that notifies the server when the client cancels the stream.
	c.from.Go(func() {
		c.from.Wait(ctx, sched.Forever)
		if client.over == nil {
			client.finish(status.FromContextError(ctx.Err()).Err())
			link.send(0, overhead, func() {
				server.finish(status.Error(codes.Canceled, "the client cancelled the call"))
				link.close()
			})
		}
	})
	return client, nil
}

// half is one end of a stream.
type half struct {
	ctx   context.Context
	link  *conn
	end   int
	other *half
	stop  func()
	// news signals new messages. Its capacity is 1.
	news  chan struct{}
	inbox []proto.Message
	over  error
}

func (h *half) finish(err error) {
	if h.over != nil {
		return
	}
	h.over = err
	if h.stop != nil {
		h.stop()
	}
	h.tell()
}

func (h *half) tell() {
	select {
	case h.news <- struct{}{}:
	default:
	}
}

func (h *half) Context() context.Context { return h.ctx }

// SendMsg never blocks, because the stream protocols limit the data in flight themselves.
func (h *half) SendMsg(m any) error {
	if h.over != nil {
		return errors.Join(io.EOF, h.over)
	}
	message := m.(proto.Message)
	bytes := overhead
	if h.link.net.link(h.link.ends[h.end].name, h.link.ends[1-h.end].name).rate > 0 {
		bytes = sizeOf(m)
	}
	h.link.send(h.end, bytes, func() {
		h.other.inbox = append(h.other.inbox, message)
		h.other.tell()
	})
	return nil
}

func (h *half) RecvMsg(m any) error {
	p := h.link.ends[h.end]
	for len(h.inbox) == 0 {
		if h.over != nil {
			return h.over
		}
		if p.Wait(h.ctx, sched.Forever, h.news) == sched.Ended && len(h.inbox) == 0 {
			if h.over == nil {
				return status.FromContextError(h.ctx.Err()).Err()
			}
			return h.over
		}
	}
	next := h.inbox[0]
	h.inbox = h.inbox[1:]
	proto.Merge(m.(proto.Message), next)
	return nil
}

func (h *half) CloseSend() error             { return nil }
func (h *half) Header() (metadata.MD, error) { return nil, nil }
func (h *half) Trailer() metadata.MD         { return nil }
func (h *half) SetHeader(metadata.MD) error  { return nil }
func (h *half) SendHeader(metadata.MD) error { return nil }
func (h *half) SetTrailer(metadata.MD)       {}
