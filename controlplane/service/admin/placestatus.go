package admin

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// addRegistrations adds to each place's status the process that runs the place, and the terms on which it expires.
func addRegistrations(v *state.View, places []*adminv1.Place) {
	registered := map[string]*statev1.Place{}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		registered[r.GetPlace().GetId()] = r.GetPlace()
	}
	for _, p := range places {
		registration := registered[p.GetId()]
		p.Carrier = registration.GetCarrier()
		p.Ephemeral = registration.GetEphemeral()
		p.MaxStalenessMs = registration.GetMaxStalenessMs()
	}
}

// explainWait adds to the final response of a wait the details that do not affect its outcome.
func (a *server) explainWait(result *adminv1.WaitResponse, kinds []string) {
	v := a.cfg.Cluster.StaleView()
	if !result.GetReached() {
		addRegistrations(v, result.GetBlocking())
		return
	}
	places := a.cfg.Places.Places(v)
	addRegistrations(v, places)
	for _, p := range places {
		kind := "dns"
		if p.GetKind() == "edge" {
			kind = "edges"
		}
		// A wait succeeds without a place only if the place has passed its staleness bound.
		if slices.Contains(kinds, kind) && p.GetVersion() < result.GetIndex() && p.GetMaxStalenessMs() > 0 {
			result.FailedClosed = append(result.FailedClosed, p)
		}
	}
}

// markUnknown overwrites the states of the places in a status that does not come from a leader.
func markUnknown(s *adminv1.StatusResponse) {
	reason := "unknown without a leader"
	if s.GetLeader() != "" {
		reason = "unknown, because the leader has not responded"
	}
	for _, p := range s.GetPlaces() {
		if p.GetRefusal() == nil {
			p.State = "unreachable"
			p.Reason = reason
		}
	}
}
