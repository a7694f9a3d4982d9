package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/internal/file/lockfile"
	"github.com/posternhq/postern/internal/sched"
)

// cleanUpTimeout is how long the deletion of the load's resources may take. It covers an election after the last fault,
// and delays the error of a run whose cluster hangs.
const cleanUpTimeout = 15 * time.Second

const retryInterval = 200 * time.Millisecond

// joinLoads registers this process as one whose load uses the user's cluster in a directory. The last such process that calls leave
// deletes the resources of all loads, which share an endpoint.
func joinLoads(ctx context.Context, dir string) (leave func(grpc.ClientConnInterface) error, err error) {
	name := filepath.Join(dir, "load.lock")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return nil, err
	}
	unlock, err := lockfile.LockToRead(name)
	// The lock is exclusive while another run cleans up.
	for errors.Is(err, lockfile.ErrLocked) && sched.Sleep(ctx, retryInterval) {
		unlock, err = lockfile.LockToRead(name)
	}
	if err != nil {
		return nil, err
	}
	return func(conn grpc.ClientConnInterface) error {
		if err := unlock(); err != nil {
			return err
		}
		unlock, err := lockfile.Lock(name)
		if errors.Is(err, lockfile.ErrLocked) {
			return nil
		}
		if err != nil {
			return err
		}
		defer func() { _ = unlock() }()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
		defer cancel()
		for {
			err := load.CleanUp(ctx, conn)
			if err == nil {
				return nil
			}
			if !sched.Sleep(ctx, retryInterval) {
				return fmt.Errorf("the built-in load's resources remain until the end of the next run: %w", err)
			}
		}
	}, nil
}

// loadsUsersCluster reports whether the built-in load creates resources in a cluster that outlasts the run.
func (cfg Config) loadsUsersCluster() bool {
	client := cfg.Experiment.Client
	return !cfg.Replay && (cfg.Rate > 0 || client != nil && client.NeedsURL())
}

func (cfg Config) cleanUp(leave func(grpc.ClientConnInterface) error, conn grpc.ClientConnInterface) {
	done := func(error) {}
	if cfg.CleaningUp != nil {
		done = cfg.CleaningUp()
	}
	done(leave(conn))
}
