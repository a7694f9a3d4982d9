package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// GetCanaryCounts asks all edges how a stage and its canary have answered their requests.
func (a *server) GetCanaryCounts(ctx context.Context, req *adminv1.GetCanaryCountsRequest) (*adminv1.GetCanaryCountsResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	api, err := a.scope(v, service.CallerOf(ctx)).API(req.GetQuery().GetApiId())
	if err != nil {
		return nil, err
	}
	stage, err := lookup.Stage(v, api, req.GetQuery().GetStage())
	if err != nil {
		return nil, err
	}
	query := &edgev1.CanaryQuery{ApiId: api.GetRestApi().GetId(), Stage: stage.GetStageName()}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Canary{Canary: query}})
	if err != nil {
		return nil, err
	}
	answer := &adminv1.GetCanaryCountsResponse{Edges: map[string]*edgev1.CanaryCounts{}}
	for _, r := range asked.Replies {
		if counts := r.GetAnswer().GetCanary(); counts != nil {
			answer.Edges[r.GetCarrier()] = counts
		}
	}
	answer.Unreached = a.unreached(asked, "edge", func(edge string) bool { return answer.Edges[edge] != nil })
	if canary := stage.GetCanarySettings(); canary != nil {
		answer.CanaryOutdated = a.cfg.EditedSince == nil || a.cfg.EditedSince(v, api, canary.GetDeploymentId())
	}
	if id := req.GetCompareDeploymentId(); id != "" && a.cfg.CompareAccess != nil {
		if answer.Access, err = a.cfg.CompareAccess(v, api, stage.GetStageName(), id); err != nil {
			return nil, err
		}
	}
	return answer, nil
}
