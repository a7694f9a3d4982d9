package console

import (
	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// markOutages marks the objects that outages affect, and returns the outages that are in force. It does nothing for a
// user who may not list faults, because most accounts can never get that permission.
func (v *visit) markOutages(g *mapGraph) ([]string, error) {
	listed, err := v.admin.ListDnsFaults(v.ctx, &adminv1.ListDnsFaultsRequest{WithImpacts: true})
	if err != nil && apierr.FromGRPC(err).Kind != apierr.KindAccessDenied {
		return nil, err
	}
	for _, impact := range listed.GetImpacts() {
		if o := g.byID[impact.GetResource()]; o != nil {
			o.Impact = impact
		}
	}
	var outages []string
	for _, f := range listed.GetFaults() {
		if f.GetOutage() != "" {
			outages = append(outages, f.GetOutage())
		}
	}
	return outages, nil
}

// Condition returns "down" or "impaired" if an outage affects the object, and otherwise "".
func (o *mapObject) Condition() string {
	switch {
	case o.Impact == nil:
		return ""
	case o.Impact.GetDown():
		return "down"
	}
	return "impaired"
}
