package processes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/posternhq/postern/internal/file/lockfile"
	"github.com/posternhq/postern/internal/sched"
)

// lockDir makes this process the only user of a directory. It retries briefly, because other processes take
// the lock for a moment just to check whether the directory is in use.
func lockDir(dir string) (unlock func() error, err error) {
	for range 20 {
		if unlock, err = lockfile.Lock(filepath.Join(dir, lockName)); !errors.Is(err, lockfile.ErrLocked) {
			break
		}
		time.Sleep(pollInterval)
	}
	return unlock, err
}

// inUse reports whether a process has locked a folder.
func inUse(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, lockName)); err != nil {
		return false
	}
	unlock, err := lockfile.Lock(filepath.Join(dir, lockName))
	if err == nil {
		_ = unlock()
	}
	return errors.Is(err, lockfile.ErrLocked)
}

// orphanedMembers returns the members that are still running although their supervisor has died. That never
// happens on Linux, but on other systems a paused process can't notice the supervisor's death.
//
// A PID alone is not proof, because it may have been reused. It is trusted only while the member's
// directory is locked.
func orphanedMembers(dir string, state *State) []string {
	var names []string
	for _, m := range state.Members {
		if m.PID != 0 && inUse(m.ownDir(dir)) {
			names = append(names, m.Name)
		}
	}
	return names
}

// killOrphans kills the orphaned members, and returns when they have exited.
func killOrphans(ctx context.Context, dir string, state *State) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for _, m := range state.Members {
		folder := m.ownDir(dir)
		if m.PID != 0 && inUse(folder) {
			if p, err := os.FindProcess(m.PID); err == nil {
				// Ignore the error, because the process may be exiting by itself.
				_ = p.Kill()
			}
		}
		for inUse(folder) {
			if !sched.Sleep(ctx, pollInterval) {
				return fmt.Errorf("%s still runs: a process uses %s; stop it first", m.Name, folder)
			}
		}
	}
	return nil
}
