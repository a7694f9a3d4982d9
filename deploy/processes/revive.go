package processes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
)

// Revived describes what Revive has undone.
type Revived struct {
	Cleared            []supervision.Held
	Resumed, Restarted []string
}

// Revive ends the faults of processes and their links, resumes and restarts the members, and waits until the cluster is
// ready. It leaves the faults that the control plane stores, because clearing those needs a leader first.
func (c *Client) Revive(ctx context.Context) (Revived, error) {
	var revived Revived
	var status Status
	if err := c.ReadStatus(ctx, &status); err != nil {
		return revived, err
	}
	var errs []error
	for _, m := range status.Members {
		if m.State == Paused {
			resumed, err := c.Apply(ctx, supervision.Resume, m.Name)
			revived.Resumed = append(revived.Resumed, resumed.Members...)
			errs = append(errs, err)
		}
	}
	for _, held := range status.Faults {
		if held.Fault.Recorded() {
			continue
		}
		cleared, err := c.ClearFaults(ctx, supervision.Unwanted{IDs: []string{held.ID}})
		revived.Cleared = append(revived.Cleared, cleared.Cleared...)
		// A usage error means that the fault has expired in the meantime.
		if refusal, ok := errors.AsType[*ControlError](err); !ok || refusal.Kind != Usage {
			errs = append(errs, err)
		}
	}
	started, err := c.StartExited(ctx)
	revived.Restarted = started.Members
	if err := errors.Join(append(errs, err)...); err != nil {
		return revived, err
	}
	return revived, c.awaitAllReady(ctx)
}

// awaitAllReady waits until the cluster has a leader, and every member is ready.
func (c *Client) awaitAllReady(ctx context.Context) error {
	const interval = 100 * time.Millisecond
	for began := time.Now(); ; {
		var status Status
		if err := c.ReadStatus(ctx, &status); err != nil {
			return err
		}
		isAwaited := func(m MemberStatus) bool { return !m.Ready && m.Unfinished == "" }
		if status.Leader != "" && !slices.ContainsFunc(status.Members, isAwaited) {
			return nil
		}
		if time.Since(began) > restartTimeout || !sched.Sleep(ctx, interval) {
			return fmt.Errorf("the cluster is not ready yet: `postern cluster status%s` shows why", DirFlag(c.Dir))
		}
	}
}
