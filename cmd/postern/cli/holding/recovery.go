package holding

import (
	"context"
	"slices"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// AwaitRecovery removes the aftermath of earlier faults. A target that is still out of service gets no requests, so a client
// would survive its next failure without doing anything. After an error, the cluster is tested as it is.
func (c Cluster) AwaitRecovery(ctx context.Context) {
	const listenTime, checkTime, pollInterval = 30 * time.Second, 3 * time.Second, 20 * time.Millisecond
	for began := time.Now(); time.Since(began) < listenTime && c.hasStartingServer(ctx) && sched.Sleep(ctx, pollInterval); {
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	_, _ = c.Admin.RecoverTargets(ctx, &adminv1.RecoverTargetsRequest{})
}

func (c Cluster) hasStartingServer(ctx context.Context) bool {
	var status processes.Status
	if c.Supervisor == nil || c.Supervisor.ReadStatus(ctx, &status) != nil {
		return false
	}
	return slices.ContainsFunc(status.Members, func(m processes.MemberStatus) bool {
		return m.Role == fault.Replica && m.State == processes.Running && !m.Ready
	})
}
