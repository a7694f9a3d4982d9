package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestLabels(t *testing.T) {
	l := newLab(t)
	// Target groups stand for all kinds, because they have every form of name.
	groups := []struct{ region, name, tag, stack, logical, want string }{
		{"us-west-2", "web", "Web servers", "app", "Web", "web"},
		{"us-west-2", "api", "", "", "", "us-west-2/api"},
		{"us-east-1", "api", "", "", "", "us-east-1/api"},
		{"us-west-2", "app-A-ABCDEFGH2345", "Blue servers", "app", "A", "Blue servers"},
		{"us-west-2", "app-B-ABCDEFGH2345", "twice", "app", "B", "B"},
		{"us-west-2", "app-C-ABCDEFGH2345", "twice", "app", "C", "app/C"},
		{"us-west-2", "app-Ne-C-ABCDEFGH2345", "app-Net-ZZZZZZZZ2345-c", "app-Net-ZZZZZZZZ2345", "C", "app-Net/C"},
		{"us-west-2", "app-D-ABCDEFGH2345", "", "app", "D", "us-west-2/app/D"},
		{"us-east-1", "app-D-ABCDEFGH6767", "", "app", "D", "us-east-1/app/D"},
		{"us-west-2", "app-web-ABCDEFGH2345", "", "app", "web", "app/web"},
		{"us-west-2", "tf-20260101120000123400000001", "", "", "", ""},
	}
	for _, g := range groups {
		key := state.Key{Type: statev1.Type_TYPE_TARGET_GROUP, Account: servicetest.Account, Region: g.region, ID: g.name}
		tags := map[string]string{"Name": g.tag, "aws:cloudformation:stack-name": g.stack, "aws:cloudformation:logical-id": g.logical}
		l.Cluster.Put(t, state.NewRecord(key, &statev1.TargetGroup{Tags: tags}))
	}
	labels := map[string]string{}
	for _, listed := range ok(l.ListLabels(l.Ctx(), &adminv1.ListLabelsRequest{})).GetLabels() {
		labels[listed.GetRegion()+" "+listed.GetId()] = listed.GetLabel()
	}
	set := lookup.AllLabels(l.Cluster.StaleView(), label.TargetGroup)
	for _, g := range groups {
		if got := labels[g.region+" "+g.name]; got != g.want {
			t.Errorf("the label of %s in %s is %q, want %q", g.name, g.region, got, g.want)
		}
		if found := ok(set.Find(g.want)); g.want != "" && (found.ID != g.name || found.Record.GetKey().GetRegion() != g.region) {
			t.Errorf("%q finds %v, want %s in %s", g.want, found.Record.GetKey(), g.name, g.region)
		}
	}
	if _, err := set.Find("app/D"); err == nil || !strings.Contains(err.Error(), "us-east-1/app/D (app-D-ABCDEFGH6767), us-west-2/app/D") {
		t.Errorf("an ambiguous name fails with %v, want both candidates", err)
	}
}

func TestLabelsStandForIDs(t *testing.T) {
	l := newLab(t)
	name := func(id, name string) string {
		ok(l.CreateTags(l.Ctx(), &ec2v1.CreateTagsRequest{ResourceIds: []string{id}, Tags: []*ec2v1.Tag{{Key: new("Name"), Value: &name}}}))
		return id
	}
	other := l.VPCWithDNS("10.2.0.0/16")
	name(l.Subnet(other, "10.2.1.0/24", "us-west-2b").GetSubnetId(), "second")
	vpc := name(l.VPCWithDNS("10.1.0.0/16"), "shop")
	endpoint := l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	name(endpoint.GetVpcEndpointId(), "Shop, front door")
	name(l.Subnet(vpc, "10.1.1.0/24", "us-west-2b").GetSubnetId(), "second")
	group := &ec2v1.CreateSecurityGroupRequest{VpcId: &vpc, GroupName: new("g"), GroupDescription: new("g")}
	name(ok(l.CreateSecurityGroup(l.Ctx(), group)).GetGroupId(), "clients")

	client := ok(l.EnsureClient(l.Ctx(), &adminv1.EnsureClientRequest{Vpc: "shop", Subnet: "second", SecurityGroups: []string{"clients"}}))
	if !strings.HasPrefix(client.GetAddress(), "10.1.1.") {
		t.Errorf("the client has the address %s, want one in 10.1.1.0/24", client.GetAddress())
	}
	explained := ok(l.ExplainConnection(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: "shop", Target: "Shop, front door"}))
	if got := explained.GetPaths()[0].GetAddress(); got != "10.1.0.4" {
		t.Errorf("the explanation leads to %s, want 10.1.0.4", got)
	}
	outage := ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Outage: `endpoint "Shop, front door" down`}))
	stored := l.Cluster.StaleView().Find(statev1.Type_TYPE_OUTAGE, "", outage.GetFault().GetId()).GetOutage().GetOutage()
	if !slices.Equal(stored.GetInterfaces(), endpoint.GetNetworkInterfaceIds()) {
		t.Errorf("the outage affects %v, want %v", stored.GetInterfaces(), endpoint.GetNetworkInterfaceIds())
	}
}
