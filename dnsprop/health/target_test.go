package health

import (
	"errors"
	"testing"

	"github.com/posternhq/postern/internal/edgehealth"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

func TestBalancerNeedsHealthyTargetInEachGroup(t *testing.T) {
	good := &dnsv1.ServiceTarget{Address: "10.0.1.8"}
	bad := &dnsv1.ServiceTarget{Address: "10.0.1.9"}
	for _, row := range []struct {
		targets []*dnsv1.ServiceTarget
		want    bool
	}{
		{[]*dnsv1.ServiceTarget{bad, good}, true},
		{[]*dnsv1.ServiceTarget{bad}, false},
		{nil, false},
	} {
		var m Monitor
		m.SetServices("vpc-1", "us-west-2", []*dnsv1.Service{{
			Name:            balancerName,
			Groups:          []*dnsv1.ServiceGroup{{Arn: "first", Targets: []*dnsv1.ServiceTarget{good}}},
			CrossZoneGroups: []*dnsv1.ServiceGroup{{Arn: "second", Targets: row.targets}},
		}})
		report := edgehealth.Report{Unhealthy: []edgehealth.Target{{Group: "second", Address: bad.GetAddress()}}}
		m.RecordResponses([]Response{{Report: report}})
		targets, _ := m.UpdateTargets(Conditions{AtOnce: true})
		if got := targets[balancerName].HealthyAt(0, 0); got != row.want {
			t.Errorf("with the targets %v, the load balancer is healthy: %t, want %t", row.targets, got, row.want)
		}
	}
}

func TestUnsettledServices(t *testing.T) {
	for _, row := range []struct {
		name               string
		response           Response
		endpoint, balancer bool
	}{
		{"has finished its checks", Response{}, false, false},
		{"is still checking", Response{Report: edgehealth.Report{Unsettled: []string{"group"}}}, false, true},
		{"knows other outages", Response{Report: edgehealth.Report{Outages: "zone us-west-2a down"}}, false, true},
		{"has missed one request", Response{Err: errors.New("refused")}, true, true},
		{"cannot be asked", Response{Err: edgehealth.ErrUnknown}, false, false},
	} {
		l := newLab(t)
		row.response.Edge = "edge1"
		l.monitor.RecordResponses([]Response{row.response, {Edge: "edge2"}})
		if got := l.monitor.Unsettled(l.conditions); got["vpce-1"] != row.endpoint || got[balancerName] != row.balancer {
			t.Errorf("if an edge %s, %v are unsettled, want the endpoint: %t, and the load balancer: %t",
				row.name, got, row.endpoint, row.balancer)
		}
	}
}
