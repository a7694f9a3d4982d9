package service

import (
	"context"

	"github.com/posternhq/postern/controlplane/state"
)

// MaxAttempts is how often Update tries to commit.
const MaxAttempts = maxAttempts

// Enter waits in the queue of writers of a root record.
func (cfg Config) Enter(ctx context.Context, root state.Key) (leave func(), err error) {
	return cfg.roots.acquire(ctx, root)
}
