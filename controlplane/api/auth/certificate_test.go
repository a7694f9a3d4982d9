package auth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// gRPC clients cannot choose their identity: only the node tells the services who the caller is.
func TestClientsDoNotNameThemselves(t *testing.T) {
	forged := envelope.Trusted
	md := metadata.Pairs(envelope.Account, "111122223333")
	for _, key := range forged {
		md.Set(key, "forged")
	}
	arrived := metadata.NewIncomingContext(t.Context(), md)
	unseen := origin(arrived)
	admitted, err := New(Config{Open: true}).Tap(arrived, &tap.Info{Header: md}) // changes md
	if err != nil {
		t.Fatal(err)
	}
	for _, ctx := range []context.Context{unseen, admitted, origin(admitted)} {
		raw, _ := metadata.FromIncomingContext(ctx)
		for _, key := range forged {
			if got := envelope.Get(ctx, key); got != "" || len(raw[key]) > 0 {
				t.Errorf("%s is %q and %q", key, got, raw[key])
			}
		}
		// A call without a region gets the default one before it is authorized.
		if got := envelope.Get(ctx, envelope.Region); got != envelope.DefaultRegion {
			t.Errorf("region %q", got)
		}
		if got := envelope.Get(ctx, envelope.Account); got != "111122223333" {
			t.Errorf("account %q", got)
		}
	}
	// An empty region name also counts as no region: the services treat it as the default region.
	md = metadata.Pairs(envelope.Region, "eu-west-1", envelope.Region, "")
	if got := envelope.Get(origin(metadata.NewIncomingContext(t.Context(), md)), envelope.Region); got != envelope.DefaultRegion {
		t.Errorf("region %q", got)
	}
}

// with returns the context of a call over a connection with the certificate of a role.
func (w *world) with(role pki.Role, id string, units ...string) context.Context {
	w.t.Helper()
	certificate, err := w.ca.Identity(role, id)
	if err != nil {
		w.t.Fatal(err)
	}
	file, _, _ := certificate.Files()
	text, err := os.ReadFile(file)
	if err != nil {
		w.t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		w.t.Fatal(err)
	}
	leaf.Subject.OrganizationalUnit = append(leaf.Subject.OrganizationalUnit, units...)
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}
	return peer.NewContext(w.t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
}

// TestCertificates checks the calls that a cluster's processes may make with their certificates, and that
// callers without a certificate may not make.
func TestCertificates(t *testing.T) {
	w := newWorld(t)
	w.put(&statev1.Record{
		Key:   &statev1.Key{Type: statev1.Type_TYPE_PLACE, Id: "edge/e1"},
		Value: &statev1.Record_Place{Place: &statev1.Place{Carrier: "e1"}},
	})
	node, edge, dns, nobody := w.with(pki.RoleServer, "n1"), w.with(pki.RoleEdge, "e1"), w.with(pki.RoleDNS, "d1"), t.Context()
	member := w.with(pki.RoleEdge, "fleet", "group")
	w.put(state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: "d1"}, &statev1.Place{Carrier: "e1"}))
	w.put(state.NewRecord(state.SettingsKey(), &statev1.Settings{Revoked: map[string]int64{
		"edge/stolen":  time.Now().Add(time.Hour).Unix(),
		"edge/renewed": time.Now().Add(-time.Hour).Unix(),
	}}))
	const (
		progress  = clusterv1.Peer_Progress_FullMethodName
		subscribe = syncv1.EdgeSync_Subscribe_FullMethodName
		create    = apigatewayv1.ApiGateway_CreateRestApi_FullMethodName
		remove    = adminv1.Admin_RemovePlace_FullMethodName
		health    = "/grpc.health.v1.Health/Check"
	)
	place := func(id string) any { return &adminv1.RemovePlaceRequest{Id: id} }
	for _, c := range []struct {
		name   string
		ctx    context.Context
		method string
		req    any
		// whether the call is allowed with authorization, and under auth "none"
		signed, open bool
	}{
		{"a node asks a node", node, progress, nil, true, true},
		{"an edge asks as a node", edge, progress, nil, false, false},
		{"nobody asks as a node", nobody, progress, nil, false, false},
		{"an edge subscribes", edge, subscribe, nil, true, true},
		{"a DNS server subscribes", dns, subscribe, nil, true, true},
		{"a node subscribes", node, subscribe, nil, false, false},
		{"nobody subscribes", nobody, subscribe, nil, false, false},
		{"a node forwards", node, create, nil, true, true},
		{"an edge changes an API", edge, create, nil, false, true},
		{"an edge checks the health", edge, health, nil, true, true},
		{"an edge removes its place", edge, remove, place("edge/e1"), true, true},
		{"an edge removes its place, which is gone", edge, remove, place("e1"), true, true},
		{"an edge removes another's place", edge, remove, place("edge/e2"), false, true},
		{"another's place has the caller's name", dns, remove, place("d1"), false, true},
		{"a member removes its instance", member, remove, &adminv1.RemovePlaceRequest{Id: "e7", Instance: "i"}, true, true},
		{"a member removes any instance", member, remove, place("e7"), false, true},
		{"a revoked certificate", w.with(pki.RoleEdge, "stolen"), remove, place("stolen"), false, false},
		{"a certificate from after the revocation", w.with(pki.RoleEdge, "renewed"), remove, place("renewed"), true, true},
		{"a DNS server removes an edge's place", dns, remove, place("edge/e1"), false, true},
	} {
		for open, want := range map[bool]bool{false: c.signed, true: c.open} {
			g := New(Config{Latest: w.store.View, Open: open})
			_, err := g.Unary(c.ctx, c.req, &grpc.UnaryServerInfo{FullMethod: c.method}, func(context.Context, any) (any, error) { return nil, nil })
			if (err == nil) != want || err != nil && status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s, open %t: %v", c.name, open, err)
			}
		}
	}
	for _, c := range []struct {
		name    string
		ctx     context.Context
		domain  syncv1.Domain
		carrier string
		want    bool
	}{
		{"an edge", edge, syncv1.Domain_DOMAIN_EDGE, "e1", true},
		{"an edge under another id", edge, syncv1.Domain_DOMAIN_EDGE, "e2", false},
		{"a member of a group", member, syncv1.Domain_DOMAIN_EDGE, "e7", true},
		{"a member with an invalid id", member, syncv1.Domain_DOMAIN_EDGE, "../e7", false},
		{"an edge for DNS", edge, syncv1.Domain_DOMAIN_DNS, "e1", false},
		{"a DNS server", dns, syncv1.Domain_DOMAIN_DNS, "d1", true},
		{"nobody", nobody, syncv1.Domain_DOMAIN_EDGE, "e1", false},
	} {
		if err := CheckPlaces(c.ctx, c.domain, c.carrier); (err == nil) != c.want {
			t.Errorf("%s: CheckPlaces = %v, want success = %v", c.name, err, c.want)
		}
	}
}

func TestOnlyForwardingNodesNameTheCaller(t *testing.T) {
	w := newWorld(t)
	for _, tt := range []struct {
		role      pki.Role
		forwarded []string
		isKept    bool
	}{
		{pki.RoleServer, []string{"n2"}, true},
		{pki.RoleServer, nil, false},
		{pki.RoleEdge, []string{"n2"}, false},
	} {
		md := metadata.MD{envelope.Principal: {userARN}, envelope.Forwarded: tt.forwarded}
		stamp(w.with(tt.role, "a"), md)
		isStamped := md[envelope.Role] != nil && md[envelope.Secure] != nil
		if (md[envelope.Principal] != nil) != tt.isKept || isStamped == tt.isKept {
			t.Errorf("%+v: the metadata is %v", tt, md)
		}
	}
}
