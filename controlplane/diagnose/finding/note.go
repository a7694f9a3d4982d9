package finding

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
)

func undeployedChanges(r *review) []problem {
	isCurrent := func(d *access.Deployment) bool { return !r.editedSince(r.View, r.result.API.Record, d.ID) }
	if slices.ContainsFunc(r.result.Deployments, isCurrent) {
		return nil
	}
	cause := "The API has saved changes that the stage " + r.result.Name + " does not serve."
	return []problem{r.shownBy(r.workingAttempt(), cause)}
}

func openPolicy(r *review) []problem {
	if !r.result.API.IsPrivate || !r.result.AdmitsAnyVPC() {
		return nil
	}
	cause := "Any VPC of any account could call " + r.result.String() + " without credentials, if it knows the API's ID."
	return []problem{r.shownBy(r.workingAttempt(), cause)}
}

func singleZoneEndpoints(r *review) (found []problem) {
	working := slices.DeleteFunc(slices.Clone(r.result.Clients), func(c access.ClientAtStage) bool { return len(c.ByName) == 0 })
	var used []*access.Endpoint
	for _, c := range working {
		for _, p := range c.ByName[0].Paths {
			used = distinct.Append(used, r.EndpointsAt(p.GetAddress())...)
		}
	}
	for _, e := range used {
		isReached := slices.ContainsFunc(working, func(c access.ClientAtStage) bool { return c.Reaches(e) })
		if zones := e.Zones(); len(zones) == 1 && isReached {
			name := r.Label(e.GetVpcEndpointId())
			cause := "The endpoint " + name + " exists only in " + zones[0] + ", so its callers fail with that zone."
			found = append(found, problem{subject: "endpoint " + name, cause: cause, command: r.CommandOf(r.workingAttempt())})
		}
	}
	return found
}

// workingAttempt returns an attempt that gets through, or nil.
func (r *review) workingAttempt() *access.Attempt {
	for _, c := range r.result.Clients {
		if len(c.ByName) > 0 {
			return c.ByName[0]
		}
	}
	return nil
}
