package admin

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// interfaceTypes returns the types that the source of the services gives to network interfaces.
func interfaceTypes(t *testing.T) []string {
	assignment := regexp.MustCompile(`(?:InterfaceType(?: =|:)\s+new\(|InterfacePlan\{[^}]*Type:\s+|plan\.Type = |typeLambda = )"(\w+)"`)
	var types []string
	for _, file := range ok(filepath.Glob("../*/*.go")) {
		for _, match := range assignment.FindAllStringSubmatch(string(ok(os.ReadFile(file))), -1) {
			types = append(types, match[1])
		}
	}
	slices.Sort(types)
	types = slices.Compact(types)
	if !slices.Contains(types, "lambda") || !slices.Contains(types, "network_load_balancer") || !slices.Contains(types, "nat_gateway") {
		t.Fatalf("the search of the source has found only the types %v", types)
	}
	return types
}

// putOutage stores an outage that replaces the previous one.
func (l *lab) putOutage(t *testing.T, o *outagev1.Outage, beganAt int64) {
	o.Fault = "the test's outage"
	o.Share = 1
	key := state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: "test"}
	l.Cluster.Put(t, state.NewRecord(key, &outagev1.StoredOutage{Outage: o, BeganAt: beganAt}))
}

func TestEveryTypeOfInterfaceIsLostWithItsZone(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	near := l.Subnet(vpc, "10.1.1.0/24", "us-west-2a").GetSubnetId()
	far := l.Subnet(vpc, "10.1.2.0/24", "us-west-2b").GetSubnetId()
	eni := ok(l.CreateNetworkInterface(l.Ctx(), &ec2v1.CreateNetworkInterfaceRequest{SubnetId: &far})).GetNetworkInterface()
	record := l.View().Find(statev1.Type_TYPE_NETWORK_INTERFACE, "", vpc+"/"+eni.GetNetworkInterfaceId())
	open := &adminv1.Flow{Kind: flow.Connection, Vpc: vpc, SourceAddress: "10.1.1.9", Address: eni.GetPrivateIpAddress(), Port: 443}
	for _, kind := range interfaceTypes(t) {
		typed := proto.CloneOf(record.GetNetworkInterface())
		typed.InterfaceType = &kind
		l.Cluster.Put(t, state.NewRecord(state.KeyOf(record.GetKey()), typed))
		for o, want := range map[*outagev1.Outage]bool{{Zone: "us-west-2b"}: true, {Region: servicetest.Region}: true, {Zone: "us-west-2c"}: false} {
			l.putOutage(t, o, 0)
			request := &adminv1.ExplainConnectionRequest{Client: vpc, Subnet: near, Target: open.GetAddress()}
			stopsNew := slices.ContainsFunc(ok(l.ExplainConnection(l.Ctx(), request)).GetPaths()[0].GetHops(), func(h *adminv1.Hop) bool {
				return h.GetKind() == hopkind.Outage && !h.GetPasses()
			})
			stopsOpen := ok(l.CheckFlows(l.Ctx(), &adminv1.CheckFlowsRequest{Flows: []*adminv1.Flow{open}})).GetFaults()[0] != ""
			if stopsNew != want || stopsOpen != want {
				t.Errorf("%v stops a new connection to a %s: %t, and an open one: %t; want %t", o, kind, stopsNew, stopsOpen, want)
			}
		}
	}
}

func TestFlowFailsOnlyIfUsedDuringAnOutage(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Subnet(vpc, "10.1.1.0/24", "us-west-2a")
	const minute = 60_000
	l.putOutage(t, &outagev1.Outage{Zone: "us-west-2a"}, l.Config.WithDefaults().Now().UnixNano()-minute*1e6)
	partner := func(name string, usedMsAgo int64) *adminv1.Flow {
		return &adminv1.Flow{
			Kind: flow.Connection, Vpc: vpc, SourceAddress: "10.1.1.9", Name: name, Address: "192.0.2.1", Port: 443,
			External: true, Open: 1, UsedMsAgo: usedMsAgo,
		}
	}
	ok(l.ReportFlows(l.Ctx(), &adminv1.ReportFlowsRequest{Flows: []*adminv1.Flow{partner("busy", 0), partner("idle", 10*minute)}}))
	flows := ok(l.ListFlows(l.Ctx(), &adminv1.ListFlowsRequest{})).GetFlows()
	if len(flows) != 2 || flows[0].FailedMsAgo == nil || flows[1].FailedMsAgo != nil {
		t.Errorf("got %v, want a busy flow that has failed, and an idle one that has not", flows)
	}
}

func TestWhatDropsANewConnection(t *testing.T) {
	l := newLab(t)
	l.Cluster.Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: true}))
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := l.Subnet(vpc, "10.1.1.0/24", "us-west-2a").GetSubnetId()
	closed := ok(l.CreateSecurityGroup(l.Ctx(), &ec2v1.CreateSecurityGroupRequest{GroupName: new("g"), GroupDescription: new("g"), VpcId: &vpc}))
	host := func(groups ...string) string {
		created := ok(l.CreateNetworkInterface(l.Ctx(), &ec2v1.CreateNetworkInterfaceRequest{SubnetId: &subnet, Groups: groups}))
		return created.GetNetworkInterface().GetPrivateIpAddress()
	}
	client, cache, other, guarded := host(), host(), host(), host(closed.GetGroupId())
	l.Cluster.Put(t, state.NewRecord(state.Key{Type: statev1.Type_TYPE_SERVER, ID: "s"}, &statev1.Server{Name: "cache", VpcId: vpc, Address: cache}))
	elsewhere := &statev1.Server{Name: "cache", VpcId: "vpc-other", Address: other}
	l.Cluster.Put(t, state.NewRecord(state.Key{Type: statev1.Type_TYPE_SERVER, ID: "t"}, elsewhere))
	l.putOutage(t, &outagev1.Outage{Server: "cache"}, 0)
	for _, c := range []struct{ from, to, want string }{
		{client, other, ""},
		{client, cache, "the test's outage"},
		{client, guarded, "ingress rules sg-"},
		{client, "127.0.0.1", "no way out"},
		{client, "10.1.1.200", ""},
		{"10.1.1.200", guarded, ""},
	} {
		request := &adminv1.CheckFlowsRequest{AreNew: true}
		request.Flows = []*adminv1.Flow{{Kind: flow.Connection, Vpc: vpc, SourceAddress: c.from, Address: c.to, Port: 80}}
		response := ok(l.CheckFlows(l.Ctx(), request))
		if got := response.GetFaults()[0] + response.GetObstacles()[0]; !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("from %s to %s: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
