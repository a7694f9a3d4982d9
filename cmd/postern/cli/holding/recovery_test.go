package holding

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// restarting is a cluster with one process, which is ready from a certain time on.
type restarting struct {
	adminv1.AdminClient
	role               fault.Role
	state              string
	readyAt, checkedAt time.Time
}

func (r *restarting) Call(_ context.Context, _, _ string, _, out any) error {
	member := processes.MemberStatus{Member: processes.Member{Role: r.role}, State: r.state, Ready: !time.Now().Before(r.readyAt)}
	out.(*processes.Status).Members = []processes.MemberStatus{member}
	return nil
}

func (r *restarting) RecoverTargets(
	context.Context, *adminv1.RecoverTargetsRequest, ...grpc.CallOption,
) (*adminv1.RecoverTargetsResponse, error) {
	r.checkedAt = time.Now()
	return &adminv1.RecoverTargetsResponse{}, nil
}

func TestTargetsAreCheckedOnceTheServersListen(t *testing.T) {
	for _, c := range []struct {
		role        fault.Role
		state       string
		needs, want time.Duration
	}{
		{fault.Replica, processes.Running, time.Second, time.Second},
		{fault.Replica, processes.Running, time.Hour, 30 * time.Second},
		{fault.Replica, processes.Ended, time.Hour, 0},
		{fault.Node, processes.Running, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			r := &restarting{role: c.role, state: c.state, readyAt: began.Add(c.needs)}
			cluster := Cluster{Admin: r, Supervisor: &processes.Client{Client: supervision.Client{Caller: r}}}
			err := cluster.AwaitRecovery(t.Context())
			if err != nil || r.checkedAt.Sub(began) != c.want || cluster.Faults().Supervisor == nil {
				t.Errorf("%+v: the targets were checked after %v, with the error %v", c, r.checkedAt.Sub(began), err)
			}
		})
	}
}
