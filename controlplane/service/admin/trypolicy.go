package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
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
	response, err := describeDeployed(v, api, req.GetTrial().GetStage())
	if err != nil {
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
	response.Result = sum
	response.Unreached = a.unreached(asked, "edge", func(carrier string) bool { return heard[carrier] })
	return response, nil
}

// describeDeployed returns what a client needs to compare a policy with that of a stage.
func describeDeployed(v *state.View, api *statev1.Record, name string) (*adminv1.TryPolicyResponse, error) {
	stage, err := lookup.Stage(v, api, name)
	if err != nil {
		return nil, err
	}
	key := state.KeyOf(api.GetKey())
	response := &adminv1.TryPolicyResponse{
		StageArn:  partition.ARN("execute-api", key.Region, key.Account, key.ID+"/"+name+"/"),
		IsPrivate: lookup.IsPrivate(api),
	}
	key.Type = statev1.Type_TYPE_DEPLOYMENT
	key.ID += "/" + stage.GetDeploymentId()
	deployed := v.Get(key).GetDeployment()
	for _, resource := range deployed.GetResources() {
		for _, method := range resource.GetResourceMethods() {
			response.Authorizations = append(response.Authorizations, method.GetAuthorizationType())
		}
	}
	slices.Sort(response.GetAuthorizations())
	response.Authorizations = slices.Compact(response.GetAuthorizations())
	if text := deployed.GetRestApi().GetPolicy(); text != "" {
		response.DeployedPolicy, err = policy.Unwrap(text)
	}
	return response, err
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
