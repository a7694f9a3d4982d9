package project

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// warmingUp is a cluster whose only target has a state until a certain time, and is then healthy.
type warmingUp struct {
	grpc.ClientConnInterface
	state string
	until time.Time
}

func (c warmingUp) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) error {
	if described, ok := response.(*elbv2v1.DescribeTargetHealthResponse); ok && time.Now().Before(c.until) {
		described.TargetHealthDescriptions = []*elbv2v1.TargetHealthDescription{{TargetHealth: &elbv2v1.TargetHealth{State: &c.state}}}
	}
	return nil
}

func TestWaitForHealthyTargets(t *testing.T) {
	for _, c := range []struct {
		state string
		lasts time.Duration
		want  string
	}{
		{"unhealthy", 10 * time.Second, "10s <nil>"},
		{"initial", time.Minute, "1m0s <nil>"},
		{"unhealthy", time.Hour, "30s the target"},
		{"initial", time.Hour, "5m0s the wait for the health checks of g"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			conn := warmingUp{state: c.state, until: began.Add(c.lasts)}
			var said sync.WaitGroup
			said.Add(1)
			s := &start{Config: Config{Conn: conn, Say: func(string) { said.Done() }}, admin: adminv1.NewAdminClient(conn)}
			err := s.awaitHealthy(t.Context(), server{targetGroup: "g"}, "arn")
			said.Wait()
			if got := fmt.Sprint(time.Since(began).Round(time.Second), " ", err); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s for %v: got %s, want %s", c.state, c.lasts, got, c.want)
			}
		})
	}
}
