package controlplane

import (
	"context"

	"github.com/posternhq/postern/controlplane/console"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway"
)

// undeployed lists the changes to an API that have not been deployed to a stage yet. It implements
// console.Config.Undeployed.
func (s *Server) undeployed(ctx context.Context, account, region, api, stage string) ([]string, error) {
	v, err := s.node.ReadView(ctx)
	if err != nil {
		return nil, err
	}
	return apigateway.Undeployed(v, service.Caller{Account: account, Region: region}, api, stage)
}

// pendingEdits finds the APIs with undeployed changes. It implements console.Config.PendingEdits.
func (s *Server) pendingEdits(ctx context.Context, account, region string) (edits []console.PendingEdit, uncompared int, err error) {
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
