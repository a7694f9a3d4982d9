package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/service"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ListLabels lists the resources that have a label. The operator sees those of all accounts, because an outage can
// affect any of them.
func (a *server) ListLabels(ctx context.Context, _ *adminv1.ListLabelsRequest) (*adminv1.ListLabelsResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	account := a.onlyOf(ctx, v)
	visible := func(r *statev1.Record) bool { return account == "" || r.GetKey().GetAccount() == account }
	response := &adminv1.ListLabelsResponse{}
	for _, kind := range label.Kinds() {
		for _, r := range label.Of(v, kind, visible).All() {
			if r.Label == "" {
				continue
			}
			response.Labels = append(response.Labels, &adminv1.Label{
				Kind:    string(kind),
				Id:      r.ID,
				Label:   r.Label,
				DnsName: r.Record.GetLoadBalancer().GetBalancer().GetDnsName(),
				Region:  r.Record.GetKey().GetRegion(),
			})
		}
	}
	return response, nil
}
