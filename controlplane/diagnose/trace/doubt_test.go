package trace

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// The alarm is behind an alias, a standby record and a calculated check, so no answer mentions it.
func TestDoubtAboutAlarmBehindAName(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	for _, stored := range []struct{ kind, id, text string }{
		{"hosted_zone", "Z1", `id: "Z1" name: "shop.example."`},
		{"rrset", "Z1 example.shop.plain. A", `type: "A" values: "10.1.0.4"`},
		{"rrset", "Z1 example.shop.www. A", `type: "A" alias {dns_name: "api.shop.example."}`},
		{"rrset", "Z1 example.shop.api. A standby", `type: "A" routing {failover: "SECONDARY"} health_check_id: "sum"`},
		{"health_check", "sum", `check {health_check_config {type: "CALCULATED" child_health_checks {values: "alarm"}}}`},
		{"health_check", "alarm", `check {health_check_config {type: "CLOUDWATCH_METRIC"}
			cloud_watch_alarm_configuration {namespace: "AWS/Lambda" metric_name: "Errors"}}`},
	} {
		r := &statev1.Record{}
		text := fmt.Appendf(nil, "key {type: TYPE_%s account: %q id: %q} %s {%s}",
			strings.ToUpper(stored.kind), servicetest.Account, stored.id, stored.kind, stored.text)
		if err := prototext.Unmarshal(text, r); err != nil {
			t.Fatal(err)
		}
		l.Cluster.Put(t, r)
	}
	explain := func(host string) *adminv1.ExplainConnectionResponse {
		outcome := &dnsv1.Outcome{
			Result: &dnsv1.Result{Rcode: "NOERROR", Records: []string{host + ". 60 IN A 10.1.0.4"}},
			Links:  []*dnsv1.Link{{Name: host + ".", ZoneId: "Z1"}},
		}
		explanation := &dnsv1.Explanation{Places: []*dnsv1.PlaceAnswer{{Outcomes: []*dnsv1.Outcome{outcome}}}}
		reply := &clusterv1.Reply{Carrier: "dns1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Explanation{Explanation: explanation}}}
		tracer := l.asked(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
			if q.GetProbe() != nil {
				return &ask.Asked{}
			}
			return &ask.Asked{Replies: []*clusterv1.Reply{reply}}
		})
		return ok(tracer.Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: host}))
	}
	if got := explain("plain.shop.example"); len(got.GetDoubts()) > 0 || got.GetVerdict() != adminv1.Verdict_VERDICT_REACHED {
		t.Errorf("a name without checks has the doubts %v and the verdict %v, want none and reached", got.GetDoubts(), got.GetVerdict())
	}
	got := explain("www.shop.example")
	if doubts := got.GetDoubts(); len(doubts) != 1 || doubts[0].GetName() != "alarm-without-data" ||
		!strings.Contains(doubts[0].GetText(), "Errors of AWS/Lambda, for which Postern has no data") {
		t.Errorf("got the doubts %v, want one about the alarm's metric", doubts)
	}
	if got.GetVerdict() != adminv1.Verdict_VERDICT_UNCHECKED {
		t.Errorf("got %v (%s), want unchecked", got.GetVerdict(), got.GetSummary())
	}
}

func TestDoubtAboutFirewallThatAStackLeftOut(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	endpoint := l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()).GetVpcEndpointId()
	for _, test := range []struct {
		kind, vpc  string
		wantDoubts int
	}{
		{"AWS::CloudWatch::Dashboard", vpc, 0},
		{"AWS::NetworkFirewall::Firewall", "vpc-other", 0},
		{"AWS::NetworkFirewall::Firewall", vpc, 1},
	} {
		key := state.Key{Type: statev1.Type_TYPE_STACK_RESOURCE, Account: servicetest.Account, Region: "us-west-2", ID: "stack/Guard"}
		properties := &statev1.StackResourceState{Properties: fmt.Sprintf(`{"VpcId":%q}`, test.vpc)}
		l.Cluster.Put(t, state.NewRecord(key, &statev1.StackResource{LogicalId: "Guard", Type: test.kind, State: properties}))
		got := ok(l.alone().Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: endpoint}))
		if len(got.GetDoubts()) != test.wantDoubts {
			t.Errorf("with an %s in %s, got the doubts %v, want %d", test.kind, test.vpc, got.GetDoubts(), test.wantDoubts)
		}
	}
}

func TestMockHasNoDoubtAboutServers(t *testing.T) {
	doubt := leniency.Doubt{Name: string(mark.BackendAddress), Backend: leniency.Backend{ServersOf: "a"}}
	steps := []*edgev1.StepResult{{Name: hopkind.Integration, Outcome: edgev1.StepOutcome_STEP_OUTCOME_PASSES}}
	for name, test := range map[string]struct {
		run     dryRun
		dropped bool
	}{
		"a mock":             {dryRun{result: &edgev1.ProbeResult{Steps: steps}}, true},
		"a server":           {dryRun{result: &edgev1.ProbeResult{Steps: steps, Backend: &edgev1.BackendRequest{Url: "http://127.0.0.1"}}}, false},
		"an unknown backend": {dryRun{}, false},
	} {
		traced := &trace{callsServer: map[string]bool{}}
		traced.noteBackend("a", &test.run)
		if got := traced.concernsUncalledServer(doubt); got != test.dropped {
			t.Errorf("%s: the doubt is dropped: %t, want %t", name, got, test.dropped)
		}
	}
}
