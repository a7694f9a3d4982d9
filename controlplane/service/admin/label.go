package admin

import (
	"context"
	"strings"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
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

// allLabels returns the labels of a kind in all accounts.
func allLabels(v *state.View, kind label.Kind) *label.Set {
	return label.Of(v, kind, func(*statev1.Record) bool { return true })
}

// usableLabels returns the labels of the resources that a caller may use.
func (a *server) usableLabels(v *state.View, c service.Caller, kind label.Kind) *label.Set {
	return label.Of(v, kind, func(r *statev1.Record) bool { return a.mayUse(c, r) })
}

// labelsInVPC returns the labels of a VPC's subnets or security groups. Other VPCs cannot make a name ambiguous.
func labelsInVPC(v *state.View, vpc string, kind label.Kind) *label.Set {
	return label.Of(v, kind, func(r *statev1.Record) bool { return strings.HasPrefix(r.GetKey().GetId(), vpc+"/") })
}

// subnetID returns the ID of the subnet in a VPC that has a label. It returns any other name unchanged.
func subnetID(v *state.View, vpc, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	return labelsInVPC(v, vpc, label.Subnet).ID(name)
}

// groupIDs replaces the labels among the names of a VPC's security groups by IDs. A group's own name takes precedence.
func groupIDs(v *state.View, vpc string, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	groups := labelsInVPC(v, vpc, label.SecurityGroup)
	isGroupName := map[string]bool{}
	for _, r := range groups.All() {
		isGroupName[r.Record.GetSecurityGroup().GetGroup().GetGroupName()] = true
	}
	var ids []string
	for _, name := range names {
		id, err := groups.ID(name)
		if isGroupName[name] {
			id = name
		} else if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}
