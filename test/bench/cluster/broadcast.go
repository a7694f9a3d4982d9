package main

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/posternhq/postern/internal/channel"
)

// broadcast is the minimal server that distributes configuration over gRPC. It sends opaque bytes to all of its
// streams, and the clients respond to each message. Its cost is the lower bound set by the machine and by grpc-go.
type broadcast struct {
	mu      sync.Mutex
	version uint64
	// first contains the messages that a new stream receives.
	first   [][]byte
	streams []grpc.ServerStream
}

func newBroadcast() *broadcast { return &broadcast{} }

// answerSize is roughly the size of an edge's acknowledgment.
const answerSize = 32

const bareMethod = "/bare.Broadcast/Subscribe"

func (b *broadcast) register(s *grpc.Server) {
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: "bare.Broadcast", HandlerType: (*any)(nil),
		Streams: []grpc.StreamDesc{{StreamName: "Subscribe", ServerStreams: true, ClientStreams: true,
			Handler: func(_ any, stream grpc.ServerStream) error {
				return b.serve(stream)
			}}},
	}, b)
}

func (b *broadcast) serve(stream grpc.ServerStream) error {
	if err := stream.RecvMsg(nil); err != nil {
		return err
	}
	b.mu.Lock()
	first := b.first
	b.mu.Unlock()
	for _, m := range first {
		if err := stream.SendMsg(m); err != nil {
			return err
		}
	}
	b.mu.Lock()
	b.streams = append(b.streams, stream)
	b.mu.Unlock()
	// Read and discard the client's responses.
	for stream.RecvMsg(nil) == nil {
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.streams = slices.DeleteFunc(b.streams, func(s grpc.ServerStream) bool { return s == stream })
	return nil
}

// set implements content. The body of /first contains the length-prefixed messages that new streams receive. The body
// of /change is a message that is sent to all streams immediately.
func (b *broadcast) set(what string, _ int, body []byte) (uint64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.version++
	switch what {
	case "/first":
		b.first = nil
		for len(body) > 0 {
			size, n := binary.Uvarint(body)
			if n <= 0 || size > uint64(len(body)-n) {
				return 0, errors.New("a message is incomplete")
			}
			message := body[n:][:size]
			body = body[n:][size:]
			// Only the last message of an update carries the version.
			version := uint64(0)
			if len(body) == 0 {
				version = b.version
			}
			b.first = append(b.first, numbered(version, message))
		}
	case "/change":
		message := numbered(b.version, body)
		var sending sync.WaitGroup
		for part := range slices.Chunk(b.streams, len(b.streams)/runtime.GOMAXPROCS(0)+1) {
			sending.Go(func() {
				for _, s := range part {
					// Ignore the error from a stream that has closed.
					_ = s.SendMsg(message)
				}
			})
		}
		sending.Wait()
	}
	return b.version, nil
}

// numbered returns a message that begins with a version.
func numbered(version uint64, message []byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, version), message...)
}

func readNumbered(head []byte) (version uint64, updates bool, err error) {
	if len(head) < 8 {
		return 0, false, errors.New("a message doesn't begin with its version")
	}
	version = binary.BigEndian.Uint64(head)
	return version, version > 0, nil
}

// bareOptions are the server options that Postern also uses to serve edges.
var bareOptions = []grpc.ServerOption{
	grpc.ForceServerCodecV2(asIs{}), grpc.ReadBufferSize(8 << 10),
	grpc.StaticStreamWindowSize(channel.Window), grpc.StaticConnWindowSize(channel.Window),
}

// asIs is a codec that sends bytes unchanged and discards received messages.
type asIs struct{}

func (asIs) Name() string                         { return "as-is" }
func (asIs) Unmarshal(mem.BufferSlice, any) error { return nil }
func (asIs) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// bare is the benchmark's baseline: a minimal gRPC server (see broadcast) that sends edges the same bytes
// as Postern does.
type bare struct {
	*served
	like   *postern
	change []byte
}

func (b *bare) name() string { return "bare" }

// fill copies the messages that Postern, with n APIs, sends to a new edge and after a change.
func (b *bare) fill(ctx context.Context, n int) error {
	if b.filled == n {
		return nil
	}
	first, change, err := b.like.record(ctx)
	if err != nil {
		return err
	}
	var all []byte
	for _, m := range first {
		all = append(binary.AppendUvarint(all, uint64(len(m))), m...)
	}
	b.change, b.filled = change, n
	_, err = b.post(ctx, "/first", 0, all)
	return err
}

func (b *bare) next(context.Context) (change func(context.Context) (uint64, error), err error) {
	return func(ctx context.Context) (uint64, error) { return b.post(ctx, "/change", 0, b.change) }, nil
}

func (b *bare) join(_ string, n int) (edges, error) {
	return watch(n, []string{b.address}, b.tls, protocol{
		method: bareMethod, first: []byte{0}, read: readNumbered,
		answer: func(int) ([]byte, error) { return make([]byte, answerSize), nil },
	}), nil
}
