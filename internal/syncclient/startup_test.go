package syncclient

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// nodeInState responds to health checks like a node that is "healthy", "hung" or "dead". A node in a state such as
// "at 2" has that version, but no leader.
type nodeInState struct {
	grpc.ClientConnInterface
	state string
}

func (n nodeInState) Invoke(ctx context.Context, _ string, _, response any, _ ...grpc.CallOption) error {
	var version uint64
	if _, err := fmt.Sscanf(n.state, "at %d", &version); err == nil {
		if r, ok := response.(*syncv1.GetClusterResponse); ok {
			r.Cluster = &syncv1.Cluster{Id: "c"}
			r.Index = version
		}
		return nil
	}
	switch n.state {
	case "healthy":
		response.(*healthv1.HealthCheckResponse).Status = healthv1.HealthCheckResponse_SERVING
		return nil
	case "hung":
		<-ctx.Done()
	}
	return errors.New("no response")
}

func TestCachedVersionWaitsForTheNodes(t *testing.T) {
	for _, test := range []struct {
		servers []string
		version uint64
		after   time.Duration
	}{
		{[]string{"healthy", "hung"}, 2, time.Second},
		{[]string{"hung", "healthy"}, 2, firstChoicePatience + time.Second},
		{[]string{"dead", "dead"}, 1, 0},
		{[]string{"hung", "dead"}, 1, StartupPatience},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOrigin()
			c, _ := restart(t, t.TempDir(), nil)
			o.change(map[string]string{"a": "1"})
			take(t, c, o.full())
			began := time.Now()
			c.cfg.Servers = test.servers
			c.cfg.Dial = func(state string) (grpc.ClientConnInterface, error) { return nodeInState{state: state}, nil }
			c.cfg.Start = func() {
				if after := time.Since(began); c.Index() != test.version || after != test.after {
					t.Errorf("started with version %d after %v, want %+v", c.Index(), after, test)
				}
			}
			server, end := c.beginStartup(t.Context(), test.servers[0])
			defer end()
			if server == "healthy" {
				time.Sleep(time.Second)
				take(t, c, o.change(map[string]string{"a": "2"}))
				s := &stream{c: c}
				s.current(&syncv1.Current{Index: 2, Echo: uint64(c.cfg.Clock())})
			}
			<-c.Started()
			if isConfirmed := len(c.pending()) == 0; isConfirmed != (server == "healthy") {
				t.Errorf("%v: %v is pending", test.servers, c.pending())
			}
		})
	}
}

func TestStartWithoutALeaderAsksTheNewestNode(t *testing.T) {
	for _, test := range []struct {
		servers    []string
		want       string
		after      time.Duration
		hasStarted bool
	}{
		{[]string{"hung", "at 2", "hung"}, "at 2", searchPatience, false},
		{[]string{"at 1", "at 3", "at 2", "dead"}, "at 3", 0, false},
		{[]string{"dead", "at 1"}, "at 1", 0, true},
		// The hung node may yet turn out to be a slow leader.
		{[]string{"hung", "at 1"}, "at 1", searchPatience, false},
		// An older release reports no version.
		{[]string{"dead", "at 0"}, "at 0", 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOrigin()
			c, _ := restart(t, t.TempDir(), nil)
			o.change(map[string]string{"a": "1"})
			take(t, c, o.full())
			c.cluster.Store(&syncv1.Cluster{Id: "c"})
			c.cfg.Servers = test.servers
			c.cfg.Dial = func(state string) (grpc.ClientConnInterface, error) { return nodeInState{state: state}, nil }
			began := time.Now()
			server, end := c.beginStartup(t.Context(), test.servers[0])
			defer end()
			hasStarted := c.CheckStarted() == nil
			if server != test.want || time.Since(began) != test.after || hasStarted != test.hasStarted {
				t.Errorf("chose %q after %v, started: %v; want %+v", server, time.Since(began), hasStarted, test)
			}
		})
	}
}
