package health

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/edgehealth"
	"github.com/posternhq/postern/internal/outage"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

const (
	endpointName = "a1b2c3d4e5-vpce-1.execute-api.us-west-2.amazonaws.com."
	balancerName = "shop-1.elb.us-west-2.amazonaws.com."
	both         = "[10.0.1.4 10.0.2.4]"
	onlyB        = "[10.0.2.4]"
)

var zoneAIsDown = outage.List{{Zone: "us-west-2a", Share: 1}}

// lab has an endpoint and a load balancer in two zones. Changes are noticed after 30 s, and shown 10 s later.
type lab struct {
	*testing.T
	monitor    Monitor
	conditions Conditions
}

func newLab(t *testing.T) *lab {
	interfaces := []*dnsv1.ServiceInterface{
		{Id: "eni-a", Zone: "us-west-2a", Address: "10.0.1.4"},
		{Id: "eni-b", Zone: "us-west-2b", Address: "10.0.2.4"},
	}
	group := &dnsv1.ServiceGroup{Arn: "group", Targets: []*dnsv1.ServiceTarget{
		{Address: "10.0.1.8", Zone: "us-west-2a"},
		{Address: "10.0.1.9", Zone: "us-west-2a"},
		{Address: "10.0.2.8", Zone: "us-west-2b"},
	}}
	l := &lab{T: t}
	l.monitor.SetServices("vpc-1", "us-west-2", []*dnsv1.Service{
		{Id: "vpce-1", Interfaces: interfaces},
		{Id: "arn", Name: balancerName, Interfaces: interfaces, Groups: []*dnsv1.ServiceGroup{group}},
	})
	l.conditions.Profile = propagation.Profile{Detection: propagation.Fixed(30 * time.Second), Sync: propagation.Fixed(10 * time.Second)}
	l.conditions.Edges = []*dnsv1.Edge{{Id: "edge1", Zones: []string{"a"}}, {Id: "edge2", Zones: []string{"b"}}}
	return l
}

// expect checks the addresses of a name at a second of the DNS clock.
func (l *lab) expect(second int, name, want string) {
	l.Helper()
	l.conditions.Now = int64(time.Duration(second) * time.Second)
	health, _ := l.monitor.Update(l.conditions)
	all := []netip.Addr{netip.MustParseAddr("10.0.1.4"), netip.MustParseAddr("10.0.2.4")}
	if got := fmt.Sprint(health.HealthyAddresses(name, all, 0, l.conditions.Now)); got != want {
		l.Errorf("at %d s, %s has the addresses %s, want %s", second, name, got, want)
	}
}

func TestOutageFollowsTheDelays(t *testing.T) {
	l := newLab(t)
	l.conditions.Outages = zoneAIsDown
	l.expect(100, endpointName, both)
	l.expect(139, endpointName, both)
	l.expect(140, endpointName, onlyB)
	l.expect(140, "dualstack."+balancerName, onlyB)
	l.expect(140, "vpce-2-abc.execute-api.us-west-2.vpce.amazonaws.com.", both)
	l.conditions.Outages = nil
	l.expect(200, endpointName, onlyB)
	l.expect(239, endpointName, onlyB)
	l.expect(240, endpointName, both)
	if len(l.monitor.health) > 0 {
		t.Errorf("after the recovery, the monitor still holds %v", l.monitor.health)
	}
}

func TestShortOutageIsNotNoticed(t *testing.T) {
	l := newLab(t)
	l.conditions.Outages = zoneAIsDown
	l.expect(100, endpointName, both)
	l.conditions.Outages = nil
	l.expect(129, endpointName, both)
	l.expect(140, endpointName, both)
}

func TestNameKeepsAllAddressesIfAllAreDown(t *testing.T) {
	l := newLab(t)
	l.conditions.AtOnce = true
	l.conditions.Outages = zoneAIsDown
	l.expect(100, endpointName, onlyB)
	l.conditions.Outages = outage.List{{Region: "us-west-2", Share: 1}}
	l.expect(100, endpointName, both)
}

func TestOnlyEdgesThatDoNotRespondAreLost(t *testing.T) {
	for want, err := range map[string]error{onlyB: errors.New("refused"), both: edgehealth.ErrUnknown} {
		l := newLab(t)
		l.conditions.AtOnce = true
		for range failureThreshold {
			l.expect(100, endpointName, both)
			l.monitor.RecordResponses([]Response{{Edge: "edge1", Err: err}, {Edge: "edge2"}})
		}
		l.expect(100, endpointName, want)
	}
}

func TestBalancerLeavesZoneWithoutHealthyTarget(t *testing.T) {
	l := newLab(t)
	report := edgehealth.Report{Unhealthy: []edgehealth.Target{{Group: "group", Address: "10.0.1.8"}}}
	l.monitor.RecordResponses([]Response{{Edge: "edge1", Report: report}})
	l.expect(100, balancerName, both)
	l.expect(200, balancerName, both)
	report.Unhealthy = append(report.Unhealthy, edgehealth.Target{Group: "group", Address: "10.0.1.9"})
	l.monitor.RecordResponses([]Response{{Edge: "edge1", Report: report}})
	l.expect(200, balancerName, both)
	l.expect(210, balancerName, onlyB)
	l.expect(210, endpointName, both)
}
