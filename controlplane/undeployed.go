package controlplane

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/console"
	"github.com/posternhq/postern/controlplane/model/delay"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// listUndeployedChanges lists the changes to an API that have not been deployed to a stage yet. It implements
// console.Config.Undeployed.
func (s *Server) listUndeployedChanges(ctx context.Context, account, region, api, stage string) ([]string, error) {
	v, err := s.node.ReadView(ctx)
	if err != nil {
		return nil, err
	}
	return apigateway.Undeployed(v, service.Caller{Account: account, Region: region}, api, stage)
}

// listAPIsWithUndeployedChanges finds the APIs with undeployed changes. It implements console.Config.PendingEdits.
func (s *Server) listAPIsWithUndeployedChanges(
	ctx context.Context, account, region string,
) (edits []console.PendingEdit, uncompared int, err error) {
	v, err := s.node.ReadView(ctx)
	if err != nil {
		return nil, 0, err
	}
	found, uncompared, err := apigateway.PendingEdits(v, service.Caller{Account: account, Region: region})
	for _, d := range found {
		edits = append(edits, console.PendingEdit(d))
	}
	return edits, uncompared, err
}

// newDeploymentReader returns a reader of the deployments that stages serve. It implements console.Config.Deployments.
func (s *Server) newDeploymentReader(ctx context.Context) (console.DeploymentReader, error) {
	v, err := s.node.ReadView(ctx)
	if err != nil {
		return nil, err
	}
	return func(account, region, api string) (served []console.ServedDeployment, exists bool) {
		found, exists := apigateway.ServedDeployments(v, service.Caller{Account: account, Region: region}, api)
		for _, d := range found {
			served = append(served, console.ServedDeployment(d))
		}
		return served, exists
	}, nil
}

// listPendingEffects lists the effects of writes that have not started yet. It implements console.Config.ScheduledEffects.
func (s *Server) listPendingEffects(ctx context.Context) ([]*adminv1.PendingEffect, error) {
	v, err := s.node.ReadView(ctx)
	if err != nil {
		return nil, err
	}
	pending := delay.Schedule{Now: s.node.Now}.Watch(v, v.Index(), true, true)
	return pending(v), nil
}

// listScopes returns the accounts and regions that store records of some types. It implements console.Config.Scopes.
func (s *Server) listScopes(types ...statev1.Type) []console.Scope {
	v := s.node.StaleView()
	found := map[console.Scope]bool{}
	for _, t := range types {
		for r := range v.ListRefs(t, "", "", "") {
			found[console.Scope{Account: r.Key.Account, Region: r.Key.Region}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b console.Scope) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Region, b.Region))
	})
}
