package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// rolloutMarker starts the name of the stage variable override with which `postern api rollout` marks its
// canary. The rest of the name is the ID of the new deployment.
const rolloutMarker = "posternRollout_"

// canaryPanel compares the canary of a stage with the stage's own deployment.
type canaryPanel struct {
	// Rollout is true if the canary belongs to `postern api rollout`.
	Rollout bool
	Percent float64
	// Sides holds the counts of the canary, and then those of the stage's own deployment.
	Sides [2]canarySide
	// Causes lists why the canary denied or failed requests, with the most frequent cause first.
	Causes []*edgev1.Cause
	// Outdated is true if the API has been edited since the canary's deployment was created.
	Outdated bool
	// Uncounted maps each edge whose requests are missing from the counts to the reason.
	Uncounted map[string]string
	// Problem is the reason why there are no counts.
	Problem string
}

// canarySide counts the requests that one deployment has served at the current percentage.
type canarySide struct {
	Role                     string
	Deployment               ref
	Requests, Denied, Failed uint64
}

func (s *canarySide) add(counts *edgev1.DeploymentCounts) {
	for _, route := range counts.GetRoutes() {
		s.Requests += route.GetRequests()
		s.Denied += route.GetDenied()
		s.Failed += route.GetFailed()
	}
}

// Share formats a number of requests together with its share of all requests.
func (s canarySide) Share(n uint64) string {
	if n == 0 || s.Requests == 0 {
		return "0"
	}
	return fmt.Sprintf("%d (%.1f%%)", n, 100*float64(n)/float64(s.Requests))
}

// canaryOf returns the panel for a stage's canary, or nil if the stage has none.
func (v *visit) canaryOf(api string, stage *apigatewayv1.Stage, deployments []*apigatewayv1.Deployment) *canaryPanel {
	canary := stage.GetCanarySettings()
	if canary == nil {
		return nil
	}
	overrides := canary.GetStageVariableOverrides().GetEntries()
	_, marked := overrides[rolloutMarker+canary.GetDeploymentId()]
	p := &canaryPanel{
		// A canary to which a user has added overrides no longer belongs to the rollout.
		Rollout: marked && len(overrides) == 1,
		Percent: canary.GetPercentTraffic(),
		Sides: [2]canarySide{
			{Role: "Canary", Deployment: deploymentRef(deployments, canary.GetDeploymentId())},
			{Role: "Active", Deployment: deploymentRef(deployments, stage.GetDeploymentId())},
		},
		Uncounted: map[string]string{},
	}
	query := &edgev1.CanaryQuery{ApiId: api, Stage: stage.GetStageName()}
	answer, err := v.admin.GetCanaryCounts(v.ctx, &adminv1.GetCanaryCountsRequest{Query: query})
	if err != nil {
		p.Problem = apierr.FromGRPC(err).Message
		return p
	}
	p.Outdated = answer.GetCanaryOutdated()
	maps.Copy(p.Uncounted, answer.GetUnreached())
	for _, edge := range slices.Sorted(maps.Keys(answer.GetEdges())) {
		counts := answer.GetEdges()[edge]
		if counts.GetDeploymentId() != stage.GetDeploymentId() ||
			counts.GetCanaryDeploymentId() != canary.GetDeploymentId() ||
			counts.GetPercentTraffic() != p.Percent {
			p.Uncounted[edge] = "it does not serve this step"
			continue
		}
		p.Sides[0].add(counts.GetCanary())
		p.Sides[1].add(counts.GetStage())
		for _, cause := range counts.GetCanary().GetCauses() {
			p.addCause(cause)
		}
	}
	slices.SortStableFunc(p.Causes, func(a, b *edgev1.Cause) int { return cmp.Compare(b.GetRequests(), a.GetRequests()) })
	return p
}

// addCause adds one edge's cause to the equal cause of other edges.
func (p *canaryPanel) addCause(cause *edgev1.Cause) {
	for _, known := range p.Causes {
		if known.GetRoute() == cause.GetRoute() && known.GetStatus() == cause.GetStatus() && known.GetReason() == cause.GetReason() {
			known.Requests += cause.GetRequests()
			return
		}
	}
	p.Causes = append(p.Causes, cause)
}
