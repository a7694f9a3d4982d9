package lab

import (
	"context"
	"fmt"
	"time"

	"github.com/posternhq/postern/deploy/processes"
)

const (
	// readyTimeout is how long a process may take to become ready after all faults have ended.
	readyTimeout      = 30 * time.Second
	readyPollInterval = 50 * time.Millisecond
)

// AwaitRecovery waits until the processes that this run has restarted or resumed are ready. It returns at once while a
// fault of the run is in force, because a check at that time is meant to see the fault.
func (l *Lab) AwaitRecovery(ctx context.Context) error {
	ending, recovering := l.expiredFaults()
	if !recovering {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, h := range ending {
		select {
		case <-h.done:
		case <-ctx.Done():
			return fmt.Errorf("clear the fault %q: %w", h.injection.Fault, context.Cause(ctx))
		}
	}
	for last := error(nil); ; {
		err := l.checkRestartedAreReady(ctx)
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return last
		case <-time.After(readyPollInterval):
		}
	}
}

// expiredFaults returns the faults whose time is up. recovering is true if the run has stopped a process, and no fault
// remains in force.
func (l *Lab) expiredFaults() (ending []*activeFault, recovering bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.activeFaults {
		if h.duration == 0 || time.Since(h.injection.Began) < h.duration {
			return nil, false
		}
		ending = append(ending, h)
	}
	return ending, len(l.down) == 0 && len(l.everStopped) > 0
}

// checkRestartedAreReady returns an error for a process that this run has stopped, and that runs again but is not
// ready. CrashesSince reports the processes that do not run.
func (l *Lab) checkRestartedAreReady(ctx context.Context) error {
	var status processes.Status
	if err := l.client.ReadStatus(ctx, &status); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range status.Members {
		if l.everStopped[m.Name] && !m.Ready && (m.State == processes.Running || m.State == processes.Restarting) {
			return fmt.Errorf("%s is not ready %v after the last fault: %s", m.Name, readyTimeout, m.Reason)
		}
	}
	return nil
}
