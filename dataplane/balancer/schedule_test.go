package balancer

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/outage"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	"github.com/posternhq/postern/test/poll"
)

func TestHangingCheckDoesNotDelayTheNext(t *testing.T) {
	var hangs atomic.Bool
	var hanging atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			hanging.Add(1)
			defer hanging.Add(-1)
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	to := &edgev1.Socket{Address: at.Addr().String(), Port: uint32(at.Port())}
	l := newLab(t, loadbalancer.HTTP, targetAt("10.0.0.1", &edgev1.Path{To: to}))
	g := l.balancer.Groups[0]
	g.Instant = false
	g.CheckInterval = int64(100 * time.Millisecond)
	// The timeout outlasts the test, so only its shortening can end a check.
	g.Group.HealthCheckTimeoutSeconds = new(int32(3600))
	g.Group.HealthCheckIntervalSeconds = new(int32(7200))
	g.Group.UnhealthyThresholdCount = new(int32(3))
	l.install()
	l.awaitHealth("healthy")
	poll.Until(t, "the new settings are in use", func() bool { return len(l.Pending()) == 0 })

	hangs.Store(true)
	poll.Until(t, "three checks hang together", func() bool { return hanging.Load() >= 3 })
	l.awaitHealth("unhealthyTarget.Timeout")
	hangs.Store(false)
	l.awaitHealth("healthy")
}

func TestPatience(t *testing.T) {
	const s = time.Second
	for _, row := range []struct {
		name, state                    string
		interval, latency, delay, want time.Duration
	}{
		{"real time", loadbalancer.Healthy, 30 * s, 0, 0, 10 * s},
		{"double speed", loadbalancer.Healthy, 15 * s, 0, 0, 5 * s},
		{"fast clock", loadbalancer.Healthy, s, 0, 0, minPatience},
		{"frozen clock", loadbalancer.Healthy, 0, 0, 0, 10 * s},
		{"slow target", loadbalancer.Healthy, s, s, 0, 4 * s},
		{"injected delay", loadbalancer.Healthy, s, 0, 3 * s, 5 * s},
		{"unhealthy target", loadbalancer.Unhealthy, s, 0, 0, 10 * s},
	} {
		settings := &elbv2v1.TargetGroup{HealthCheckIntervalSeconds: new(int32(30)), HealthCheckTimeoutSeconds: new(int32(10))}
		g := &group{TargetGroup: &edgev1.TargetGroup{Group: settings, CheckInterval: int64(row.interval)}}
		r := round{member: &member{group: g}, health: &elbv2v1.TargetHealth{State: &row.state}, latency: row.latency}
		if got := r.patience(outage.List{{DelayNanos: int64(row.delay)}}); got != row.want {
			t.Errorf("%s: a check waits for %v, want %v", row.name, got, row.want)
		}
	}
}

func TestTargetThatWorksAgainRecoversOnRequest(t *testing.T) {
	var status, checks atomic.Int32
	status.Store(http.StatusServiceUnavailable)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		checks.Add(1)
		w.WriteHeader(int(status.Load()))
	}))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	to := &edgev1.Socket{Address: at.Addr().String(), Port: uint32(at.Port())}
	l := newLab(t, loadbalancer.HTTP, targetAt("10.0.0.1", &edgev1.Path{To: to}))
	l.awaitHealth("unhealthyTarget.ResponseCodeMismatch")
	g := l.balancer.Groups[0]
	g.Instant = false
	g.CheckInterval = int64(time.Hour)
	g.Group.HealthyThresholdCount = new(int32(5))
	l.install()
	poll.Until(t, "the new settings are in use", func() bool { return len(l.Pending()) == 0 })

	const mostChecks = 3
	checks.Store(0)
	if l.current.Load().recoverTargets(t.Context()); checks.Load() > mostChecks {
		t.Errorf("a broken target got %d checks", checks.Load())
	}
	status.Store(http.StatusOK)
	poll.Until(t, "the target is healthy", func() bool {
		l.Health(&edgev1.HealthQuery{Recovers: true})
		return len(l.TargetReport().Healthy) == 1
	})
}
