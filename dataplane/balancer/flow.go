package balancer

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// flow is an open connection, with the decisions that have let it through. Clients and VPC links reuse
// connections, so every new configuration must confirm these decisions. A flow is immutable.
type flow struct {
	// conn is the client's TCP connection.
	conn     *clientConn
	socket   string
	peer     netip.AddrPort
	entrance *entrance
	// target receives the connection's bytes. It is nil for an application load balancer, which chooses a target
	// for each request from the current configuration, and before a network load balancer has chosen one.
	target *member
	// source is the client's address as the load balancer sees it.
	source netip.Addr
	// path leads to target.
	path *edgev1.Path
	// chosenAt is when target was chosen, and usesDNS is the argument of chooseTarget.
	chosenAt time.Time
	usesDNS  bool
}

// track records a flow until release is called. If the current configuration already forbids the flow, track
// closes its connection.
func (s *Server) track(f *flow) (release func()) {
	s.flowsMu.Lock()
	defer s.flowsMu.Unlock()
	s.flows[f] = struct{}{}
	s.current.Load().endIfForbidden(f)
	return func() {
		s.flowsMu.Lock()
		defer s.flowsMu.Unlock()
		delete(s.flows, f)
	}
}

// closeForbidden closes the connections that a configuration does not allow. c must already be current.
func (s *Server) closeForbidden(c *configuration) {
	s.flowsMu.Lock()
	defer s.flowsMu.Unlock()
	for f := range s.flows {
		c.endIfForbidden(f)
	}
}

// abandonBrokenFlows ends the flows whose clients are gone. A flow cannot notice that by itself while it waits for a
// target that hangs, because nothing reads from the client during a write to the target, or after the client's half-close.
func (s *Server) abandonBrokenFlows() {
	s.flowsMu.Lock()
	flows := slices.Collect(maps.Keys(s.flows))
	s.flowsMu.Unlock()
	for _, f := range flows {
		if netx.IsBroken(f.conn) {
			f.conn.abandon()
		}
	}
}

// endIfForbidden closes a flow that the configuration does not allow. If an outage is the reason, it cuts the flow
// silently instead.
func (c *configuration) endIfForbidden(f *flow) {
	switch {
	case c.resets(f):
		f.conn.reset()
	case c.allows(f):
	case c.isDown(f):
		f.cutSilently()
	default:
		f.conn.Close()
	}
}

// allows reports whether a new connection of the same client could take the same way as f.
func (c *configuration) allows(f *flow) bool {
	before, now := f.entrance, c.entrances[f.socket]
	switch {
	case now == nil:
		return false
	case now.balancer.GetArn() != before.balancer.GetArn(),
		now.listener.GetProtocol() != before.listener.GetProtocol(),
		now.listener.GetSslPolicy() != before.listener.GetSslPolicy():
		return false
	}
	source, ok := c.table.Admit(now.Entrance, f.peer)
	if !ok {
		return false
	}
	if f.target == nil {
		return true
	}
	m := now.forwardsTo(f.target.key())
	if m == nil {
		return false
	}
	path, _ := c.pathTo(now, m, source)
	return sameWay(path, f.path) &&
		m.group.GetAttributes()[loadbalancer.ProxyProtocol] == f.target.group.GetAttributes()[loadbalancer.ProxyProtocol]
}

// sameWay reports whether two paths treat a connection alike. Degradations apply to each request, and do not count.
func sameWay(a, b *edgev1.Path) bool {
	return a.GetFrom() == b.GetFrom() && proto.Equal(a.GetTo(), b.GetTo()) &&
		a.GetFailure() == b.GetFailure() && a.GetRefused() == b.GetRefused() && a.GetLoss() == b.GetLoss()
}

// defaultAction returns the action of a network load balancer's listener, which has no other rules.
func (e *entrance) defaultAction() *elbv2v1.Action {
	return e.listener.Rules.Match(&loadbalancer.Request{}).Action()
}

// forwardsTo returns the target with a key, or nil if a network load balancer's listener does not forward to it.
func (e *entrance) forwardsTo(key targetKey) *member {
	g := e.balancer.groups[key.group]
	used := func(t *elbv2v1.TargetGroupTuple) bool { return t.GetTargetGroupArn() == key.group && t.GetWeight() > 0 }
	if g == nil || !slices.ContainsFunc(e.defaultAction().GetForwardConfig().GetTargetGroups(), used) {
		return nil
	}
	for _, m := range g.withDraining {
		if m.key() == key && (m.draining || g.mayChoose(e.node, m)) {
			return m
		}
	}
	return nil
}

// pathTo returns the path to a target for a client that has arrived at an entrance, and whether the target sees the
// client's address.
func (c *configuration) pathTo(e *entrance, m *member, client netip.Addr) (path *edgev1.Path, preserved bool) {
	return c.table.PathToTarget(e.balancer.Balancer, m.group.sourceOf(m, e.node), m.Target, client)
}
