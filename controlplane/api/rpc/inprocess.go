package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
)

// Conn returns a connection to the services in this process. Calls go through the
// same chain as those over the network. Streams are not supported.
func (s *Server) Conn() grpc.ClientConnInterface { return inProcess{s} }

type inProcess struct{ s *Server }

// Invoke implements grpc.ClientConnInterface.
func (c inProcess) Invoke(ctx context.Context, name string, args, reply any, opts ...grpc.CallOption) error {
	m := c.s.methods[name]
	if m == nil {
		return status.Errorf(codes.Unimplemented, "unknown method %s", name)
	}
	// The metadata may be modified, because FromOutgoingContext returns a copy.
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	stream := &headers{method: name}
	ctx = envelope.With(ctx, outgoing)
	ctx = grpc.NewContextWithServerTransportStream(ctx, stream)
	decode := func(into any) error {
		// Handlers may keep parts of a request, so they get a copy of the caller's
		// message.
		proto.Merge(into.(proto.Message), args.(proto.Message))
		return nil
	}
	resp, err := m.desc.Handler(m.service.impl, ctx, decode, c.s.chain)
	for _, opt := range opts {
		switch o := opt.(type) {
		case grpc.HeaderCallOption:
			*o.HeaderAddr = stream.header
		case grpc.TrailerCallOption:
			*o.TrailerAddr = stream.trailer
		}
	}
	if err != nil {
		// Convert the error to a plain gRPC status, so that in-process callers see the same error as
		// callers over the network.
		return statusOf(err).Err()
	}
	proto.Merge(reply.(proto.Message), resp.(proto.Message))
	return nil
}

// statusOf returns the status that a gRPC server sends for a handler's error.
func statusOf(err error) *status.Status {
	if st, ok := status.FromError(err); ok {
		return st
	}
	return status.FromContextError(err)
}

// NewStream implements grpc.ClientConnInterface.
func (c inProcess) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unimplemented, "the in-process connection carries unary calls only")
}

// headers collects what a handler sets with grpc.SetHeader. A call has one
// handler goroutine, so there is nothing to lock.
type headers struct {
	method          string
	header, trailer metadata.MD
}

func (h *headers) Method() string { return h.method }

func (h *headers) SetHeader(md metadata.MD) error {
	if h.header == nil {
		// No copy is needed, because handlers create new metadata for each call.
		h.header = md
		return nil
	}
	h.header = metadata.Join(h.header, md)
	return nil
}

func (h *headers) SendHeader(md metadata.MD) error { return h.SetHeader(md) }

func (h *headers) SetTrailer(md metadata.MD) error {
	h.trailer = metadata.Join(h.trailer, md)
	return nil
}
