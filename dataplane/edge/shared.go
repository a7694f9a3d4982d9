package edge

import (
	"fmt"
	"log/slog"
	"runtime"

	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/fairshare"
)

// sharedResources holds what the APIs of an edge share, apart from the space for bodies.
type sharedResources struct {
	// unverified counts the bodies that are being received to verify their signatures.
	unverified *fairshare.Limit
	work       *fairshare.Queue
	shortages  *fairshare.Reporter
}

func newSharedResources(cfg *Config, logger *slog.Logger) (*sharedResources, error) {
	shortages, err := fairshare.NewReporter(logger, cfg.Registerer)
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return &sharedResources{
		unverified: fairshare.UnverifiedBodies(cfg.BodyMemory, spool.MaxRequest),
		work:       fairshare.NewQueue(runtime.GOMAXPROCS(0)),
		shortages:  shortages,
	}, nil
}

// shed refuses a request because a shared resource has run short.
func (q *request) shed(err error) verdict {
	q.shared.shortages.Report(err)
	q.reason = err.Error()
	return shareUsedUp
}
