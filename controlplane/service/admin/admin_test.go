package admin

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// oneNode is the membership of a single node, whose leadership a test can take
// away.
type oneNode struct{ leads bool }

func (o *oneNode) Peers(context.Context) ([]*adminv1.Node, error) {
	role := "follower"
	if o.leads {
		role = "leader"
	}
	return []*adminv1.Node{{Id: "n1", Role: role, Reachable: true}}, nil
}
func (o *oneNode) Certificates(context.Context) ([]*adminv1.HeldCertificates, error) {
	return nil, nil
}
func (o *oneNode) AddPeer(context.Context, string, string, bool) error { return nil }
func (o *oneNode) WaitForVote(context.Context, string) error           { return nil }
func (o *oneNode) RemovePeer(context.Context, string, bool) error      { return nil }
func (o *oneNode) TransferLeader(context.Context, string) error        { return nil }
func (o *oneNode) IsLeader() bool                                      { return o.leads }
func (o *oneNode) Leader() (string, string) {
	if o.leads {
		return "n1", "127.0.0.1:1"
	}
	return "", ""
}

// registered reports the places in the View. Once failing is zero, all places show the View's index.
type registered struct {
	failing int
	// silent and stopped determine the presence of all places.
	silent, stopped bool
	waited          []uint64
	blocking        []*adminv1.Place
	// rejections is keyed by place.
	rejections map[string][]*adminv1.Rejection
}

func (r *registered) Places(v *state.View) []*adminv1.Place {
	var out []*adminv1.Place
	for p := range v.All(statev1.Type_TYPE_PLACE) {
		out = append(out, &adminv1.Place{Id: p.GetPlace().GetId(), Kind: p.GetPlace().GetKind(), VpcPort: p.GetPlace().GetVpcPort(), Version: v.Index(), Rejections: r.rejections[p.GetPlace().GetId()]})
	}
	return out
}

func (r *registered) Refused(*state.View) []*syncv1.RefusedProcess { return nil }

func (r *registered) Presence(*statev1.Place) (active, stopped bool) {
	return !r.silent && !r.stopped, r.stopped
}

func (r *registered) Wait(_ context.Context, index uint64, _ []string, progress func(*adminv1.WaitResponse)) (*adminv1.WaitResponse, error) {
	if r.failing > 0 {
		r.failing--
		return nil, status.Error(codes.Unavailable, "this node is not the leader")
	}
	r.waited = append(r.waited, index)
	progress(&adminv1.WaitResponse{Index: index, Total: 1})
	return &adminv1.WaitResponse{Index: index, Reached: len(r.blocking) == 0, Total: 1, Blocking: r.blocking}, nil
}

type lab struct {
	*servicetest.Lab
	adminv1.AdminServer
	node   *oneNode
	places *registered
}

// noAnswers stands for a cluster without connected edges and DNS servers.
var noAnswers = answering(func(syncv1.Domain, *syncv1.Query) *ask.Asked { return &ask.Asked{} })

func newLab(t *testing.T) *lab {
	l := &lab{Lab: servicetest.NewLab(t, ec2.New), node: &oneNode{leads: true}, places: &registered{}}
	l.AdminServer = New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: noAnswers, AllowReset: true})
	return l
}

// ok returns the response of a call that must succeed.
func ok[T any](answer T, err error) T {
	if err != nil {
		panic(err)
	}
	return answer
}

func edgePlace(id, instance string) *adminv1.PlaceRegistration {
	return &adminv1.PlaceRegistration{Id: id, Kind: "edge", Instance: instance, Carrier: id, Address: "127.0.0.1:8443"}
}

func TestPlacesRegisterOnce(t *testing.T) {
	l := newLab(t)
	register := func(exact bool, places ...*adminv1.PlaceRegistration) (uint64, error) {
		answer, err := l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: places, Exact: exact})
		return answer.GetIndex(), err
	}
	first, err := register(false, edgePlace("e1", "a"))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := register(false, edgePlace("e1", "a")); err != nil || again != first {
		t.Errorf("registering again = index %d, %v; want nothing written after %d", again, err, first)
	}
	if _, err := register(false, edgePlace("e1", "b")); err == nil || !strings.Contains(err.Error(), "another instance") {
		t.Errorf("another instance under the id = %v, want a refusal", err)
	}
	if _, err := register(false, &adminv1.PlaceRegistration{Id: "x", Kind: "toaster", Instance: "a"}); err == nil {
		t.Error("a place of no known kind was registered")
	}
	ns := func(id string) *adminv1.PlaceRegistration {
		return &adminv1.PlaceRegistration{Id: id, Kind: "authority", Instance: "d", Carrier: "dns1"}
	}
	if _, err := register(true, ns("ns1"), ns("ns2")); err != nil {
		t.Fatal(err)
	}
	if _, err := register(true, ns("ns2")); err != nil {
		t.Fatal(err)
	}
	got := map[string]bool{}
	for _, p := range l.places.Places(l.View()) {
		got[p.GetId()] = true
	}
	if len(got) != 2 || !got["e1"] || !got["ns2"] {
		t.Errorf("places = %v, want e1 and ns2: an exact registration replaces its carrier's alone", got)
	}
	if _, err := l.RemovePlace(l.Ctx(), &adminv1.RemovePlaceRequest{Id: "e1"}); err != nil {
		t.Error(err)
	}
	if _, err := register(false, edgePlace("e1", "b")); err != nil {
		t.Errorf("another instance after the removal = %v", err)
	}
	if _, err := l.RemovePlace(l.Ctx(), &adminv1.RemovePlaceRequest{Id: "nobody"}); err == nil {
		t.Error("removing a place that is not there succeeded")
	}
}

func TestSettings(t *testing.T) {
	l := newLab(t)
	before := ok(l.GetSettings(l.Ctx(), &adminv1.GetSettingsRequest{}))
	if before.GetRecorded() || before.GetSettings().GetDnsProfile() != "instant" {
		t.Errorf("settings of a new cluster = %v", before)
	}
	for name, bad := range map[string]*adminv1.Settings{
		"profile":   {DnsProfile: proto.String("slow")},
		"speed":     {DnsSpeed: proto.Float64(-1)},
		"too fast":  {DnsSpeed: proto.Float64(1e9)},
		"endpoints": {UnknownEndpoints: proto.String("perhaps")},
		"tls":       {TlsMax: proto.String("1.1")},
		"mixed":     {DnsProfile: proto.String("aws"), DenyDetail: proto.String("none")},
	} {
		index := l.View().Index()
		if _, err := l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: bad}); err == nil {
			t.Errorf("%s: %v was accepted", name, bad)
		}
		if l.View().Index() != index {
			t.Errorf("%s: a refused setting wrote something", name)
		}
	}
	good := &adminv1.Settings{DnsProfile: proto.String("aws"), DnsSpeed: proto.Float64(60)}
	answer := ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: good}))
	if answer.GetSettings().GetDnsProfile() != "aws" || answer.GetSettings().GetTlsMax() != "1.2" {
		t.Errorf("settings = %v", answer.GetSettings())
	}
	again := ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: good}))
	if again.GetIndex() != answer.GetIndex() {
		t.Errorf("the same settings again wrote index %d after %d", again.GetIndex(), answer.GetIndex())
	}
}

// TestDNSClock checks that time does not jump when the speed changes, and never
// goes back.
func TestDNSClock(t *testing.T) {
	l := newLab(t)
	now := func() time.Time {
		return time.Unix(0, ok(l.GetSettings(l.Ctx(), &adminv1.GetSettingsRequest{})).GetDnsNowUnixNano())
	}
	speed := func(s float64) {
		t.Helper()
		if _, err := l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{DnsSpeed: &s}}); err != nil {
			t.Fatal(err)
		}
	}
	start := now()
	speed(60)
	if got := now(); !got.Equal(start) {
		t.Errorf("the change of speed moved the clock by %v", got.Sub(start))
	}
	l.Now = l.Now.Add(time.Second)
	if got := now().Sub(start); got != time.Minute {
		t.Errorf("a second at speed 60 = %v", got)
	}
	speed(0)
	l.Now = l.Now.Add(time.Hour)
	if got := now().Sub(start); got != time.Minute {
		t.Errorf("an hour frozen = %v", got-time.Minute)
	}
	answer := ok(l.AdvanceDns(l.Ctx(), &adminv1.AdvanceDnsRequest{DurationMs: 300_000}))
	if got := time.Unix(0, answer.GetDnsNowUnixNano()).Sub(start); got != 6*time.Minute {
		t.Errorf("advanced by five minutes = %v", got)
	}
	for _, ms := range []int64{0, -1, 1 << 62} {
		if _, err := l.AdvanceDns(l.Ctx(), &adminv1.AdvanceDnsRequest{DurationMs: ms}); err == nil {
			t.Errorf("advancing by %d ms succeeded", ms)
		}
	}
}

func TestReset(t *testing.T) {
	l := newLab(t)
	ok(l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edgePlace("e1", "a")}}))
	ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{DnsProfile: proto.String("fast")}}))
	ok(l.CreateVpc(l.Ctx(), &ec2v1.CreateVpcRequest{CidrBlock: proto.String("10.0.0.0/16")}))
	before := l.View().Index()
	answer := ok(l.Reset(l.Ctx(), &adminv1.ResetRequest{}))
	if answer.GetIndex() <= before {
		t.Errorf("index %d after %d: it goes on", answer.GetIndex(), before)
	}
	for r := range l.View().Records() {
		if kept := r.GetKey().GetType(); kept != statev1.Type_TYPE_PLACE && kept != statev1.Type_TYPE_SETTINGS && !r.GetAuditEvent().GetWipe() {
			t.Errorf("%v survived the reset", r.GetKey())
		}
	}
	if l.View().Settings().GetDnsProfile() != "fast" || len(l.places.Places(l.View())) != 1 {
		t.Error("settings or places did not survive the reset")
	}
	guarded := New(Config{Config: l.Config, Membership: l.node, Places: l.places})
	if _, err := guarded.Reset(l.Ctx(), &adminv1.ResetRequest{}); err == nil {
		t.Error("a cluster that checks signatures was reset")
	}
}

func TestEnsureClient(t *testing.T) {
	l := newLab(t)
	vpc := ok(l.CreateVpc(l.Ctx(), &ec2v1.CreateVpcRequest{CidrBlock: proto.String("10.7.0.0/16")})).GetVpc().GetVpcId()
	ok(l.CreateSubnet(l.Ctx(), &ec2v1.CreateSubnetRequest{VpcId: &vpc, CidrBlock: proto.String("10.7.1.0/24")}))
	client := func(req *adminv1.EnsureClientRequest) (*adminv1.EnsureClientResponse, error) {
		return l.EnsureClient(l.Ctx(), req)
	}
	incoming, _ := metadata.FromIncomingContext(l.Ctx())
	stale := metadata.NewIncomingContext(l.Ctx(), metadata.Join(incoming, metadata.Pairs("x-postern-consistency", "stale")))
	if standby := ok(l.EnsureClient(stale, &adminv1.EnsureClientRequest{Vpc: vpc})); standby.GetAddress() != "10.7.1.3" {
		t.Errorf("a stale call for the first client = %v, want the standby client", standby)
	}
	first := ok(client(&adminv1.EnsureClientRequest{Vpc: vpc}))
	if first.GetAddress() != "10.7.1.4" || first.GetBindAddress() != "127.7.1.4" || first.GetResolver() != "127.7.0.2" {
		t.Errorf("client in the VPC = %v", first)
	}
	second := ok(client(&adminv1.EnsureClientRequest{Vpc: vpc}))
	if second.GetNetworkInterfaceId() != first.GetNetworkInterfaceId() || second.GetIndex() < first.GetIndex() {
		t.Errorf("the same client again = %v, want %v", second, first)
	}
	if known := ok(l.EnsureClient(stale, &adminv1.EnsureClientRequest{Vpc: vpc})); known.GetNetworkInterfaceId() != first.GetNetworkInterfaceId() || known.GetBindAddress() != first.GetBindAddress() {
		t.Errorf("a stale call for the same client = %v, want %v", known, first)
	}
	if _, err := l.EnsureClient(stale, &adminv1.EnsureClientRequest{Vpc: "onprem"}); err == nil || !strings.Contains(err.Error(), "does not exist yet") {
		t.Errorf("a stale call for a new client: %v", err)
	}
	name := func(vpc string) {
		ok(l.CreateTags(l.Ctx(), &ec2v1.CreateTagsRequest{ResourceIds: []string{vpc}, Tags: []*ec2v1.Tag{{Key: proto.String("Name"), Value: proto.String("shop")}}}))
	}
	name(vpc)
	named := ok(client(&adminv1.EnsureClientRequest{Vpc: "shop"}))
	if named.GetNetworkInterfaceId() != first.GetNetworkInterfaceId() || named.GetVpc() != vpc || named.GetStack() != netx.StackID() {
		t.Errorf("the client of the VPC with that name = %v, want %v", named, first)
	}
	byName := ok(client(&adminv1.EnsureClientRequest{Vpc: "onprem", Routes: []string{"shop"}}))
	if byID := ok(client(&adminv1.EnsureClientRequest{Vpc: "onprem", Routes: []string{vpc}})); byID.GetNetworkInterfaceId() != byName.GetNetworkInterfaceId() {
		t.Errorf("a route to the VPC by its name leads to %v, by its id to %v", byName, byID)
	}
	name(ok(l.CreateVpc(l.Ctx(), &ec2v1.CreateVpcRequest{CidrBlock: proto.String("10.8.0.0/16")})).GetVpc().GetVpcId())
	if _, err := client(&adminv1.EnsureClientRequest{Vpc: "shop"}); err == nil || !strings.Contains(err.Error(), "have the tag Name=shop") {
		t.Errorf("a name of two VPCs: %v", err)
	}
	premises := ok(client(&adminv1.EnsureClientRequest{Vpc: "onprem", Routes: []string{vpc}}))
	if premises.GetBindAddress() != "127.255.0.10" || premises.GetAddress() != "192.168.0.10" {
		t.Errorf("client on the premises = %v", premises)
	}
	other := ok(client(&adminv1.EnsureClientRequest{Vpc: "onprem"}))
	if other.GetAddress() == premises.GetAddress() {
		t.Error("a client without the route has the address of the one with it")
	}
	outside := ok(client(&adminv1.EnsureClientRequest{Vpc: "internet"}))
	if outside.GetBindAddress() != "127.0.0.1" || outside.GetNetworkInterfaceId() != "" {
		t.Errorf("client on the internet = %v", outside)
	}
	for name, req := range map[string]*adminv1.EnsureClientRequest{
		"unknown VPC":   {Vpc: "vpc-0123456789abcdef0"},
		"unknown route": {Vpc: "onprem", Routes: []string{"vpc-0123456789abcdef0"}},
	} {
		index := l.View().Index()
		if _, err := client(req); err == nil || !strings.Contains(err.Error(), "does not exist") {
			t.Errorf("%s: error = %v, want one containing \"does not exist\"", name, err)
		}
		if l.View().Index() != index {
			t.Errorf("%s: something was written", name)
		}
	}
}

// TestClientsOfLostVPCs checks that on-premises clients are removed some time after the VPCs to which they
// had routes.
func TestClientsOfLostVPCs(t *testing.T) {
	l := newLab(t)
	var last *adminv1.EnsureClientResponse
	for range 3 {
		vpc := l.VPC("10.7.0.0/16").GetVpcId()
		last = ok(l.EnsureClient(l.Ctx(), &adminv1.EnsureClientRequest{Vpc: "onprem", Routes: []string{vpc, vpc}}))
		ok(l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc}))
	}
	var left []string
	for r := range l.View().FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", "onprem/") {
		left = append(left, r.GetNetworkInterface().GetNetworkInterfaceId())
	}
	if !slices.Equal(left, []string{last.GetNetworkInterfaceId()}) {
		t.Errorf("clients = %v, want the last, %s", left, last.GetNetworkInterfaceId())
	}
	claims := 0
	for range l.View().List(statev1.Type_TYPE_TOKEN, "", "", "onprem/") {
		claims++
	}
	if claims != 1 {
		t.Errorf("%d addresses are claimed for one client", claims)
	}
}

// TestOtherAccounts checks that an authenticated caller can have clients only in its own VPCs, and that no
// response reveals anything about other accounts.
func TestOtherAccounts(t *testing.T) {
	l := newLab(t)
	cfg := l.Config
	cfg.Guarded, cfg.Keyring = true, servicetest.Keyring(t)
	guarded := New(Config{Config: cfg, Membership: l.node, Places: l.places, Questions: noAnswers})
	as := func(account string) context.Context {
		md, _ := metadata.FromIncomingContext(servicetest.As(l.Context(), account, servicetest.Region))
		return metadata.NewIncomingContext(l.Context(), metadata.Join(md, metadata.Pairs(envelope.Principal, "arn:aws:iam::"+account+":root")))
	}
	const other = "444455556666"
	ok(guarded.CreateAccount(l.Ctx(), &adminv1.CreateAccountRequest{Id: servicetest.Account}))
	vpcs := map[string]string{}
	for account, cidr := range map[string]string{servicetest.Account: "10.7.0.0/16", other: "10.8.0.0/16"} {
		vpc := ok(l.CreateVpc(as(account), &ec2v1.CreateVpcRequest{CidrBlock: &cidr})).GetVpc().GetVpcId()
		ok(l.CreateSubnet(as(account), &ec2v1.CreateSubnetRequest{VpcId: &vpc, CidrBlock: &cidr}))
		vpcs[account] = vpc
	}
	resolver := &adminv1.PlaceRegistration{Id: "dns1-resolver", Kind: "resolver", Instance: "a", Carrier: "dns1", VpcPort: 53}
	edge := edgePlace("e1", "a")
	edge.VpcPort = 9443
	second := &adminv1.PlaceRegistration{Id: "dns2-resolver", Kind: "resolver", Instance: "b", Carrier: "dns2", VpcPort: 54}
	ok(l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edge, resolver, second}}))

	seen := map[string]string{} // clients on the premises
	for account, vpc := range vpcs {
		for _, req := range []*adminv1.EnsureClientRequest{{Vpc: vpc}, {Vpc: "onprem", Routes: []string{vpc}}, {Vpc: "onprem"}, {Vpc: "internet"}} {
			client := ok(guarded.EnsureClient(as(account), req))
			for _, m := range client.GetMappings() {
				if r := l.View().Find(statev1.Type_TYPE_VPC, "", m.GetVpc()); r.GetKey().GetAccount() != account {
					t.Errorf("%s is told about %v", account, m)
				}
			}
			if client.GetDnsPort() != 53 || !slices.Equal(client.GetDnsPorts(), []uint32{53, 54}) || client.GetEdgePort() != 9443 {
				t.Errorf("ports of %v: %d, %d and %d", req, client.GetDnsPort(), client.GetDnsPorts(), client.GetEdgePort())
			}
			if id := client.GetNetworkInterfaceId(); id != "" {
				if seen[id] != "" {
					t.Errorf("%s has the client of %s", account, seen[id])
				}
				seen[id] = account
			}
		}
	}
	for _, req := range []*adminv1.EnsureClientRequest{{Vpc: vpcs[servicetest.Account]}, {Vpc: "onprem", Routes: []string{vpcs[servicetest.Account]}}} {
		if _, err := guarded.EnsureClient(as(other), req); err == nil || !strings.Contains(err.Error(), "does not exist") {
			t.Errorf("client of another account by %v: %v", req, err)
		}
	}

	for account, reason := range map[string]string{servicetest.Account: "api/x: invalid", other: ""} {
		l.places.blocking = []*adminv1.Place{{Id: "e1", State: "nacked", Address: "127.0.0.1:8443", Reason: "api/x: invalid"}}
		s := &waitStream{ctx: as(account)}
		if err := guarded.Wait(&adminv1.WaitRequest{}, s); err != nil {
			t.Fatal(err)
		}
		blocking := s.sent[len(s.sent)-1].GetBlocking()
		if len(blocking) != 1 || blocking[0].GetId() != "e1" || blocking[0].GetState() != "nacked" || blocking[0].GetReason() != reason || (blocking[0].GetAddress() == "") != (reason == "") {
			t.Errorf("%s waits for %v", account, blocking)
		}
	}
}

// waitStream is the stream of a Wait.
type waitStream struct {
	grpc.ServerStream
	ctx  context.Context
	sent []*adminv1.WaitResponse
}

func (s *waitStream) Context() context.Context           { return s.ctx }
func (s *waitStream) Send(m *adminv1.WaitResponse) error { s.sent = append(s.sent, m); return nil }
func (s *waitStream) SetHeader(metadata.MD) error        { return nil }
func (s *waitStream) SendHeader(metadata.MD) error       { return nil }
func (s *waitStream) SetTrailer(metadata.MD)             {}
func (s *waitStream) SendMsg(any) error                  { return nil }
func (s *waitStream) RecvMsg(any) error                  { return nil }

// TestWaitOutlastsElections checks that a barrier retries while there is no leader.
func TestWaitOutlastsElections(t *testing.T) {
	l := newLab(t)
	ok(l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edgePlace("e1", "a")}}))
	l.places.failing = 2
	s := &waitStream{ctx: l.Ctx()}
	if err := l.Wait(&adminv1.WaitRequest{TimeoutMs: 60_000}, s); err != nil {
		t.Fatal(err)
	}
	last := s.sent[len(s.sent)-1]
	if !last.GetDone() || !last.GetReached() || last.GetIndex() != l.View().Index() {
		t.Errorf("wait = %v, want the newest index reached", last)
	}
	if err := l.Wait(&adminv1.WaitRequest{Kinds: []string{"toasters"}}, s); err == nil {
		t.Error("waiting for places of no known kind succeeded")
	}
	gone, cancel := context.WithCancel(l.Ctx())
	cancel()
	l.node.leads = false
	if err := l.Wait(&adminv1.WaitRequest{}, &waitStream{ctx: gone}); err == nil {
		t.Error("waiting without a leader succeeded")
	}
}

// TestStatusWithoutLeader checks that the status call still works without a leader, when few other calls
// do.
func TestStatusWithoutLeader(t *testing.T) {
	l := newLab(t)
	ok(l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edgePlace("e1", "a")}}))
	l.node.leads = false
	s, err := l.Status(l.Ctx(), &adminv1.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if s.GetLeader() != "" || s.GetIndex() != l.View().Index() || len(s.GetPlaces()) != 1 || len(s.GetNodes()) != 1 {
		t.Errorf("status = %v", s)
	}
}

// answering stands in for the edges and DNS servers of a cluster.
type answering func(domain syncv1.Domain, q *syncv1.Query) *ask.Asked

func (f answering) Ask(_ context.Context, domain syncv1.Domain, q *syncv1.Query) (*ask.Asked, error) {
	return f(domain, q), nil
}

func TestExplainDecision(t *testing.T) {
	const key = "AKIAREVOKED"
	l := newLab(t)
	for _, id := range []string{"edge1", "edge2", "edge3"} {
		ok(l.RegisterPlaces(t.Context(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{{Id: id, Kind: "edge", Instance: "i", Carrier: id}}}))
	}
	admin := New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: answering(func(domain syncv1.Domain, q *syncv1.Query) *ask.Asked {
		const held = "0123456789"
		if domain == syncv1.Domain_DOMAIN_EDGE && q.GetDecision() == held {
			d := &edgev1.Decision{Id: held, Edge: "edge1", Result: "unauthenticated", Reason: "unknown key", AccessKey: key}
			return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "edge1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Decision{Decision: d}}}}}
		}
		search := func(s *edgev1.DecisionSearch) *syncv1.Answer {
			return &syncv1.Answer{Message: &syncv1.Answer_Search{Search: s}}
		}
		return &ask.Asked{
			Replies: []*clusterv1.Reply{
				{Carrier: "edge1", Answer: search(&edgev1.DecisionSearch{Capacity: 4096, Kept: 2, OldestUnixNano: 1577836800e9})},
				{Carrier: "edge2", Unanswered: "it did not answer in time"},
				{Carrier: "edge1", Unanswered: "its stream ended"},
				{Carrier: "edge4", Answer: search(&edgev1.DecisionSearch{Capacity: 10})},
			},
			Silent: map[string]string{"n2": "connection refused"},
		}
	})})
	explain := func(id string) (*adminv1.ExplainDecisionResponse, error) {
		return admin.ExplainDecision(t.Context(), &adminv1.ExplainDecisionRequest{Id: id})
	}
	for _, inactive := range []bool{false, true} {
		want := "unknown key"
		if inactive {
			want += "; the access key is now inactive"
			l.Cluster.Put(t, &statev1.Record{Key: identity.AccessKeyKey(key).Proto(), Value: &statev1.Record_AccessKey{AccessKey: &statev1.AccessKey{Id: key, Inactive: true}}})
		}
		if d := ok(explain("0123456789")).GetDecision(); d.GetEdge() != "edge1" || d.GetReason() != want {
			t.Errorf("got %v, want the reason %q", d, want)
		}
	}
	for id, want := range map[string]string{
		"zzzzzzzzzz": "no edge holds decision zzzzzzzzzz. An edge keeps its last refusals until it stops. " +
			"Asked: edge1 (keeps up to 4096, has 2 since 2020-01-01T00:00:00Z), edge4 (keeps up to 10, has 0). " +
			"Not reached: edge2 (it did not answer in time), " +
			"edge3 (not connected to any node that answered; no response from n2 (connection refused)).",
		"":              "Invalid decision id",
		"012345678":     "Invalid decision id",
		"01234567890":   "Invalid decision id",
		"012345678i":    "Invalid decision id",
		"0123456789\n":  "Invalid decision id",
		"012345678\xff": "Invalid decision id",
	} {
		_, err := explain(id)
		code := codes.InvalidArgument
		if strings.HasPrefix(want, "no edge") {
			code = codes.NotFound
		}
		if status.Code(err) != code || !strings.Contains(err.Error(), want) {
			t.Errorf("explaining decision %q: error = %v, want %v with %q", id, err, code, want)
		}
	}
}
