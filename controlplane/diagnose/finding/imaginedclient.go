package finding

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

// The check imagines a new client in each subnet, with each security group. These rules concern a private stage that
// only such clients can call.

const noDeployedCaller = "No function or instance, other than a backend, can call the stage."

// callersWithoutGroup finds deployed callers that are stopped, if they have a URL of the stage and only a
// security group that they lack gets through.
func callersWithoutGroup(r *review) []problem {
	example, isCertain := r.stoppedDeployedCaller()
	if example == nil || !isCertain {
		return nil
	}
	return []problem{r.stopOf(example, noDeployedCaller)}
}

// stoppedCallers finds deployed callers that are stopped, and that may not be meant to call.
func stoppedCallers(r *review) []problem {
	example, isCertain := r.stoppedDeployedCaller()
	if example == nil || isCertain {
		return nil
	}
	p := r.stopOf(example, noDeployedCaller)
	if example.StoppedAt() == hopkind.Name {
		p.fix = passHop + " The caller reaches no endpoint by its own name either, so check the routes and the security groups too."
	}
	return []problem{p}
}

// stoppedDeployedCaller returns an example if imagined clients can call the stage, but the project's own functions and
// instances cannot. isCertain says that this is certainly a mistake.
func (r *review) stoppedDeployedCaller() (example *access.Attempt, isCertain bool) {
	if !r.hasOwnNetwork() || !r.anyVerdict(access.Verdict.GetsThrough) || r.hasLinkedCaller() {
		return nil, false
	}
	var stopped []*access.Attempt
	anyClientPasses := false
	isMeantToCall := false
	// admitted holds the networks from which the API accepts a request without credentials.
	admitted := map[string]bool{}
	for _, c := range r.result.Clients {
		isCaller := c.Caller.Kind != access.KindVPC && !r.IsBackend(c.Client)
		for _, request := range r.result.Requests {
			if r.isPreflight(request.Key()) {
				continue
			}
			verdict := c.VerdictOf(request)
			if isCaller && (verdict.GetsThrough() && !c.CannotSign(request) || !verdict.IsJudged()) {
				return nil, false
			}
			anyClientPasses = anyClientPasses || len(c.Groups) == 0 && verdict.GetsThrough()
			if verdict.IsAdmitted() {
				admitted[c.Caller.NetworkID()] = true
			}
		}
		if isCaller && c.Caller.VPC != nil {
			stopped = append(stopped, c.Attempts...)
			isMeantToCall = isMeantToCall || len(c.ByStatedURL) > 0
		}
	}
	example = furthest(slices.DeleteFunc(stopped, func(a *access.Attempt) bool { return r.isPreflight(a.Request.Key()) }))
	if example == nil {
		return nil, false
	}
	// A policy that tests the network excludes a caller on purpose, as long as it admits another network.
	admitsOnlyOthers := len(admitted) > 0 && !admitted[example.Client.Caller.NetworkID()]
	if example.StoppedAt() == hopkind.Policies && admitsOnlyOthers {
		return nil, false
	}
	// A caller that resolves no name may belong to another application.
	return example, isMeantToCall && !anyClientPasses && example.StoppedAt() != hopkind.Name
}

// hasOwnNetwork reports whether the stage is private, and is meant for callers in the cluster's own networks.
func (r *review) hasOwnNetwork() bool {
	return r.result.API.IsPrivate && len(r.result.OutsideClients()) == 0
}

// onlyImaginedClients returns the clients that can call a private stage. It returns nothing if one of them is deployed.
func (r *review) onlyImaginedClients() []access.ClientAtStage {
	working := r.workingClients()
	isDeployed := func(c access.ClientAtStage) bool { return c.Caller.Kind != access.KindVPC }
	if !r.hasOwnNetwork() || slices.ContainsFunc(working, isDeployed) || r.hasLinkedCaller() {
		return nil
	}
	return working
}

// workingClients returns the clients that can call a method, preflight requests aside.
func (r *review) workingClients() []access.ClientAtStage {
	return slices.DeleteFunc(slices.Clone(r.result.Clients), func(c access.ClientAtStage) bool {
		return !slices.ContainsFunc(r.result.Requests, func(request access.Request) bool {
			return !r.isPreflight(request.Key()) && c.VerdictOf(request).GetsThrough()
		})
	})
}

// requiredEndpointGroup finds a stage whose clients all need an endpoint's own security group. That usually means that
// the group lacks a rule for the clients.
func requiredEndpointGroup(r *review) []problem {
	groups := r.requiredGroups()
	if len(groups) == 0 || slices.ContainsFunc(groups, r.isClientGroup) {
		return nil
	}
	return r.stopWithout(groups)
}

func requiredClientGroup(r *review) []problem {
	groups := r.requiredGroups()
	if !slices.ContainsFunc(groups, r.isClientGroup) {
		return nil
	}
	return r.stopWithout(groups)
}

// requiredGroups returns the security groups of the working clients. It returns nothing if a client needs none.
func (r *review) requiredGroups() (ids []string) {
	for _, c := range r.onlyImaginedClients() {
		if len(c.Groups) == 0 {
			return nil
		}
		ids = append(ids, c.Groups...)
	}
	return ids
}

func (r *review) isClientGroup(id string) bool {
	return !slices.ContainsFunc(r.Endpoints(), func(e *access.Endpoint) bool { return e.HasGroup(id) })
}

func (r *review) stopWithout(groups []string) []problem {
	var names []string
	for _, id := range groups {
		names = distinct.Append(names, r.Label(id))
	}
	usual := slices.DeleteFunc(r.mainAttempts(), func(a *access.Attempt) bool { return len(a.Client.Groups) > 0 })
	return r.furthestStop(usual,
		"Only a client with the security group "+progress.Names(names, 3)+" can call the stage, and none is deployed.")
}

// stoppedZones finds the VPCs whose clients get through in one availability zone, and in no subnet of another.
func stoppedZones(r *review) (found []problem) {
	var vpcs []*access.Caller
	zones := map[*access.Caller][]string{}
	for _, c := range r.onlyImaginedClients() {
		vpcs = distinct.Append(vpcs, c.Caller)
		zones[c.Caller] = distinct.Append(zones[c.Caller], c.Zone)
	}
	for _, vpc := range vpcs {
		if working := zones[vpc]; len(working) == 1 {
			summary := "The clients of " + vpc.String() + " get through only in " + working[0] + ". In another zone,"
			found = append(found, r.furthestStop(r.attemptsOutsideZone(vpc, working[0]), summary)...)
		}
	}
	return found
}

func (r *review) attemptsOutsideZone(vpc *access.Caller, zone string) (attempts []*access.Attempt) {
	for _, c := range r.result.Clients {
		if c.Caller != vpc || c.Zone == zone {
			continue
		}
		for _, a := range c.Attempts {
			// Equal clients share their attempts.
			own := *a
			own.Client = c.Client
			attempts = append(attempts, &own)
		}
	}
	return attempts
}
