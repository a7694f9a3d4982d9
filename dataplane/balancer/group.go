package balancer

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// group is a target group of a balancer.
type group struct {
	*edgev1.TargetGroup
	balancer *balancer
	members  []*member
	// turn counts the choices of a target, for round-robin selection.
	turn atomic.Uint64
}

// member is a target as one version of its group describes it.
type member struct {
	*edgev1.Target
	group *group
	// health outlives the member.
	health *target
}

// newGroup returns a group, and starts or updates the health checks of its targets. The caller holds mu.
func (s *Server) newGroup(b *balancer, m *edgev1.TargetGroup) *group {
	g := &group{TargetGroup: m, balancer: b}
	for _, t := range m.GetTargets() {
		one := &member{Target: t, group: g}
		s.watch(one)
		g.members = append(g.members, one)
	}
	return g
}

// chooseGroup chooses one of the target groups of a forward action by their weights. It returns nil if all
// weights are zero.
func (b *balancer) chooseGroup(action *elbv2v1.Action) *group {
	var chosen *group
	var total int32
	for _, g := range action.GetForwardConfig().GetTargetGroups() {
		total += g.GetWeight()
		if total > 0 && rand.Int32N(total) < g.GetWeight() {
			chosen = b.groups[g.GetTargetGroupArn()]
		}
	}
	return chosen
}

// chooseTarget returns the next healthy target. As on AWS, all targets take turns if none is healthy. It
// returns nil if the group is nil or has no targets.
func (g *group) chooseTarget() *member {
	if g == nil || len(g.members) == 0 {
		return nil
	}
	var candidates []*member
	for _, m := range g.members {
		if m.health.state().GetState() == loadbalancer.Healthy {
			candidates = append(candidates, m)
		}
	}
	if len(candidates) == 0 {
		candidates = g.members
	}
	return candidates[g.turn.Add(1)%uint64(len(candidates))]
}

// sourceOf returns the network interface from which to connect to a target, for a client that has arrived at
// the given interface. Without cross-zone load balancing, a target gets traffic only from its own zone.
func (g *group) sourceOf(m *member, arrival *edgev1.BalancerInterface) *edgev1.BalancerInterface {
	if loadbalancer.CrossesZones(g.balancer.GetAttributes(), g.GetAttributes()) {
		return arrival
	}
	return g.balancer.nodeIn(m.GetZone(), arrival)
}

// nodeIn returns the balancer's network interface in a zone, or other if this edge serves none there.
func (b *balancer) nodeIn(zone string, other *edgev1.BalancerInterface) *edgev1.BalancerInterface {
	for _, node := range b.nodes {
		if node.GetZone() == zone {
			return node
		}
	}
	return other
}
