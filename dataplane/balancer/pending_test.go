package balancer

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/poll"
)

func TestTargetIsPendingUntilChecked(t *testing.T) {
	respond := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-respond:
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	path := &edgev1.Path{To: &edgev1.Socket{Address: at.Addr().String(), Port: uint32(at.Port())}}
	l := newLab(t, loadbalancer.HTTP, targetAt("10.0.0.1", path))
	finishCheck := func(after string) {
		t.Helper()
		if got := l.Pending(); len(got) != 1 || got[0].Since != l.index {
			t.Fatalf("after %s: got the pending effects %v, want one since version %d", after, got, l.index)
		}
		respond <- struct{}{}
		poll.Until(t, "no effect is pending", func() bool { return len(l.Pending()) == 0 })
	}
	finishCheck("the registration")
	l.install()
	if got := l.Pending(); len(got) != 0 {
		t.Errorf("after a version without changes: got the pending effects %v, want none", got)
	}
	l.balancer.Groups[0].Group.HealthCheckPath = new("/ready")
	l.install()
	finishCheck("a change of the health check")
}
