package elbv2_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/elbv2"
	"github.com/posternhq/postern/controlplane/state"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestDeregisteredTargetDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.cluster.(*servicetest.Cluster).Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{DnsProfile: "fast"}))
		targets := []*elbv2v1.TargetDescription{{Id: new("10.1.1.100")}}
		deregister := func() {
			must(l.register("10.1.1.100"))
			must(l.elb.DeregisterTargets(l.ctx, &elbv2v1.DeregisterTargetsRequest{TargetGroupArn: l.group, Targets: targets}))
		}
		wantAfter := func(d time.Duration, want string, stored int) {
			t.Helper()
			time.Sleep(d)
			health := must(l.elb.DescribeTargetHealth(l.ctx, &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: l.group, Targets: targets}))
			if err := elbv2.ExpireDraining(l.ctx, service.Config{Cluster: l.cluster}.WithDefaults()); err != nil {
				t.Fatal(err)
			}
			got := health.GetTargetHealthDescriptions()[0].GetTargetHealth().GetState()
			draining := l.cluster.StaleView().Find(statev1.Type_TYPE_TARGET_GROUP, "", "web").GetTargetGroup().GetDraining()
			if got != want || len(draining) != stored {
				t.Errorf("the target is %s, and %d are stored as draining, want %s and %d", got, len(draining), want, stored)
			}
		}
		deregister()
		wantAfter(200*time.Second, "draining", 1)
		deregister()
		wantAfter(299*time.Second, "draining", 1)
		wantAfter(time.Second, "unused", 0)
	})
}

func TestChecksUseTheProtocolOfTheirGroup(t *testing.T) {
	l := newLab(t)
	for protocol, want := range map[string]string{"HTTP": "HTTP", "HTTPS": "HTTPS", "TCP": "TCP", "TLS": "TCP"} {
		if got := must(l.createGroup(protocol, protocol, "ip")).GetTargetGroups()[0].GetHealthCheckProtocol(); got != want {
			t.Errorf("a group with the protocol %s checks with %s, want %s", protocol, got, want)
		}
	}
}
