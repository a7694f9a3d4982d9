package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/lookup"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (l *lab) faults() string {
	var ids []string
	for _, f := range ok(l.ListDnsFaults(l.Ctx(), &adminv1.ListDnsFaultsRequest{})).GetFaults() {
		ids = append(ids, f.GetId())
	}
	return strings.Join(ids, " ")
}

func TestDNSFaults(t *testing.T) {
	l := newLab(t)
	for name, bad := range map[string]*adminv1.SetDnsFaultRequest{
		"kind":     {Kind: "dns-idle"},
		"two":      {Kind: "dns-down", Name: "a", Zone: "b"},
		"place":    {Kind: "dns-down", Place: "edge1"},
		"no lag":   {Kind: "dns-lag"},
		"lag":      {Kind: "dns-lag", LagMs: -1},
		"overflow": {Kind: "dns-lag", LagMs: 1 << 60},
		"duration": {Kind: "dns-down", DurationMs: -1},
		"for ever": {Kind: "dns-down", DurationMs: 1 << 60},
		"odd name": {Kind: "dns-down", Name: "a b"},
		"unknown":  {Kind: "eni-slow"},
	} {
		if _, err := l.SetDnsFault(l.Ctx(), bad); err == nil {
			t.Errorf("%s: %v was accepted", name, bad)
		}
	}
	if got := l.faults(); got != "" || l.View().Index() != 0 && len(slices.Collect(l.View().All(statev1.Type_TYPE_DNS_FAULT))) > 0 {
		t.Errorf("refused, and yet in force: %s", got)
	}

	set := ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-lag", Zone: "Execute-API.us-west-2.amazonaws.com", Place: "ns3", LagMs: 5000}))
	if f := set.GetFault(); f.GetId() != "dns-lag:.execute-api.us-west-2.amazonaws.com.@ns3" || f.GetLagMs() != 5000 || f.GetEndsAtUnixNano() != 0 || set.GetIndex() != l.View().Index() {
		t.Errorf("set %v", set)
	}
	if got := lookup.CanonicalName(`0\05726.2.0.192.in-addr.ARPA`); got != "0/26.2.0.192.in-addr.arpa." {
		t.Errorf("a name as Route 53 shows it became %s", got)
	}
	again := ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-lag", Zone: "execute-api.us-west-2.amazonaws.com.", Place: "ns3", LagMs: 7000}))
	if again.GetFault().GetId() != set.GetFault().GetId() || again.GetFault().GetLagMs() != 7000 {
		t.Errorf("set again %v", again)
	}
	ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-down", DurationMs: 60_000}))
	if got := l.faults(); got != "dns-down "+set.GetFault().GetId() {
		t.Errorf("in force: %s", got)
	}
	status := ok(l.Status(l.Ctx(), &adminv1.StatusRequest{}))
	if got := status.GetDns().GetFaults(); len(got) != 2 || got[1].GetLagMs() != 7000 {
		t.Errorf("status says %v", got)
	}

	// The fault expires according to the DNS clock. The next write then deletes its record.
	ok(l.AdvanceDns(l.Ctx(), &adminv1.AdvanceDnsRequest{DurationMs: 59_999}))
	if got := l.faults(); !strings.HasPrefix(got, "dns-down ") {
		t.Errorf("a moment before its end: %s", got)
	}
	ok(l.AdvanceDns(l.Ctx(), &adminv1.AdvanceDnsRequest{DurationMs: 1}))
	if got := l.faults(); got != set.GetFault().GetId() {
		t.Errorf("after its end: %s", got)
	}
	if _, err := l.ClearDnsFaults(l.Ctx(), &adminv1.ClearDnsFaultsRequest{Ids: []string{"dns-down", set.GetFault().GetId()}}); err == nil || !strings.Contains(err.Error(), `"dns-down"`) {
		t.Errorf("clearing what is over: %v", err)
	}
	if l.faults() == "" {
		t.Error("a refused clear cleared something")
	}
	cleared := ok(l.ClearDnsFaults(l.Ctx(), &adminv1.ClearDnsFaultsRequest{Ids: []string{set.GetFault().GetId()}}))
	if len(cleared.GetCleared()) != 1 || l.faults() != "" || l.View().Get(faultKey("dns-down")) != nil {
		t.Errorf("cleared %v, in force %s", cleared, l.faults())
	}
	for _, bad := range []*adminv1.ClearDnsFaultsRequest{{}, {All: true, Ids: []string{"dns-down"}}} {
		if _, err := l.ClearDnsFaults(l.Ctx(), bad); err == nil {
			t.Errorf("%v was accepted", bad)
		}
	}
	index := l.View().Index()
	if none := ok(l.ClearDnsFaults(l.Ctx(), &adminv1.ClearDnsFaultsRequest{All: true})); len(none.GetCleared()) != 0 || l.View().Index() != index {
		t.Errorf("clearing nothing: %v", none)
	}
	for i := range maxDNSFaults {
		ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-down", Name: fmt.Sprintf("n%d.example", i)}))
	}
	if _, err := l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-down", Name: "one.more"}); err == nil {
		t.Error("no bound on faults")
	}
	ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Kind: "dns-down", Name: "n1.example"})) // replaces
	if all := ok(l.ClearDnsFaults(l.Ctx(), &adminv1.ClearDnsFaultsRequest{All: true})); len(all.GetCleared()) != maxDNSFaults || l.faults() != "" {
		t.Errorf("%d cleared", len(all.GetCleared()))
	}
}

func TestCustomProfile(t *testing.T) {
	l := newLab(t)
	content := &statev1.DnsProfile{Sync: &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(time.Minute)}}, PositiveTtl: 30}
	for name, bad := range map[string]*adminv1.Settings{
		"no name":  {CustomDnsProfile: content},
		"built in": {DnsProfile: proto.String("aws"), CustomDnsProfile: content},
		"resolver": {DnsProfile: proto.String("office"), CustomDnsProfile: &statev1.DnsProfile{Resolver: "ttl=x"}},
		"content":  {DnsProfile: proto.String("office"), CustomDnsProfile: &statev1.DnsProfile{Lost: 2}},
		"unknown":  {DnsProfile: proto.String("office")},
	} {
		if _, err := l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: bad}); err == nil {
			t.Errorf("%s: %v was accepted", name, bad)
		}
	}
	ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{DnsProfile: proto.String("office"), CustomDnsProfile: content}}))
	named := ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{DnsProfile: proto.String("office")}}))
	if !proto.Equal(named.GetSettings().GetCustomDnsProfile(), content) {
		t.Errorf("naming it again lost its content: %v", named)
	}
	built := ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{DnsProfile: proto.String("fast")}}))
	if built.GetSettings().GetCustomDnsProfile() != nil {
		t.Errorf("a built-in profile with content: %v", built)
	}
}
