package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// CreateInstanceSession returns temporary credentials for the role of a running EC2 instance.
func (a *server) CreateInstanceSession(
	ctx context.Context, req *adminv1.CreateInstanceSessionRequest,
) (*adminv1.CreateInstanceSessionResponse, error) {
	// Refuse Name tags, because policies grant this operation for the instance's ARN.
	if err := ec2kind.Instance.Check(req.GetInstanceId()); err != nil {
		return nil, err
	}
	type decision = service.Decision[*adminv1.CreateInstanceSessionResponse]
	return service.Change(ctx, a.cfg.Config, req, func(v *state.View, c service.Caller) (*decision, error) {
		instance, err := a.scope(v, c).Instance(req.GetInstanceId())
		if err != nil {
			return nil, err
		}
		if _, err := lookup.InstanceClient(v, instance); err != nil {
			return nil, err
		}
		response, txn, err := iam.InstanceSession(a.cfg.Config, v, instance)
		return service.NewDecision(txn, response), err
	})
}
