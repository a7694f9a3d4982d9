// Package envelope defines what accompanies the message of every control-plane
// call: the account and region, the caller, the origin, and how fresh the answer
// has to be. This is gRPC metadata, written where a call arrives and forwarded to
// the leader with it.
//
// The package owns the metadata keys and the condition keys that policies derive
// from them. It does not check the values. Those who write them do: the gateway,
// the guard, and the interceptors of the node. Everything here is stateless.
package envelope

import (
	"context"
	"net/netip"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/dataplane/policy"
)

// Keys that any client may set.
const (
	Account     = "x-postern-account" // only under auth "none"; otherwise it is the caller's
	Region      = "x-postern-region"
	Consistency = "x-postern-consistency" // "stale"
	MinIndex    = "x-postern-min-index"
	RequestID   = "x-postern-request-id"
	Invocation  = "x-postern-invocation" // the same for all attempts of one call
)

// Keys that only a node may set.
const (
	AccessKey = "x-postern-access-key"
	Principal = "x-postern-principal" // ARN
	UserID    = "x-postern-user-id"
	Role      = "x-postern-role"   // SPIFFE id of a role of the cluster
	Source    = "x-postern-source" // address and port of the client
	Secure    = "x-postern-secure" // "true" if the call arrived over TLS
	UserAgent = "x-postern-user-agent"
	Forwarded = "x-postern-forwarded" // set by the node that forwards a call to the leader
)

// Trusted lists the keys that are removed from calls of clients.
var Trusted = []string{AccessKey, Principal, UserID, Role, Source, Secure, UserAgent, Forwarded}

// Keys in answers.
const (
	Version = "x-postern-version"
	Warning = "x-postern-warning"
)

// Account and region of a call that does not name them.
const (
	DefaultAccount = "123456789012"
	DefaultRegion  = "us-west-2"
)

// IsAccount reports whether s has the form of an account id: 12 digits.
func IsAccount(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return len(s) == 12
}

// IsRegion reports whether s has the form of a region name: up to 32 lower-case letters,
// digits and hyphens, without a hyphen at an end. Regions become DNS labels, names in
// certificates and parts of keys.
func IsRegion(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && (c != '-' || i == 0 || i == len(s)-1) {
			return false
		}
	}
	return s != "" && len(s) <= 32
}

type metadataKey struct{}

// With returns the context of an incoming call with this metadata, which must not change any
// more. Package metadata copies it for every reader, and a call has dozens of them. So
// whoever replaces the metadata of a call must use With, else Get returns the earlier values.
func With(ctx context.Context, md metadata.MD) context.Context {
	return Within(metadata.NewIncomingContext(ctx, md), md)
}

// Within is With for a context that has this very metadata already.
func Within(ctx context.Context, md metadata.MD) context.Context {
	return context.WithValue(ctx, metadataKey{}, md)
}

// Has reports whether With or Within made the context.
func Has(ctx context.Context) bool { return ctx.Value(metadataKey{}) != nil }

// Metadata returns the metadata of an incoming call. The caller must not modify it.
func Metadata(ctx context.Context) metadata.MD {
	md, ok := ctx.Value(metadataKey{}).(metadata.MD)
	if !ok {
		md, _ = metadata.FromIncomingContext(ctx)
	}
	return md
}

// As returns the context in which a service makes calls with metadata that it has kept of an earlier one.
func As(ctx context.Context, caller map[string]string) context.Context {
	md := metadata.New(caller)
	return metadata.NewOutgoingContext(With(ctx, md), md)
}

// ForCaller returns the context in which a service calls another one for its own caller. That is a
// new call, even if another node has forwarded the service's own: the guard judges it.
func ForCaller(ctx context.Context) context.Context {
	md := Metadata(ctx).Copy()
	delete(md, Forwarded)
	return metadata.NewOutgoingContext(ctx, md)
}

// Get returns the value of a key, in lower case, in an incoming call, or "" if there is none.
func Get(ctx context.Context, name string) string {
	var values []string
	if md, ok := ctx.Value(metadataKey{}).(metadata.MD); ok {
		values = md[name]
	} else {
		values = metadata.ValueFromIncomingContext(ctx, name)
	}
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// SetHeader adds a header to the answer of an incoming call. It ignores errors: tests of
// services have no transport.
func SetHeader(ctx context.Context, key, value string) {
	_ = grpc.SetHeader(ctx, metadata.MD{key: {value}})
}

// Describe sets the condition keys that depend on how a call arrived.
func Describe(ctx context.Context, r *policy.Request) {
	if from, err := netip.ParseAddrPort(Get(ctx, Source)); err == nil {
		r.SetAddr(policy.KeySourceIP, from.Addr().Unmap())
	}
	secure := "false"
	if Get(ctx, Secure) == "true" {
		secure = "true"
	}
	r.Set(policy.KeySecureTransport, secure)
	r.Set(policy.KeyUserAgent, Get(ctx, UserAgent))
	r.Set(policy.KeyRequestedRegion, Get(ctx, Region))
}

// Stream returns s with another context.
func Stream(ctx context.Context, s grpc.ServerStream) grpc.ServerStream {
	return carrying{s, ctx}
}

type carrying struct {
	grpc.ServerStream
	ctx context.Context
}

func (c carrying) Context() context.Context { return c.ctx }
