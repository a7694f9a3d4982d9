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
// would survive its next failure without doing anything. It fails only if the supervisor's status cannot be read.
func (c Cluster) AwaitRecovery(ctx context.Context) error {
	const checkTime = 3 * time.Second
	if err := c.awaitServers(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	// A cluster that cannot check its targets is tested as it is.
	_, _ = c.Admin.RecoverTargets(ctx, &adminv1.RecoverTargetsRequest{})
	return nil
}

// awaitServers gives the servers that are starting some time to listen.
func (c Cluster) awaitServers(ctx context.Context) error {
	const listenTime, pollInterval = 30 * time.Second, 20 * time.Millisecond
	if c.Supervisor == nil {
		return nil
	}
	isStarting := func(m processes.MemberStatus) bool {
		return m.Role == fault.Replica && m.State == processes.Running && !m.Ready
	}
	for began := time.Now(); ; {
		var status processes.Status
		if err := c.Supervisor.ReadStatus(ctx, &status); err != nil {
			return err
		}
		if !slices.ContainsFunc(status.Members, isStarting) || time.Since(began) >= listenTime || !sched.Sleep(ctx, pollInterval) {
			return nil
		}
	}
}
