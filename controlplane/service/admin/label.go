package admin

import (
	"cmp"
	"context"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ListLabels lists the resources that have a label. The operator sees those of all accounts, because an outage can
// affect any of them.
func (a *server) ListLabels(ctx context.Context, req *adminv1.ListLabelsRequest) (*adminv1.ListLabelsResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	account := a.onlyOf(ctx, v)
	visible := func(r *statev1.Record) bool { return account == "" || r.GetKey().GetAccount() == account }
	response := &adminv1.ListLabelsResponse{}
	for _, kind := range label.Kinds() {
		for _, r := range label.Of(v, kind, visible).All() {
			if r.Label != "" || req.GetWithUnlabeled() {
				response.Labels = append(response.Labels, describeLabel(v, kind, r))
			}
		}
	}
	return response, nil
}

func describeLabel(v *state.View, kind label.Kind, r *label.Resource) *adminv1.Label {
	key := r.Record.GetKey()
	endpoint := r.Record.GetVpcEndpoint().GetEndpoint()
	described := &adminv1.Label{
		Kind:          string(kind),
		Id:            r.ID,
		Label:         r.Label,
		Names:         r.Names(),
		Account:       key.GetAccount(),
		Region:        key.GetRegion(),
		DnsName:       r.Record.GetLoadBalancer().GetBalancer().GetDnsName(),
		Vpc:           cmp.Or(r.Record.GetSubnet().GetVpcId(), endpoint.GetVpcId()),
		ServesApis:    endpoint.GetServiceName() == partition.EndpointService(key.GetRegion(), "execute-api"),
		Name:          r.Record.GetRestApi().GetName(),
		Arn:           r.Record.GetTargetGroup().GetGroup().GetTargetGroupArn(),
		HasPrivateDns: endpoint.GetPrivateDnsEnabled(),
	}
	if kind == label.API {
		described.Endpoints = r.Record.GetRestApi().GetEndpointConfiguration().GetVpcEndpointIds()
		for stage := range v.List(statev1.Type_TYPE_STAGE, key.GetAccount(), key.GetRegion(), r.ID+"/") {
			described.Stages = append(described.Stages, stage.GetStage().GetStageName())
		}
	}
	return described
}
