package admin

import (
	"context"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// TryPolicy shows what a proposed resource policy would change. All edges evaluate it against their recent
// requests to a stage, and compare the results with those of the current policy.
func (a *server) TryPolicy(ctx context.Context, req *adminv1.TryPolicyRequest) (*adminv1.TryPolicyResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	api, err := a.scope(v, service.CallerOf(ctx)).API(req.GetTrial().GetApiId())
	if err != nil {
		return nil, err
	}
	if _, err := lookup.Stage(v, api, req.GetTrial().GetStage()); err != nil {
		return nil, err
	}
	text, err := savedPolicy(api, req.GetTrial().GetPolicy())
	if err != nil {
		return nil, err
	}
	trial := &edgev1.PolicyTrial{ApiId: api.GetRestApi().GetId(), Stage: req.GetTrial().GetStage(), Policy: text}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Trial{Trial: trial}})
	if err != nil {
		return nil, err
	}
	sum, heard := &edgev1.TrialResult{}, map[string]bool{}
	for _, r := range asked.Replies {
		one := r.GetAnswer().GetTrial()
		if one == nil || heard[r.GetCarrier()] {
			continue
		}
		heard[r.GetCarrier()] = true
		sum.Requests += one.GetRequests()
		sum.NewlyAllowed += one.GetNewlyAllowed()
		sum.NewlyRefused += one.GetNewlyRefused()
		sum.Undecided += one.GetUndecided()
		sum.AllowedExample = later(sum.GetAllowedExample(), one.GetAllowedExample())
		sum.RefusedExample = later(sum.GetRefusedExample(), one.GetRefusedExample())
		sum.UndecidedExample = later(sum.GetUndecidedExample(), one.GetUndecidedExample())
	}
	return &adminv1.TryPolicyResponse{
		Result:    sum,
		Unreached: a.unreached(asked, "edge", func(carrier string) bool { return heard[carrier] }),
	}, nil
}

func later(a, b *edgev1.Call) *edgev1.Call {
	if b.GetTimeUnixNano() > a.GetTimeUnixNano() {
		return b
	}
	return a
}

// savedPolicy validates a resource policy and returns it in the form in which the API would store it. It
// returns "" for an empty policy.
func savedPolicy(api *statev1.Record, text string) (string, error) {
	if strings.TrimSpace(text) == "" {
		return "", nil
	}
	plain, err := policy.Unwrap(text)
	if err != nil {
		return "", apierr.BadRequest("%s", err)
	}
	doc, err := policy.Parse([]byte(plain))
	if err != nil {
		return "", apierr.BadRequest("%s", err)
	}
	kind := policy.ResourcePolicy
	if lookup.IsPrivate(api) {
		kind = policy.PrivateResourcePolicy
	}
	if problems, _ := doc.Validate(kind); len(problems) > 0 {
		return "", apierr.BadRequest("%s", strings.Join(service.PolicyWarnings(problems), "\n"))
	}
	key := api.GetKey()
	return string(doc.Normalize(policy.Target{Region: key.GetRegion(), Account: key.GetAccount(), APIID: api.GetRestApi().GetId()})), nil
}
