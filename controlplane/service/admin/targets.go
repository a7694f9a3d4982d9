package admin

import (
	"context"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// RecoverTargets lets all edges check the targets that are not healthy.
func (a *server) RecoverTargets(ctx context.Context, _ *adminv1.RecoverTargetsRequest) (*adminv1.RecoverTargetsResponse, error) {
	query := &edgev1.HealthQuery{Recovers: true, Index: a.cfg.Cluster.StaleView().Index()}
	_, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Health{Health: query}})
	return &adminv1.RecoverTargetsResponse{}, err
}
