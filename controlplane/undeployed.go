package controlplane

import (
	"context"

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
