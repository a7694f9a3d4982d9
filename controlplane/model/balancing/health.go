package balancing

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// IndexOf returns the position of a target in a group, or -1 if it is not registered. A target without a
// port has the group's port.
func IndexOf(g *statev1.TargetGroup, target *elbv2v1.TargetDescription) int {
	return slices.IndexFunc(g.GetTargets(), func(t *elbv2v1.TargetDescription) bool { return isSame(g, t, target) })
}

// DrainingIndexOf is like IndexOf, for the group's deregistered targets that are draining.
func DrainingIndexOf(g *statev1.TargetGroup, target *elbv2v1.TargetDescription) int {
	return slices.IndexFunc(g.GetDraining(), func(d *statev1.DrainingTarget) bool { return isSame(g, d.GetTarget(), target) })
}

func isSame(g *statev1.TargetGroup, stored, given *elbv2v1.TargetDescription) bool {
	return stored.GetId() == given.GetId() && stored.GetPort() == cmp.Or(given.GetPort(), g.GetGroup().GetPort())
}

// Health returns the health of a target. user is the load balancer that forwards to the group, or nil.
//
// Every edge checks the target for itself. The target is unhealthy if any edge reports that, because that
// edge's requests to it would fail.
func Health(
	v *state.View, user *statev1.LoadBalancer, group *statev1.Record, target *elbv2v1.TargetDescription,
	reports []*edgev1.HealthReport,
) *elbv2v1.TargetHealthDescription {
	g := group.GetTargetGroup()
	described := func(state, reason, text string) *elbv2v1.TargetHealthDescription {
		return &elbv2v1.TargetHealthDescription{
			Target:          target,
			HealthCheckPort: new(strconv.Itoa(int(cmp.Or(CheckPort(g.GetGroup(), target), g.GetGroup().GetPort())))),
			TargetHealth:    &elbv2v1.TargetHealth{State: &state, Reason: &reason, Description: &text},
		}
	}
	if i := DrainingIndexOf(g, target); i >= 0 {
		target = g.GetDraining()[i].GetTarget()
		return described(loadbalancer.Draining, "Target.DeregistrationInProgress", "Target deregistration is in progress")
	}
	i := IndexOf(g, target)
	if i < 0 {
		return described(loadbalancer.Unused, "Target.NotRegistered", "Target is not registered to the target group")
	}
	target = g.GetTargets()[i]
	resolved := Resolve(v, group, target)
	members := inEnabledZones(user, slices.Clone(resolved))
	switch {
	case user == nil:
		return described(loadbalancer.Unused, "Target.NotInUse", "Target group is not configured to receive traffic from the load balancer")
	case len(resolved) == 0:
		name := cmp.Or(instanceOf(v, group, target).GetState().GetName(), "terminated")
		return described(loadbalancer.Unused, "Target.InvalidState", "Target is in the "+name+" state")
	case len(members) == 0:
		return described(loadbalancer.Unused, "Target.NotInUse", "Target is in an Availability Zone that is not enabled for the load balancer")
	}
	out := described(loadbalancer.Initial, "Elb.InitialHealthChecking", "Initial health checks in progress")
	for _, report := range reports {
		for _, m := range members {
			if health := m.HealthIn(report); health != nil && !loadbalancer.HasFailed(out.GetTargetHealth().GetState()) {
				out.TargetHealth = health
			}
		}
	}
	return out
}

// HealthIn returns the health of a member according to one edge, or nil if the edge has no result yet.
func (m Member) HealthIn(report *edgev1.HealthReport) *elbv2v1.TargetHealth {
	for _, t := range report.GetTargets() {
		if t.GetTarget().GetId() == m.Address && t.GetTarget().GetPort() == m.Target.GetPort() {
			return t.GetTargetHealth()
		}
	}
	return nil
}
