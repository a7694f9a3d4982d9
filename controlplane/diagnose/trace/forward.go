package trace

import (
	"fmt"
	"net/netip"
	"net/textproto"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/vpc/topology"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// These are the statuses with which an application load balancer reports that it could not forward a request.
const (
	statusInternal    = 500
	statusBadGateway  = 502
	statusUnavailable = 503
	statusTimeout     = 504
)

// forwarding is a connection that has arrived at a listener whose action is to forward.
type forwarding struct {
	*trace
	balancer *reach.Balancer
	node     reach.Interface
	// source is the client's address as the load balancer sees it.
	source netip.Addr
	// protocol is the listener's protocol.
	protocol string
	// rewritten holds the results of the transforms of the listener's rule.
	rewritten loadbalancer.Rewritten
}

// followAction continues p for each target group that gets a share of the traffic.
func (f forwarding) followAction(p *adminv1.ConnectionPath, action *elbv2v1.Action) error {
	var groups []*statev1.Record
	var choices []string
	for _, weighted := range action.GetForwardConfig().GetTargetGroups() {
		if weighted.GetWeight() > 0 {
			r := balancing.Beside(f.view, f.balancer.Record, weighted.GetTargetGroupArn())
			groups = append(groups, r)
			choices = append(choices, "to the target group "+r.GetKey().GetId())
		}
	}
	if len(groups) == 0 {
		addHops(p, reach.Hop{Kind: reach.KindHealth, Detail: "all target groups have the weight 0"})
		f.reportFailure(p, statusUnavailable)
		return nil
	}
	return f.branch(p, choices, func(i int, p *adminv1.ConnectionPath) error { return f.followGroup(p, groups[i]) })
}

// reportFailure gives a path that has stopped without a response the status of an application load balancer.
func (f forwarding) reportFailure(p *adminv1.ConnectionPath, status uint32) {
	if loadbalancer.IsHTTP(f.protocol) && !p.GetReached() && p.GetStatus() == 0 {
		p.Status = status
	}
}

// followGroup continues p for each target that an edge can select.
func (f forwarding) followGroup(p *adminv1.ConnectionPath, group *statev1.Record) error {
	b, g := f.balancer, group.GetTargetGroup()
	reports, err := f.healthReports(g)
	if err != nil {
		return err
	}
	f.survey.addTargets(b, group, reports)
	f.pass(group)
	attributes := balancing.BalancerAttributes(b.LoadBalancer)
	node := loadbalancer.NewNode(f.node.Zone(), g.GetGroup().GetProtocol(), attributes, balancing.GroupAttributes(g))
	node.Zonal = balancing.ZonalNodes(f.view, b.Record)[f.nodeIn(f.node.Zone())]
	node.FollowsHealth = balancing.DNSFollowsHealth(f.view, b.LoadBalancer) && !topology.IsVPCLink(f.node.End(f.view), f.source)
	selected := f.selectable(node, group, reports)
	addHops(p, f.healthHop(node, group, selected, reports))
	f.reportFailure(p, statusUnavailable)
	var choices []string
	for _, m := range selected {
		choices = append(choices, fmt.Sprintf("to the target %s:%d", m.Address, m.Target.GetPort()))
	}
	return f.branch(p, choices, func(i int, p *adminv1.ConnectionPath) error {
		m := selected[i]
		return f.followTarget(p, b.Nodes[f.nodeIn(node.SourceZone(m.Zone))], g, m)
	})
}

// nodeIn returns the index of the balancer's node in a zone, or of its first node if it has none there.
func (f forwarding) nodeIn(zone string) int {
	return max(0, slices.IndexFunc(f.balancer.Nodes, func(n reach.Interface) bool { return n.Zone() == zone }))
}

// healthReports returns the reports of the edges that have results for a group.
func (f forwarding) healthReports(g *statev1.TargetGroup) ([]*edgev1.HealthReport, error) {
	query := &edgev1.HealthQuery{TargetGroupArn: g.GetGroup().GetTargetGroupArn(), Index: f.view.Index()}
	asked, err := f.cfg.Questions.Ask(f.ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Health{Health: query}})
	if err != nil {
		return nil, err
	}
	var reports []*edgev1.HealthReport
	for _, r := range asked.Replies {
		if report := r.GetAnswer().GetHealth(); len(report.GetTargets()) > 0 {
			reports = append(reports, report)
		}
	}
	return reports, nil
}

// selectable returns the members that any edge can select. Each edge goes by its own health checks. A member whose checks
// pass only in part can change its state at any moment, so both states count.
func (f forwarding) selectable(node loadbalancer.Node, group *statev1.Record, reports []*edgev1.HealthReport) []balancing.Member {
	members := balancing.Members(f.view, f.balancer.LoadBalancer, group)
	flapping := map[balancing.Member]bool{}
	for _, m := range members {
		flapping[m] = f.checkLeg(group, m).Path().GetLoss() > 0
	}
	if len(reports) == 0 {
		reports = []*edgev1.HealthReport{{}}
	}
	selected := map[balancing.Member]bool{}
	for _, report := range reports {
		for _, drawn := range []string{loadbalancer.Healthy, loadbalancer.Unhealthy} {
			for _, m := range loadbalancer.Select(node, members, func(m balancing.Member) (string, string) {
				if flapping[m] {
					return m.Zone, drawn
				}
				return m.Zone, m.HealthIn(report).GetState()
			}) {
				selected[m] = true
			}
		}
	}
	return slices.DeleteFunc(members, func(m balancing.Member) bool { return !selected[m] })
}

// checkLeg returns the connection of a member's health checks.
func (f forwarding) checkLeg(group *statev1.Record, m balancing.Member) reach.Leg {
	port := balancing.CheckPort(group.GetTargetGroup().GetGroup(), m.Target)
	return f.balancer.Target(f.balancer.Nodes[f.nodeIn(m.Zone)], m.Address, port)
}

// faultsOfChecks returns the faults that the health checks of the matching members meet.
func (f forwarding) faultsOfChecks(group *statev1.Record, matches func(balancing.Member) bool) (faults []string) {
	for _, m := range balancing.Members(f.view, f.balancer.LoadBalancer, group) {
		if !matches(m) {
			continue
		}
		for _, hop := range f.checkLeg(group, m).Hops {
			faults = append(faults, hop.Faults...)
		}
	}
	slices.Sort(faults)
	return slices.Compact(faults)
}

// healthHop describes the health of a group's targets. The hop does not pass if no member is selected.
func (f forwarding) healthHop(
	node loadbalancer.Node, group *statev1.Record, selected []balancing.Member, reports []*edgev1.HealthReport,
) reach.Hop {
	hop := reach.Hop{Kind: reach.KindHealth, Subject: group.GetKey().GetId(), Passes: len(selected) > 0}
	targets := group.GetTargetGroup().GetTargets()
	states := map[string]int{}
	reason := "no targets are registered"
	for _, target := range targets {
		health := balancing.Health(f.view, f.balancer.LoadBalancer, group, target, reports).GetTargetHealth()
		states[health.GetState()]++
		if health.GetState() != loadbalancer.Healthy {
			reason = fmt.Sprintf("%s is %s (%s)", target.GetId(), health.GetState(), health.GetDescription())
		}
	}
	isLocal := func(m balancing.Member) bool { return m.Zone == "" || m.Zone == node.Zone }
	switch {
	case states[loadbalancer.Unused] == len(targets):
		hop.Detail = "the group has no usable target: " + reason
	case !hop.Passes && slices.ContainsFunc(balancing.Members(f.view, f.balancer.LoadBalancer, group), isLocal):
		hop.Detail = "the group has no healthy target in the zone " + node.Zone +
			", and cross-zone load balancing is off, so this address fails and leaves the DNS name: " + reason
		hop.Faults = f.faultsOfChecks(group, isLocal)
	case !hop.Passes:
		hop.Detail = "the group has no target in the zone " + node.Zone +
			", and cross-zone load balancing is off: register a target there, or set " + loadbalancer.CrossZone + " to true"
	case states[loadbalancer.Healthy] == 0:
		hop.Detail = "no target is healthy, so all targets get traffic: " + reason
		hop.Faults = f.faultsOfChecks(group, func(balancing.Member) bool { return true })
	default:
		hop.Detail = fmt.Sprintf("%d of %d targets are healthy", states[loadbalancer.Healthy], len(targets))
	}
	hasFailed := func(m balancing.Member) bool {
		health := balancing.Health(f.view, f.balancer.LoadBalancer, group, m.Target, reports)
		return loadbalancer.HasFailed(health.GetTargetHealth().GetState())
	}
	if states[loadbalancer.Healthy] > 0 && node.Routing != (loadbalancer.Threshold{}) && slices.ContainsFunc(selected, hasFailed) {
		hop.Detail += ", which is below the group's threshold for unhealthy_state_routing, so unhealthy targets get traffic too"
	}
	if slices.ContainsFunc(selected, func(m balancing.Member) bool { return node.SourceZone(m.Zone) != node.Zone }) {
		// By name, a client on AWS would not have come to this node. By address, it would fail here.
		_, hop.Ignored = parseAddress(f.target.host)
		lack := " has no healthy target"
		if node.DNS != (loadbalancer.Threshold{}) {
			lack = " has too few healthy targets"
		}
		hop.Detail += "; " + node.Zone + lack + ", so AWS removes this address from the name, and Postern uses another zone"
	}
	return hop
}

// followTarget adds to p the hops from a node to a member of a target group, and those behind the member.
func (f forwarding) followTarget(p *adminv1.ConnectionPath, from reach.Interface, g *statev1.TargetGroup, m balancing.Member) error {
	leg := f.balancer.Forward(f.source, from, g, m.Address, m.Target.GetPort())
	f.survey.addConnection(from, leg.To)
	addHops(p, f.withheld(leg.To, f.judgeDegradations(p, leg))...)
	if !leg.Refused {
		f.reportFailure(p, statusTimeout)
	}
	if f.stopAtCall(p, f.node.Zone(), socketAddress(leg)) {
		return nil
	}
	known := len(f.response.GetPaths())
	err := f.behind(g, m).followReceiver(p, leg)
	f.reportFailure(p, statusBadGateway)
	for _, branch := range f.response.GetPaths()[known:] {
		f.reportFailure(branch, statusBadGateway)
	}
	return err
}

// behind returns the trace of the connection that the listener opens to a target.
func (f forwarding) behind(g *statev1.TargetGroup, m balancing.Member) *trace {
	next := *f.trace
	next.balancers++
	next.target.port = m.Target.GetPort()
	if f.protocol == loadbalancer.TCP || f.target.url == nil {
		// The client's own handshake reaches the target.
		return &next
	}
	u := *f.target.url
	f.rewritten.ApplyTo(&u)
	u.Scheme = "http"
	if loadbalancer.IsEncrypted(g.GetGroup().GetProtocol()) {
		u.Scheme = "https"
	}
	next.target.url = &u
	next.unverified = true
	if loadbalancer.IsHTTP(f.protocol) {
		next.req = proto.CloneOf(f.req)
		next.req.Headers = canonicalHeaders(f.req.GetHeaders())
		if f.rewritten.Host != "" {
			next.req.Headers["Host"] = f.rewritten.Host
		}
	}
	return &next
}

// canonicalHeaders returns the headers with their names in canonical form, as an application load balancer sends them.
func canonicalHeaders(headers map[string]string) map[string]string {
	canonical := map[string]string{}
	for name, value := range headers {
		canonical[textproto.CanonicalMIMEHeaderKey(name)] = value
	}
	return canonical
}

// followReceiver adds to p the hops inside the load balancer, endpoint or server at which a leg ends.
func (t *trace) followReceiver(p *adminv1.ConnectionPath, leg reach.Leg) error {
	if !p.GetReached() {
		return nil
	}
	if b := reach.BalancerAt(t.view, leg.To); b != nil {
		return t.followListener(p, b, leg.To, leg.Source)
	}
	if endpoint := endpointOf(t.view, leg.To); endpoint != nil {
		t.addDoubtAboutPort(p, leg.To, true)
		return t.followRequest(p, arrivalAt(endpoint, leg.To, leg.Source))
	}
	if !t.stopAtServer(p, leg.To) {
		t.addServerResponse(p)
	}
	return nil
}
