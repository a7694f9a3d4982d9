// Package accepted checks that whatever the control plane's services accept can be
// used by edges and DNS servers. It contains only tests.
package accepted

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/dnsfeed"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/admin"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dnsprop"
	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// world holds the services on one shared state, and an edge's compiler and a DNS server that follow that state.
type world struct {
	*testing.T
	ctx      context.Context
	cluster  *servicetest.Cluster
	services map[string]any // by name of the gRPC service

	edges snapshot.Source
	table *compile.Table
	names snapshot.Source
	dns   *dnsprop.Server
	told  map[string]bool // rejections that were reported
}

var described = []*grpc.ServiceDesc{
	&apigatewayv1.ApiGateway_ServiceDesc, &ec2v1.EC2_ServiceDesc, &iamv1.IAM_ServiceDesc, &route53v1.Route53_ServiceDesc, &adminv1.Admin_ServiceDesc,
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{T: t, ctx: servicetest.As(t.Context(), servicetest.Account, servicetest.Region), cluster: servicetest.NewCluster(), told: map[string]bool{}}
	keys := servicetest.Keyring(t)
	cfg := service.Config{Cluster: w.cluster, Keyring: keys}
	w.services = map[string]any{
		described[0].ServiceName: apigateway.New(cfg), described[1].ServiceName: ec2.New(cfg),
		described[2].ServiceName: iam.New(cfg), described[3].ServiceName: route53.New(cfg),
		described[4].ServiceName: admin.New(admin.Config{Config: cfg}),
	}
	w.edges, w.names = snapshot.NewBuilder(snapshot.Config{Keyring: keys}), dnsfeed.NewBuilder()
	var err error
	if w.dns, err = dnsprop.New(dnsprop.Config{ID: "dns1", Network: nowhere{}}); err != nil {
		t.Fatal(err)
	}
	return w
}

// call calls the method that takes this kind of request, as a client would.
func (w *world) call(req proto.Message) (proto.Message, error) {
	name, _ := strings.CutSuffix(string(req.ProtoReflect().Descriptor().Name()), "Request")
	for _, s := range described {
		if !strings.HasPrefix(string(req.ProtoReflect().Descriptor().FullName()), s.ServiceName[:strings.LastIndexByte(s.ServiceName, '.')+1]) {
			continue
		}
		for _, m := range s.Methods {
			if m.MethodName != name {
				continue
			}
			if err := constraint.Validate("/"+s.ServiceName+"/"+name, req); err != nil {
				return nil, err
			}
			answer, err := m.Handler(w.services[s.ServiceName], w.ctx, func(in any) error { proto.Merge(in.(proto.Message), req); return nil }, nil)
			if err != nil {
				return nil, err
			}
			return answer.(proto.Message), nil
		}
	}
	w.Fatalf("no method takes a %s", name)
	return nil, nil
}

func must[M proto.Message](w *world, req proto.Message) M {
	w.Helper()
	answer, err := w.call(req)
	if err != nil {
		w.Fatalf("request %T: got %v, want success", req, err)
	}
	return answer.(M)
}

// follow updates the edge and the DNS server to the newest version, and returns their rejections.
func (w *world) follow() (rejected []string) {
	v := w.cluster.Store.View()
	changed, removed, full := w.edges.Update(v)
	update := delivery.Update{Index: v.Index(), Full: full, Removed: removed}
	for _, r := range changed {
		update.Changed = append(update.Changed, delivery.Resource{Name: r.Name, Body: r.Body})
		rejected = append(rejected, brokenIntegrations(r)...)
	}
	var list []delivery.Rejection
	w.table, list = compile.Compile(w.table, update)
	for _, r := range list {
		rejected = append(rejected, "edge: "+r.Resource+": "+r.Reason)
	}
	changed, removed, full = w.names.Update(v)
	names := delivery.Update{Index: v.Index(), Full: full, Removed: removed}
	for _, r := range changed {
		names.Changed = append(names.Changed, delivery.Resource{Name: r.Name, Body: r.Body})
	}
	w.dns.Install(w.ctx, names)
	for _, r := range w.dns.Rejections() {
		rejected = append(rejected, "dns: "+r.Resource+": "+r.Reason)
	}
	return rejected
}

// brokenIntegrations returns the reasons why methods of a stage cannot be called. An edge accepts such a stage and
// responds with status 500.
func brokenIntegrations(r *snapshot.Resource) (broken []string) {
	m := &edgev1.Stage{}
	if !strings.Contains(r.Name, "/stage/") || proto.Unmarshal(r.Body, m) != nil {
		return nil
	}
	for _, route := range m.GetRoutes() {
		if route.GetHttpMethod() == "" {
			continue
		}
		err := mapping.Compile(route.GetMethod().GetMethodIntegration(), mapping.API{
			Variables:   m.GetVariables().GetEntries(),
			BinaryTypes: m.GetBinaryMediaTypes(),
		}).Broken()
		// Ignore two errors: a feature that Postern lacks causes a warning when it is saved, and a stage may get its
		// variables later.
		if err != nil && !strings.Contains(err.Error(), "not available yet") && !strings.Contains(err.Error(), "requires stage variable") {
			broken = append(broken, "edge: "+r.Name+": "+err.Error())
		}
	}
	return broken
}

// nowhere is a network on which every address is free and no client ever connects.
type nowhere struct{}

func (nowhere) Listen(_ context.Context, _, address string, _ ...netx.Option) (net.Listener, error) {
	addr, err := netip.ParseAddrPort(address)
	return silence{net.TCPAddrFromAddrPort(addr)}, err
}

func (nowhere) ListenPacket(_ context.Context, _, address string, _ ...netx.Option) (net.PacketConn, error) {
	addr, err := netip.ParseAddrPort(address)
	return silentPackets{nil, net.UDPAddrFromAddrPort(addr)}, err
}

func (nowhere) Dial(context.Context, string, string, ...netx.Option) (net.Conn, error) {
	return nil, errors.New("nobody is there")
}

type silence struct{ addr net.Addr }

func (s silence) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (s silence) Close() error              { return nil }
func (s silence) Addr() net.Addr            { return s.addr }

type silentPackets struct {
	net.PacketConn
	addr net.Addr
}

func (s silentPackets) Close() error        { return nil }
func (s silentPackets) LocalAddr() net.Addr { return s.addr }
