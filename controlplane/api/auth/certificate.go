package auth

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// restricted lists the services that only the holders of certain certificates may call.
var restricted = []struct {
	prefix string
	roles  []pki.Role
}{
	{"/postern.cluster.v1.Peer/", []pki.Role{pki.RoleServer}},
	{"/postern.forwarding.v1.Forwarding/", []pki.Role{pki.RoleServer}},
	{"/postern.sync.v1.EdgeSync/", []pki.Role{pki.RoleEdge, pki.RoleDNS}},
	{"/postern.sync.v1.ServiceRelay/", []pki.Role{pki.RoleEdge}},
}

// RoleOf returns the role and the id in the caller's verified certificate. ok is false if it has
// none.
func RoleOf(ctx context.Context) (role pki.Role, id string, ok bool) {
	return pki.RoleOf(tlsStateOf(ctx))
}

// tlsStateOf returns the zero value for a call without TLS.
func tlsStateOf(ctx context.Context) tls.ConnectionState {
	var info credentials.TLSInfo
	if p, found := peer.FromContext(ctx); found {
		info, _ = p.AuthInfo.(credentials.TLSInfo)
	}
	return info.State
}

// CheckRevoked returns an error if the caller's certificate was revoked after it had been issued.
func (g *Guard) CheckRevoked(ctx context.Context) error {
	role, id, ok := RoleOf(ctx)
	if !ok {
		return nil
	}
	at := g.cfg.Latest().Settings().GetRevoked()[string(role)+"/"+id]
	if at == 0 || pki.Issued(tlsStateOf(ctx).PeerCertificates[0]).Unix() > at {
		return nil
	}
	return status.Errorf(codes.PermissionDenied,
		"the certificate of %s %s was revoked at %s (postern admin revoke): issue another one",
		role, id, time.Unix(at, 0).UTC().Format(time.RFC3339))
}

func certified(ctx context.Context) bool {
	_, _, ok := RoleOf(ctx)
	return ok
}

// checkRole authorizes a call by the role in the caller's certificate. Nodes may call everything, because
// the calls that they forward were authorized on arrival. When authentication is on, an edge or DNS server
// may only call the services in restricted and remove its own registrations (places). req is nil for a
// stream.
func (g *Guard) checkRole(ctx context.Context, method string, req any) error {
	role, _, known := RoleOf(ctx)
	// Check for a revoked certificate only on unary calls. For streams, Server.authorizeSubscription does
	// it, so that it can tell the edge or DNS server that it was removed.
	if req != nil {
		if err := g.CheckRevoked(ctx); err != nil {
			return err
		}
	}
	for _, r := range restricted {
		if !strings.HasPrefix(method, r.prefix) {
			continue
		}
		if known && slices.Contains(r.roles, role) {
			return nil
		}
		return status.Errorf(codes.PermissionDenied, "%s requires a certificate of role %v", method, r.roles)
	}
	if g.cfg.Open || !known || role == pki.RoleServer || strings.HasPrefix(method, "/grpc.health.v1.Health/") {
		return nil
	}
	if r, is := req.(*adminv1.RemovePlaceRequest); is && ownsPlaces(ctx, g.cfg.Latest(), r) {
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "a certificate of role %s may not call %s", role, method)
}

// ownsPlaces reports whether a request removes only places that belong to the caller's certificate. The members of
// a group share their certificate, so a member must also name its instance, which other members do not know.
func ownsPlaces(ctx context.Context, v *state.View, req *adminv1.RemovePlaceRequest) bool {
	if GroupOf(ctx) != "" {
		return req.GetInstance() != ""
	}
	_, id, _ := RoleOf(ctx)
	place := v.Get(state.Key{Type: statev1.Type_TYPE_PLACE, ID: req.GetId()}).GetPlace()
	return place.GetCarrier() == id || place == nil && req.GetId() == id
}

// GroupOf returns the name of the group in the caller's verified certificate, or "" if it names no group.
func GroupOf(ctx context.Context) string {
	if !certified(ctx) {
		return ""
	}
	return pki.GroupOf(tlsStateOf(ctx).PeerCertificates[0])
}

// CheckPlaces authorizes a subscription to snapshots. An edge may subscribe only to edge snapshots, and a
// DNS server only to DNS snapshots. carrier, the ID that the subscribing process claims, must be the ID in
// its certificate, unless that is a group credential.
func CheckPlaces(ctx context.Context, domain syncv1.Domain, carrier string) error {
	want := pki.RoleEdge
	if domain == syncv1.Domain_DOMAIN_DNS {
		want = pki.RoleDNS
	}
	member := GroupOf(ctx) != "" && pki.ValidID(carrier)
	if role, id, ok := RoleOf(ctx); !ok || role != want || id != carrier && !member {
		return status.Errorf(codes.PermissionDenied, "the certificate does not belong to %s %q", want, carrier)
	}
	return nil
}

// stamp writes a call's origin into its metadata: the client's address, certificate role, user agent and
// use of TLS. A call that another node forwards already carries these values and is left unchanged. Values
// that any other client supplies for these keys are removed.
func stamp(ctx context.Context, md metadata.MD) {
	role, id, known := RoleOf(ctx)
	if known && role == pki.RoleServer && len(md[envelope.Forwarded]) > 0 {
		return
	}
	for _, key := range envelope.Trusted {
		delete(md, key)
	}
	if known {
		md[envelope.Role] = []string{pki.Name(role, id)}
	}
	if p, ok := peer.FromContext(ctx); ok {
		if p.Addr != nil {
			md[envelope.Source] = []string{p.Addr.String()}
		}
		if _, secure := p.AuthInfo.(credentials.TLSInfo); secure {
			md[envelope.Secure] = []string{"true"}
		}
	}
	if region := md[envelope.Region]; len(region) == 0 || region[len(region)-1] == "" {
		// Set the default region now, so that policies that test the region can see it.
		md[envelope.Region] = []string{envelope.DefaultRegion}
	}
	if agent := md["user-agent"]; len(agent) > 0 {
		md[envelope.UserAgent] = agent[:1:1]
	}
}

// origin returns the context of a gRPC call with metadata that records the call's origin, such as the
// client's address. On servers that use Tap, that metadata was already added when the headers arrived.
func origin(ctx context.Context) context.Context {
	if envelope.Has(ctx) {
		return ctx
	}
	// FromIncomingContext returns a copy with lower-case keys.
	md, _ := metadata.FromIncomingContext(ctx)
	if md == nil {
		md = metadata.MD{}
	}
	stamp(ctx, md)
	return envelope.With(ctx, md)
}
