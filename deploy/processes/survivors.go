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

// lock makes this process the only one that uses a folder. Whoever only looks whether it is
// in use has it for a moment, too.
func lock(dir string) (unlock func() error, err error) {
	for range 20 {
		if unlock, err = lockfile.Lock(filepath.Join(dir, lockName)); !errors.Is(err, lockfile.ErrLocked) {
			break
		}
		time.Sleep(pollEvery)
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

// survivors returns the members that run although their supervisor has died. On Linux, none
// does. On other systems, a process that was paused can't notice the death.
//
// The number of a process alone doesn't tell whose it is: another may have got it since.
// But while somebody uses the member's folder, it is the member.
func survivors(dir string, state *State) []string {
	var names []string
	for _, m := range state.Members {
		if m.PID != 0 && inUse(m.folder(dir)) {
			names = append(names, m.Name)
		}
	}
	return names
}

// endSurvivors kills them, and returns when they have ended.
func endSurvivors(ctx context.Context, dir string, state *State) error {
	ctx, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	for _, m := range state.Members {
		folder := m.folder(dir)
		if m.PID != 0 && inUse(folder) {
			if p, err := os.FindProcess(m.PID); err == nil {
				_ = p.Kill() // it may be ending by itself
			}
		}
		for inUse(folder) {
			if !sched.Sleep(ctx, pollEvery) {
				return fmt.Errorf("%s still runs: a process uses %s; end it first", m.Name, folder)
			}
		}
	}
	return nil
}
