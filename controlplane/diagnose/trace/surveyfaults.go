package trace

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// addFaults records which of the outages in force affect each dependency.
func (s *survey) addFaults() {
	if s == nil {
		return
	}
	for _, d := range s.result.GetDependencies() {
		d.Faults = faultsOf(s.outagesOf(d))
	}
}

// outagesOf returns the outages that affect at least a part of a dependency.
func (s *survey) outagesOf(d *adminv1.Dependency) outage.List {
	all := reach.Outages(s.view)
	found := slices.Concat(all.InRegion(d.GetRegion()), all.OnLinks(d.GetFaultTarget()), all.OfFunction(d.GetFaultTarget()))
	for _, zone := range d.GetZones() {
		found = append(found, all.AtInterface("", zone, "")...)
	}
	for _, id := range s.interfaces[d] {
		found = append(found, all.AtInterface("", "", id)...)
	}
	return found
}

func faultsOf(outages outage.List) (faults []string) {
	for _, o := range outages {
		faults = distinct.Append(faults, o.GetFault())
	}
	return faults
}
