package flow

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// judge is a cluster that gives its verdicts in turn, and then repeats the last. A verdict is f for a fault, o for an obstacle,
// e for an error, or p if the connection passes.
type judge struct {
	adminv1.AdminClient
	verdicts string
	asked    int
}

func (j *judge) CheckFlows(context.Context, *adminv1.CheckFlowsRequest, ...grpc.CallOption) (*adminv1.CheckFlowsResponse, error) {
	verdict := j.verdicts[min(j.asked, len(j.verdicts)-1)]
	j.asked++
	if verdict == 'e' {
		return nil, status.Error(codes.Unavailable, "no node")
	}
	return map[byte]*adminv1.CheckFlowsResponse{'f': {Faults: []string{"down"}}, 'o': {Obstacles: []string{"rules"}}}[verdict], nil
}

func TestPassingConnectionIsCheckedOnceForEachVersion(t *testing.T) {
	cluster := &judge{verdicts: "p"}
	r := NewReporter(cluster)
	for _, version := range []uint64{1, 1, 0, 2} {
		if r.CheckNew(t.Context(), Key{}, version) != nil {
			t.Errorf("at version %d, the connection is dropped", version)
		}
	}
	if cluster.asked != 2 || (*Reporter)(nil).CheckNew(t.Context(), Key{}, 1) != nil {
		t.Errorf("the cluster was asked %d times, want 2", cluster.asked)
	}
	for port := range uint16(maxPassing + 1) {
		r.CheckNew(t.Context(), Key{To: netip.AddrPortFrom(netip.IPv4Unspecified(), port)}, 2)
	}
	if len(r.passing) > maxPassing {
		t.Errorf("%d destinations are remembered", len(r.passing))
	}
}

func TestDroppedConnectionEndsWithItsClient(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	drop := NewReporter(&judge{verdicts: "fp"}).CheckNew(ctx, Key{}, 1)
	if cancel(); drop.Await(ctx, func() bool { return true }) {
		t.Error("the connection passes")
	}
}

func TestDroppedConnectionWaits(t *testing.T) {
	const forever = time.Hour
	for _, c := range []struct {
		verdicts, obstacle string
		wanted, waits      time.Duration
		passes             bool
	}{
		{"oop", "rules", forever, 2 * dropInterval, true},
		{"fop", "", forever, 2 * dropInterval, true},
		{"fe", "", forever, 10 * dropInterval, true},
		{"feeeeeeeeefe", "", forever, 20 * dropInterval, true},
		{"f", "", time.Second, time.Second, false},
		{"f", "", forever, outage.Silence, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			drop := NewReporter(&judge{verdicts: c.verdicts}).CheckNew(t.Context(), Key{}, 1)
			passes := drop.Await(t.Context(), func() bool { return time.Since(began) < c.wanted })
			if waited := time.Since(began); passes != c.passes || waited != c.waits || drop.Obstacle != c.obstacle {
				t.Errorf("%s: got %t after %v, with the obstacle %q", c.verdicts, passes, waited, drop.Obstacle)
			}
		})
	}
}
