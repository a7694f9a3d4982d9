package bench

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// propagationTimeout is how long the load is delayed for edges that lack the newest version.
const propagationTimeout = 2 * time.Second

// awaitEdges gives the edges a moment to receive the newest version, because a load test usually follows a deployment.
// The result names that version, and the edges that still lack it.
func awaitEdges(ctx context.Context, admin adminv1.AdminClient) (*adminv1.WaitResponse, error) {
	last, err := progress.Await(ctx, admin, &adminv1.WaitRequest{Kinds: []string{"edges"}, TimeoutMs: propagationTimeout.Milliseconds()})
	if err != nil {
		return nil, fmt.Errorf("wait for the edges: %w", err)
	}
	return last, nil
}

// requireNewestVersion requires that the load tested the cluster's configuration, and not an older one that an edge
// still serves.
func (c *Config) requireNewestVersion(result *evidence.Result, r *Report) {
	if c.AllowStale {
		result.Exclude("--allow-stale accepted any version, so the edges may have served an old configuration.")
		return
	}
	if len(r.oldestVersions) == 0 {
		return
	}
	newest := r.propagation.GetIndex()
	current := result.Require("Every edge serves the configuration that the cluster had at the start").Routine()
	if c.Leaderless {
		current.Miss("The cluster has no leader, so its newest version is unknown. To accept any version, pass --allow-stale.")
		return
	}
	for _, edge := range slices.Sorted(maps.Keys(r.oldestVersions)) {
		rejects := func(p *adminv1.Place) bool { return p.GetId() == edge && p.GetState() == "nacked" }
		switch version := r.oldestVersions[edge]; {
		case version == 0 && !r.propagation.GetReached():
			current.Miss("Some edges lack version %d, and the responses name no version. Run the edges with --postern-headers=on.", newest)
		case version > 0 && version < newest:
			current.Miss("%s served version %d instead of %d, so it may lack your last changes. `postern status` shows why. "+
				"To test an edge that is cut off on purpose, pass --allow-stale.", edge, version, newest)
		case slices.ContainsFunc(r.propagation.GetBlocking(), rejects):
			current.Miss("%s has rejected a part of version %d. `postern status` shows why.", edge, newest)
		default:
			current.Observe("")
		}
	}
}
