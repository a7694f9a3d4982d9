package service

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Caller describes who makes a call, for which account and region, and how the call arrived.
type Caller struct {
	Account, Region string
	ARN, UserID     string
	RequestID       string
	// AccessKeyID is empty for unsigned calls. Source is the client's IP address and port.
	AccessKeyID, Source, UserAgent string
	// ClientToken carries the client token for operations whose AWS request has no field for it.
	ClientToken string
}

// CallerOf reads the caller from the request's metadata.
func CallerOf(ctx context.Context) Caller {
	md := envelope.Metadata(ctx)
	c := Caller{
		Account:   cmp.Or(lastMetadataValue(md, envelope.Account), envelope.DefaultAccount),
		Region:    cmp.Or(lastMetadataValue(md, envelope.Region), envelope.DefaultRegion),
		RequestID: lastMetadataValue(md, envelope.RequestID),

		AccessKeyID: lastMetadataValue(md, envelope.AccessKey),
		Source:      lastMetadataValue(md, envelope.Source),
		UserAgent:   lastMetadataValue(md, envelope.UserAgent),
		ClientToken: lastMetadataValue(md, "idempotency_key"),
	}
	if c.ARN = lastMetadataValue(md, envelope.Principal); c.ARN != "" {
		c.UserID = lastMetadataValue(md, envelope.UserID)
		return c
	}
	c.ARN, c.UserID = identity.AnyoneNames(c.Account)
	c.ARN = partition.Of(c.Region).Local(c.ARN)
	return c
}

func lastMetadataValue(md metadata.MD, key string) string {
	if values := md[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// validate rejects a call whose account or region is malformed. Package awshttp never sends such calls, but
// gRPC clients set the metadata themselves. Storing even one record with a malformed region would cause
// errors in all code that builds names from that region.
func (c Caller) validate() error {
	switch {
	case !envelope.IsAccount(c.Account):
		return apierr.BadRequest("Invalid %s: %q is not 12 digits", envelope.Account, c.Account)
	case !envelope.IsRegion(c.Region):
		return apierr.BadRequest("Invalid %s: %q is not a region", envelope.Region, c.Region)
	}
	return nil
}

// Key returns the state key for the record of type t with the given ID, in the caller's account and region.
func (c Caller) Key(t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: c.Account, Region: c.Region, ID: id}
}

// activeAccessKeyRecord returns the record, in v, of the access key that a call was made with. It returns nil if the
// call has no key or if authentication is off. The key may be deleted after the call was authorized and
// before it is executed. Such a call must fail, rather than be treated as a call by the root user.
func activeAccessKeyRecord(ctx context.Context, cfg Config, v *state.View) (*statev1.Record, error) {
	id := envelope.Get(ctx, envelope.AccessKey)
	if !cfg.Guarded || id == "" {
		return nil, nil
	}
	h, status := identity.Find(v, id, cfg.Now())
	if status != identity.Active {
		return nil, apierr.New(apierr.KindUnauthenticated, unknownKeyErrorCode(ctx),
			"The security token included in the request is invalid.")
	}
	if h.Session != nil {
		return v.Get(identity.SessionKey(id)), nil
	}
	return v.Get(identity.AccessKeyKey(id)), nil
}

// unknownKeyErrorCode returns the error code for an unknown access key. The code depends on the protocol of the
// called service: EC2 uses "AuthFailure", for example.
func unknownKeyErrorCode(ctx context.Context) string {
	method, _ := grpc.Method(ctx)
	name, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	// protocol stays nil for Postern's own services, which use the error codes of REST-JSON.
	var protocol *awsv1.Protocol
	if d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name)); err == nil {
		protocol, _ = proto.GetExtension(d.Options(), awsv1.E_Protocol).(*awsv1.Protocol)
	}
	switch protocol.GetKind() {
	case awsv1.Protocol_KIND_QUERY, awsv1.Protocol_KIND_REST_XML:
		return "InvalidClientTokenId"
	case awsv1.Protocol_KIND_EC2_QUERY:
		return "AuthFailure"
	}
	return "UnrecognizedClientException"
}

// CheckAccessKey returns an error if the access key of a call is no longer valid in v. View, Change and Commit
// check this themselves. CheckAccessKey is for long-running reads that fetch newer Views while they wait, because
// the key may be deleted in the meantime.
func CheckAccessKey(ctx context.Context, cfg Config, v *state.View) error {
	_, err := activeAccessKeyRecord(ctx, cfg, v)
	return err
}
