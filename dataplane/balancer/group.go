package balancer

import (
	"math/rand/v2"
	"slices"
	"strings"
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
	// withDraining holds members, followed by the deregistered targets that keep their open connections.
	withDraining []*member
	// node holds the part of loadbalancer.Node that is the same at all network interfaces.
	node loadbalancer.Node
	// turns counts the choices of a target at each network interface, for round-robin selection.
	turns map[string]*atomic.Uint64
}

// member is a target as one version of its group describes it.
type member struct {
	*edgev1.Target
	group *group
	// health outlives the member.
	health *target
	// draining is set if the target is deregistered.
	draining bool
}

// newGroup returns a group, and starts or updates the health checks of its targets. The caller holds mu.
func (s *Server) newGroup(b *balancer, m *edgev1.TargetGroup) *group {
	g := &group{TargetGroup: m, balancer: b, turns: map[string]*atomic.Uint64{}}
	g.node = loadbalancer.NewNode("", m.GetGroup().GetProtocol(), b.GetAttributes(), m.GetAttributes())
	for _, node := range b.nodes {
		g.turns[node.GetId()] = &atomic.Uint64{}
	}
	for _, t := range m.GetTargets() {
		one := &member{Target: t, group: g}
		s.watch(one)
		g.members = append(g.members, one)
	}
	g.withDraining = slices.Clone(g.members)
	for _, t := range m.GetDrainingTargets() {
		one := &member{Target: t, group: g, draining: true}
		// A new instance can have the address of a deregistered one.
		if !slices.ContainsFunc(g.withDraining, func(other *member) bool { return other.key() == one.key() }) {
			s.watch(one)
			g.withDraining = append(g.withDraining, one)
		}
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

// chooseTarget returns the next target for a client that has arrived at a network interface. It returns nil if the
// group is nil or has no target for that interface. usesDNS is false for a VPC link.
func (g *group) chooseTarget(arrival *edgev1.BalancerInterface, usesDNS bool) *member {
	if g == nil {
		return nil
	}
	candidates := g.candidates(arrival, usesDNS)
	if len(candidates) == 0 {
		return g.downTargetAt(arrival)
	}
	return candidates[g.turns[arrival.GetId()].Add(1)%uint64(len(candidates))]
}

// candidates returns the targets among which a network interface distributes its traffic now.
func (g *group) candidates(arrival *edgev1.BalancerInterface, usesDNS bool) []*member {
	node := g.at(arrival)
	node.FollowsHealth = usesDNS && g.balancer.GetDnsFollowsHealth()
	return loadbalancer.Select(node, g.members, func(m *member) (string, string) {
		return m.GetZone(), m.health.state().GetState()
	})
}

// downTargetAt returns a target in an interface's zone that an outage has taken down, or nil. A connection that must fail
// goes there, so that it gets no response. A refusal would let a client without a timeout pass.
func (g *group) downTargetAt(arrival *edgev1.BalancerInterface) *member {
	for _, m := range g.members {
		if m.GetZone() == arrival.GetZone() && m.GetTraffic()[arrival.GetId()].GetDown() {
			return m
		}
	}
	return nil
}

// mayChoose reports whether chooseTarget can return a member, given suitable results of the health checks.
func (g *group) mayChoose(arrival *edgev1.BalancerInterface, m *member) bool {
	return slices.Contains(loadbalancer.Select(g.at(arrival), g.members, func(other *member) (string, string) {
		if other.GetZone() == m.GetZone() {
			return other.GetZone(), loadbalancer.Healthy
		}
		return other.GetZone(), loadbalancer.Unhealthy
	}), m)
}

func (g *group) at(arrival *edgev1.BalancerInterface) loadbalancer.Node {
	node := g.node
	node.Zone = arrival.GetZone()
	node.Zonal = arrival.GetZonal()
	return node
}

// sourceOf returns the network interface from which to connect to a target, for a client that has arrived at
// the given interface. Without cross-zone load balancing, a target gets traffic only from its own zone.
func (g *group) sourceOf(m *member, arrival *edgev1.BalancerInterface) *edgev1.BalancerInterface {
	return g.balancer.nodeIn(g.at(arrival).SourceZone(m.GetZone()), arrival)
}

// nodeIn returns the balancer's network interface in a zone, or other if this edge cannot connect from there.
func (b *balancer) nodeIn(zone string, other *edgev1.BalancerInterface) *edgev1.BalancerInterface {
	for _, node := range b.GetInterfaces() {
		// Every edge on a machine can use the simulated addresses of all zones.
		if node.GetZone() == zone && (slices.Contains(b.nodes, node) || strings.HasPrefix(node.GetBindAddress(), "127.")) {
			return node
		}
	}
	return other
}
