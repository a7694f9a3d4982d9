package rpc

import (
	"context"
	"runtime"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/sched"
	forwardingv1 "github.com/posternhq/postern/proto/postern/forwarding/v1"
)

// A follower forwards most writes on one long stream, on which many calls share a message. That saves an HTTP/2
// stream, its header frames and a check of the two nodes' identities for each write. forwarding.proto defines the
// protocol, followerstream.go and leaderstream.go implement its two ends, and this file has their common parts.
//
// No write depends on the stream. A write is a unary call whenever the stream is not open, is full, or is unsuitable
// for it. The stream carries only writes that the leader deduplicates, so they are simply repeated if it breaks.

const (
	// maxStreamCalls limits the calls on a stream that lack their result. It is part of the protocol.
	maxStreamCalls = 1024
	// streamPartBytes keeps a large write from delaying the others. A larger request is sent as a unary call, a
	// larger response is sent in parts, and a message takes no further call or result once it has this size.
	streamPartBytes = 32 << 10
)

// awaitBatch waits for the signal that there is something to send. It returns false if ctx ends first.
func awaitBatch(ctx context.Context, s sched.Scheduler, signal <-chan struct{}) bool {
	if s.Wait(ctx, sched.Forever, signal) == sched.Ended {
		return false
	}
	// The writes of a log entry finish together. Let those that are ready run first, so that they share a message.
	runtime.Gosched()
	return true
}

// encodeMetadata encodes the keys of md that may be forwarded.
func encodeMetadata(md metadata.MD) *forwardingv1.Metadata {
	size := 0
	for key, values := range md {
		for _, value := range values {
			size += len(key) + len(value)
		}
	}
	encoded := &forwardingv1.Metadata{Strings: make([]byte, 0, size), Lengths: make([]uint32, 0, 2*len(md))}
	for key, values := range md {
		if isTransportKey(key) {
			continue
		}
		for _, value := range values {
			encoded.Strings = append(append(encoded.Strings, key...), value...)
			encoded.Lengths = append(encoded.Lengths, uint32(len(key)), uint32(len(value)))
		}
	}
	return encoded
}

var errMalformedMetadata = status.Error(codes.Internal, "the metadata of a forwarded call is malformed")

func decodeMetadata(encoded *forwardingv1.Metadata) (metadata.MD, error) {
	rest := string(encoded.GetStrings())
	pairs := make([]string, len(encoded.GetLengths()))
	for i, length := range encoded.GetLengths() {
		if uint64(length) > uint64(len(rest)) {
			return nil, errMalformedMetadata
		}
		pairs[i], rest = rest[:length], rest[length:]
	}
	if rest != "" || len(pairs)%2 != 0 {
		return nil, errMalformedMetadata
	}
	md := make(metadata.MD, len(pairs)/2+1)
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if earlier := md[pairs[0]]; earlier != nil {
			md[pairs[0]] = append(earlier, pairs[1])
		} else {
			md[pairs[0]] = pairs[1:2:2]
		}
	}
	return md, nil
}
