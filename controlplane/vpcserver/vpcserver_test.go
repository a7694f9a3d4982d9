package vpcserver

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// lab has a VPC with one subnet.
type lab struct {
	*servicetest.Lab
	*Servers
	vpc string
}

func newLab(t *testing.T) *lab {
	l := &lab{Lab: servicetest.NewLab(t, ec2.New)}
	l.Servers = New(l.Config)
	l.vpc = l.VPCWithDNS("10.7.0.0/16")
	l.Subnet(l.vpc, "10.7.1.0/24", servicetest.Region+"a")
	return l
}

func (l *lab) keep(req *adminv1.KeepServerRequest) *adminv1.KeepServerResponse {
	l.Helper()
	req.Vpc = l.vpc
	answer, err := l.KeepServer(l.Ctx(), req)
	return servicetest.Must(l, answer, err)
}

// records returns the addresses of a name in the private zones of the account.
func (l *lab) records(name string) (addresses []string) {
	for r := range l.View().All(statev1.Type_TYPE_RRSET) {
		if s := r.GetRrset(); s.GetName() == name && s.GetType() == "A" {
			addresses = append(addresses, s.GetValues()...)
		}
	}
	return addresses
}

func TestServersHaveNamesAndAddresses(t *testing.T) {
	l := newLab(t)
	ports := []*statev1.ServerPort{{Port: 80, Bind: "127.7.1.4:41000"}}
	first := l.keep(&adminv1.KeepServerRequest{Name: "Orders", Ports: ports})
	if s := first.GetServer(); s.GetName() != "orders.internal" || s.GetAddress() != "10.7.1.4" || first.GetBindAddress() != "127.7.1.4" {
		t.Errorf("server = %v", first)
	}
	second := l.keep(&adminv1.KeepServerRequest{Name: "orders"})
	if got := l.records("orders.internal."); !slices.Equal(got, []string{"10.7.1.4", "10.7.1.5"}) {
		t.Errorf("the name of two servers has the addresses %v", got)
	}

	l.WantResolve("orders.internal.", "10.7.1.4", "10.7.1.5")
	index := l.View().Index()
	again := l.keep(&adminv1.KeepServerRequest{Name: "orders", NetworkInterfaceId: first.GetServer().GetNetworkInterfaceId(), Ports: ports})
	if again.GetServer().GetAddress() != "10.7.1.4" || l.View().Index() != index {
		t.Errorf("a server that is kept without a change = %v, written at %d after %d", again.GetServer(), l.View().Index(), index)
	}
	for _, s := range []*adminv1.KeepServerResponse{first, second, second} {
		_, err := l.RemoveServer(l.Ctx(), &adminv1.RemoveServerRequest{Vpc: l.vpc, NetworkInterfaceId: s.GetServer().GetNetworkInterfaceId()})
		servicetest.Must(t, 0, err)
	}
	if got := l.records("orders.internal."); len(got) > 0 {
		t.Errorf("the name of no server has the addresses %v", got)
	}
	for r := range l.View().All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		t.Errorf("left behind: %v", r.GetKey())
	}
	if again := l.keep(&adminv1.KeepServerRequest{Name: "orders", NetworkInterfaceId: first.GetServer().GetNetworkInterfaceId()}); len(l.records("orders.internal.")) != 1 {
		t.Errorf("a server that was gone has no name: %v", again)
	}
}

// TestZones checks that a name is added to the zone that answers for it, and that a zone created for the
// name hides no other name.
func TestZones(t *testing.T) {
	l := newLab(t)
	dns := route53.New(l.Config)
	zone, err := dns.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{
		Name: new("shop.example"), CallerReference: new("1"), Vpc: &route53v1.VPC{VpcId: &l.vpc, VpcRegion: new(servicetest.Region)},
	})
	id := servicetest.Must(t, zone, err).GetHostedZone().GetId()
	_, err = dns.ChangeResourceRecordSets(l.Ctx(), &route53v1.ChangeResourceRecordSetsRequest{Id: id, ChangeBatch: &route53v1.ChangeBatch{Changes: []*route53v1.Change{{
		Action: new("CREATE"), ResourceRecordSet: &route53v1.ResourceRecordSet{
			Name: new("db.shop.example"), Type: new("A"), Ttl: new(int64(60)), ResourceRecords: &route53v1.ResourceRecords{Values: []*route53v1.ResourceRecord{{Value: new("10.7.1.99")}}},
		},
	}}}})
	servicetest.Must(t, 0, err)

	l.keep(&adminv1.KeepServerRequest{Name: "orders.shop.example"})
	l.keep(&adminv1.KeepServerRequest{Name: "pay.example.com."})
	var zones []string
	for r := range l.View().All(statev1.Type_TYPE_HOSTED_ZONE) {
		zones = append(zones, r.GetHostedZone().GetName())
	}
	slices.Sort(zones)
	if !slices.Equal(zones, []string{"pay.example.com.", "shop.example."}) {
		t.Errorf("zones = %v", zones)
	}
	if _, err := l.KeepServer(l.Ctx(), &adminv1.KeepServerRequest{Vpc: l.vpc, Name: "db.shop.example"}); err == nil || !strings.Contains(err.Error(), "does not belong to a server") {
		t.Errorf("a server took over the record of something else: %v", err)
	}
	if got := l.records("db.shop.example."); !slices.Equal(got, []string{"10.7.1.99"}) {
		t.Errorf("the record of something else = %v", got)
	}
	// A user's zone remains after its servers are gone.
	l.Now = l.Now.Add(life)
	servicetest.Must(t, 0, l.Expire(context.Background(), true))
	if got, err := dns.ListHostedZones(l.Ctx(), &route53v1.ListHostedZonesRequest{}); err != nil || len(got.GetHostedZones()) != 1 || got.GetHostedZones()[0].GetResourceRecordSetCount() != 3 {
		t.Errorf("zones without servers = %v, %v", got, err)
	}
}

// TestZonesOfLostVPCs checks that the zones of servers are eventually removed after their VPCs are gone.
func TestZonesOfLostVPCs(t *testing.T) {
	l := newLab(t)
	for range 3 {
		l.vpc = l.VPCWithDNS("10.8.0.0/16")
		subnet := l.Subnet(l.vpc, "10.8.1.0/24", servicetest.Region+"a").SubnetId
		server := l.keep(&adminv1.KeepServerRequest{Name: "orders"}).GetServer()
		_, err := l.RemoveServer(l.Ctx(), &adminv1.RemoveServerRequest{Vpc: l.vpc, NetworkInterfaceId: server.GetNetworkInterfaceId()})
		servicetest.Must(t, 0, err)
		_, err = l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: subnet})
		servicetest.Must(t, 0, err)
		_, err = l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &l.vpc})
		servicetest.Must(t, 0, err)
	}
	var zones []string
	for r := range l.View().All(statev1.Type_TYPE_HOSTED_ZONE) {
		zones = append(zones, r.GetHostedZone().GetVpcs()[0].GetVpcId())
	}
	if !slices.Equal(zones, []string{l.vpc}) {
		t.Errorf("zones of %v are left, want those of the last VPC, %s", zones, l.vpc)
	}
}

func TestRefusedServers(t *testing.T) {
	l := newLab(t)
	plain := l.VPC("10.8.0.0/16").GetVpcId()
	for _, test := range []struct{ vpc, name, port, want string }{
		{l.vpc, "", "", "consists of letters"},
		{l.vpc, "two words", "", "consists of letters"},
		{l.vpc, "-orders", "", "consists of letters"},
		{l.vpc, "10.7.1.9", "", "chooses the address"},
		{l.vpc, "orders", "10.0.0.1:80", "loopback"},
		{plain, "orders", "", "--enable-dns-hostnames"},
		{"vpc-0123456789abcdef0", "orders", "", "does not exist"},
	} {
		req := &adminv1.KeepServerRequest{Vpc: test.vpc, Name: test.name}
		if test.port != "" {
			req.Ports = []*statev1.ServerPort{{Port: 80, Bind: test.port}}
		}
		index := l.View().Index()
		if _, err := l.KeepServer(l.Ctx(), req); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("case %+v: error = %v, want one containing %q", test, err, test.want)
		}
		if l.View().Index() != index {
			t.Errorf("%+v: something was written", test)
		}
	}
}

// TestExpire checks that a server exists as long as it is kept alive, and that a new leader gives all
// servers time to call in.
func TestExpire(t *testing.T) {
	l := newLab(t)
	server := l.keep(&adminv1.KeepServerRequest{Name: "orders"}).GetServer()
	left := func(s *Servers, leads bool) int {
		t.Helper()
		servicetest.Must(t, 0, s.Expire(context.Background(), leads))
		answer, err := l.ListServers(l.Ctx(), &adminv1.ListServersRequest{Vpc: l.vpc})
		return len(servicetest.Must(t, answer, err).GetServers())
	}
	l.Now = l.Now.Add(life - time.Second)
	l.keep(&adminv1.KeepServerRequest{Name: "orders", NetworkInterfaceId: server.GetNetworkInterfaceId()})
	l.Now = l.Now.Add(life - time.Second)
	if left(l.Servers, true) != 1 {
		t.Fatal("a server was removed although it was kept")
	}
	next := New(l.Config)
	l.Now = l.Now.Add(life)
	if left(next, false) != 1 || left(next, true) != 1 {
		t.Fatal("a new leader removed a server that could not call it yet")
	}
	l.Now = l.Now.Add(life)
	if left(next, true) != 0 || len(l.records("orders.internal.")) > 0 {
		t.Error("a server that nobody keeps is still there")
	}
}

// TestExpiredServerGetsItsAddressBack checks that a target group, which lists addresses, still leads to the same program.
func TestExpiredServerGetsItsAddressBack(t *testing.T) {
	l := newLab(t)
	keep := func(name string, former *statev1.Server) *statev1.Server {
		request := &adminv1.KeepServerRequest{Name: name, NetworkInterfaceId: former.GetNetworkInterfaceId(), Address: former.GetAddress()}
		return l.keep(request).GetServer()
	}
	orders, cache := keep("orders", nil), keep("cache", nil)
	l.Now = l.Now.Add(life)
	servicetest.Must(t, 0, l.Expire(t.Context(), true))

	again := keep("cache", cache)
	if again.GetAddress() != cache.GetAddress() || again.GetNetworkInterfaceId() == cache.GetNetworkInterfaceId() {
		t.Errorf("the expired server %v returned as %v", cache, again)
	}
	if other := keep("other", nil); other.GetAddress() != orders.GetAddress() {
		t.Fatalf("a new server has the address %s, want the free %s", other.GetAddress(), orders.GetAddress())
	}
	if got := keep("orders", orders).GetAddress(); got != "10.7.1.6" {
		t.Errorf("a server whose address is taken returned at %s, want 10.7.1.6", got)
	}
}

func TestExpiredServerKeepsItsOutage(t *testing.T) {
	l := newLab(t)
	keep := func(name, former string) string {
		return l.keep(&adminv1.KeepServerRequest{Name: name, NetworkInterfaceId: former}).GetServer().GetNetworkInterfaceId()
	}
	orders, cache := keep("orders", ""), keep("cache", "")
	key := state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: "target/10.7.1.4"}
	stored := &outagev1.StoredOutage{Outage: &outagev1.Outage{Interfaces: []string{orders}}}
	_, err := service.Commit(l.Ctx(), l.Config, func(*state.View) (*statev1.Txn, error) {
		return &statev1.Txn{Puts: []*statev1.Record{state.NewRecord(key, stored)}}, nil
	})
	servicetest.Must(t, 0, err)
	wantAt := func(when string, want ...string) {
		t.Helper()
		if got := l.View().Get(key).GetOutage().GetOutage().GetInterfaces(); !slices.Equal(got, want) {
			t.Errorf("%s, the outage affects %v, want %s", when, got, want)
		}
	}
	l.Now = l.Now.Add(life)
	servicetest.Must(t, 0, l.Expire(t.Context(), true))

	keep("cache", cache)
	wantAt("after another server has returned", orders)
	returned := keep("orders", orders)
	wantAt("after its server has returned", orders, returned)
}

// TestExpireOthers checks that a server that cannot be removed does not prevent the removal of other
// servers.
func TestExpireOthers(t *testing.T) {
	l := newLab(t)
	key := serverKey(service.CallerOf(l.Ctx()), l.vpc, "eni-0")
	l.Cluster.Put(t, record(key, &statev1.Server{VpcId: l.vpc, NetworkInterfaceId: "eni-0", Name: "no..name"}))
	l.keep(&adminv1.KeepServerRequest{Name: "orders"})
	servicetest.Must(t, 0, l.Expire(context.Background(), true))
	l.Now = l.Now.Add(life)
	if err := l.Expire(context.Background(), true); err == nil || !strings.Contains(err.Error(), "eni-0") {
		t.Errorf("removal of a broken server: %v", err)
	}
	if left := l.records("orders.internal."); len(left) > 0 {
		t.Errorf("another server is still there: %v", left)
	}
}

// TestIngress checks the sources that the rules of a server's groups admit.
func TestIngress(t *testing.T) {
	l := newLab(t)
	group, err := l.CreateSecurityGroup(l.Ctx(), &ec2v1.CreateSecurityGroupRequest{VpcId: &l.vpc, GroupName: new("web"), GroupDescription: new("web")})
	id := servicetest.Must(t, group, err).GetGroupId()
	for protocol, cidr := range map[string]string{"tcp": "10.7.2.0/24", "udp": "10.7.3.0/24"} {
		_, err := l.AuthorizeSecurityGroupIngress(l.Ctx(), &ec2v1.AuthorizeSecurityGroupIngressRequest{
			GroupId: &id, IpProtocol: &protocol, FromPort: new(int32(80)), ToPort: new(int32(81)), CidrIp: &cidr,
		})
		servicetest.Must(t, 0, err)
	}
	ports := []*statev1.ServerPort{{Port: 80, Bind: "127.7.1.4:40000"}}
	inDefault := l.keep(&adminv1.KeepServerRequest{Name: "members", Ports: ports})
	if in := inDefault.GetIngress(); len(in) != 1 || in[0].GetToPort() != 80 || !slices.Equal(in[0].GetSources(), []string{"10.7.1.4/32"}) {
		t.Errorf("the default group admits %v, want its members", in)
	}
	in := l.keep(&adminv1.KeepServerRequest{Name: "web", SecurityGroups: []string{id}, Ports: ports}).GetIngress()
	if len(in) != 1 || in[0].GetFromPort() != 80 || in[0].GetToPort() != 80 || !slices.Equal(in[0].GetSources(), []string{"10.7.2.0/24"}) {
		t.Errorf("the group admits %v", in)
	}
}
