package rpc

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/aws/partition"
)

// localize translates the partition of the ARNs in IAM and STS requests and responses. These services are
// global and store their ARNs in the partition "aws", whereas callers in another partition use that
// partition's ARNs. The translation is idempotent, so a forwarded request can be translated twice.
func (s *Server) localize(ctx context.Context, m *method, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if !strings.HasPrefix(info.FullMethod, "/postern.iam.") && !strings.HasPrefix(info.FullMethod, "/postern.sts.") {
		return s.forward(ctx, m, req, info, handler)
	}
	p := partition.Of(envelope.Get(ctx, envelope.Region))
	if p.ID == "aws" {
		return s.forward(ctx, m, req, info, handler)
	}
	if message, ok := req.(proto.Message); ok {
		req = translated(message, p.Global)
	}
	answer, err := s.forward(ctx, m, req, info, handler)
	if err != nil {
		return nil, err
	}
	return translated(answer.(proto.Message), p.Local), nil
}

// translated returns a copy of a message with change applied to every string.
func translated(m proto.Message, change func(string) string) proto.Message {
	out := proto.Clone(m)
	translate(out.ProtoReflect(), change)
	return out
}

func translate(m protoreflect.Message, change func(string) string) {
	for fd, value := range m.Range {
		switch {
		case fd.IsMap():
		case fd.IsList():
			for i := range value.List().Len() {
				if fd.Message() != nil {
					translate(value.List().Get(i).Message(), change)
				} else if fd.Kind() == protoreflect.StringKind {
					value.List().Set(i, protoreflect.ValueOfString(change(value.List().Get(i).String())))
				}
			}
		case fd.Message() != nil:
			translate(value.Message(), change)
		case fd.Kind() == protoreflect.StringKind:
			m.Set(fd, protoreflect.ValueOfString(change(value.String())))
		}
	}
}
