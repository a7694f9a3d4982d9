package admin

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// maxBalancers limits the load balancers on one path, because balancers and VPC links can form a loop.
const maxBalancers = 5

// publicBalancer returns the load balancer that has a public address, and its interface with that address.
func (t *trace) publicBalancer(address netip.Addr) (*reach.Balancer, reach.Interface) {
	for r := range t.view.All(statev1.Type_TYPE_LOAD_BALANCER) {
		for i, eni := range r.GetLoadBalancer().GetInterfaces() {
			if eni.GetPublicAddress() != address.String() {
				continue
			}
			if b := reach.BalancerOf(t.view, r); b != nil {
				return b, b.Nodes[i]
			}
		}
	}
	return nil, reach.Interface{}
}

// enterBalancer adds to p the hops from the client to an interface of a load balancer, and those behind it. public
// is set if the client connects to the interface's public address.
func (t *trace) enterBalancer(p *adminv1.ConnectionPath, b *reach.Balancer, node reach.Interface, public bool) error {
	port, source := t.target.port, t.client.address
	var hops []reach.Hop
	switch {
	case public:
		source = netip.MustParseAddr(publicHost)
		hops = b.FromOutside(source, node, port, true).Hops
	case t.client.inVPC:
		hops = b.From(t.client.at, node, port).Hops
	case t.client.hasRoute(t.view, node):
		hops = b.FromOutside(source, node, port, false).Hops
	default:
		hops = t.client.path(t.view, node, port)
	}
	addHops(p, t.withheld(node, hops)...)
	return t.followListener(p, b, node, source)
}

// followListener adds to p the hops behind a listener at which a connection from source has arrived, unless an
// earlier hop has stopped the connection.
func (t *trace) followListener(p *adminv1.ConnectionPath, b *reach.Balancer, node reach.Interface, source netip.Addr) error {
	if !p.GetReached() {
		return nil
	}
	if !t.admin.mayUse(t.caller, b.Record) {
		addUnchecked(p, reach.KindTarget, "", "account "+b.Record.GetKey().GetAccount()+" can see the load balancer's rules and targets")
		return nil
	}
	if t.balancers == maxBalancers {
		addHops(p, reach.Hop{Kind: reach.KindListener, Subject: b.Name(), Detail: "the path leads through load balancers in a loop"})
		return nil
	}
	l := balancing.ListenerOn(b.LoadBalancer, t.target.port)
	if t.addListenerTLS(p, b, l); !p.GetReached() {
		return nil
	}
	action, err := t.chooseRule(p, l, source)
	if err != nil || action.GetType() != loadbalancer.Forward {
		return err
	}
	choice, err := t.chooseTarget(b, node, action)
	if err != nil {
		return err
	}
	addHops(p, choice.health)
	if !p.GetReached() {
		return nil
	}
	addHops(p, t.withheld(choice.leg.To, choice.leg.Hops)...)
	if !p.GetReached() || !choice.leg.To.Address().IsValid() {
		return nil
	}
	next := t.behind(l.GetListener().GetProtocol(), choice)
	to, from := choice.leg.To, choice.from.Address()
	if other := reach.BalancerAt(t.view, to); other != nil {
		return next.followListener(p, other, to, from)
	}
	if endpoint := endpointOf(t.view, to); endpoint != nil {
		return next.followRequest(p, arrival{endpoint: endpoint.GetVpcEndpointId(), address: to.Address(), source: from})
	}
	return nil
}

// behind returns the trace of the connection that a listener opens to a target.
func (t *trace) behind(protocol string, choice targetChoice) *trace {
	next := *t
	next.balancers++
	next.target.port = choice.port
	if protocol == loadbalancer.TCP || t.target.url == nil {
		// The client's own handshake reaches the target.
		return &next
	}
	u := *t.target.url
	u.Scheme = "http"
	if loadbalancer.IsEncrypted(choice.protocol) {
		u.Scheme = "https"
	}
	next.target.url = &u
	next.unverified = true
	return &next
}

// addListenerTLS checks that the client and the listener agree on TLS, and that a certificate covers the name.
func (t *trace) addListenerTLS(p *adminv1.ConnectionPath, b *reach.Balancer, l *statev1.Listener) {
	protocol := l.GetListener().GetProtocol()
	if t.target.url == nil || protocol == loadbalancer.TCP {
		return
	}
	hop := reach.Hop{Kind: hopTLS, Subject: t.target.host}
	var names []string
	for _, arn := range balancing.Certificates(l) {
		names = append(names, balancing.Beside(t.view, b.Record, arn).GetAcmCertificate().GetDetail().GetSubjectAlternativeNames()...)
	}
	switch secure := t.target.url.Scheme == "https"; {
	case secure != loadbalancer.IsEncrypted(protocol):
		hop.Detail = fmt.Sprintf("the listener's protocol is %s, and the request uses %s", protocol, t.target.url.Scheme)
	case !secure || t.unverified:
		return
	case loadbalancer.Covering(names, t.target.host) == "":
		hop.Detail = "the listener's certificates cover only " + strings.Join(names, ", ")
	default:
		hop.Passes = true
		hop.Detail = "a certificate of the listener covers the name"
	}
	addHops(p, hop)
}

// chooseRule returns the action that a listener takes, and adds the hop of an application load balancer's rule.
// It returns nil if the action depends on a request that the user has not given.
func (t *trace) chooseRule(p *adminv1.ConnectionPath, l *statev1.Listener, source netip.Addr) (*elbv2v1.Action, error) {
	if len(l.GetRules()) > 0 && t.target.url == nil {
		addUnchecked(p, reach.KindRule, "", "the listener's rules depend on the request, whose URL is not known")
		return nil, nil
	}
	rules, err := loadbalancer.CompileRules(balancing.Rules(l))
	if err != nil {
		return nil, err
	}
	request := &loadbalancer.Request{
		Method: strings.ToUpper(cmp.Or(t.req.GetMethod(), "GET")),
		URL:    t.target.url,
		Header: map[string][]string{},
		Source: source,
	}
	for name, value := range t.req.GetHeaders() {
		request.Header.Set(name, value)
	}
	request.Host = (&url.URL{Host: cmp.Or(request.Header.Get("Host"), t.target.host)}).Hostname()
	rule := rules.Match(request)
	action := loadbalancer.Action(rule)
	if !loadbalancer.IsHTTP(l.GetListener().GetProtocol()) {
		return action, nil
	}
	hop := reach.Hop{Kind: reach.KindRule, Subject: rule.GetPriority(), Passes: true}
	switch action.GetType() {
	case loadbalancer.Forward:
		hop.Detail = "forwards the request"
	case loadbalancer.Redirect:
		hop.Detail = "answers with a redirect, and calls no target"
	default:
		status := action.GetFixedResponseConfig().GetStatusCode()
		hop.Passes = strings.HasPrefix(status, "2")
		hop.Detail = "answers with the fixed status " + status + ", and calls no target"
	}
	addHops(p, hop)
	return action, nil
}

// targetChoice is a target that can receive a connection, with the way there.
type targetChoice struct {
	// health describes the target's group. It does not pass if the group has no targets.
	health   reach.Hop
	protocol string
	port     int32
	from     reach.Interface
	leg      reach.Leg
}

// chooseTarget returns one of the targets among which a forward action distributes traffic. It prefers a target
// that cannot be reached, because some of the client's requests would fail there.
func (t *trace) chooseTarget(b *reach.Balancer, node reach.Interface, action *elbv2v1.Action) (targetChoice, error) {
	choice := targetChoice{health: reach.Hop{Kind: reach.KindHealth, Detail: "all target groups have the weight 0"}}
	for _, weighted := range action.GetForwardConfig().GetTargetGroups() {
		if weighted.GetWeight() == 0 {
			continue
		}
		g := balancing.Beside(t.view, b.Record, weighted.GetTargetGroupArn()).GetTargetGroup()
		targets, health, err := t.candidates(b, g)
		if err != nil || len(targets) == 0 {
			return targetChoice{health: health}, err
		}
		crossZone := loadbalancer.CrossesZones(balancing.BalancerAttributes(b.LoadBalancer), balancing.GroupAttributes(g))
		for _, target := range targets {
			choice = targetChoice{health: health, protocol: g.GetGroup().GetProtocol(), port: target.GetPort(), from: node}
			inZone := func(n reach.Interface) bool { return n.Zone() == target.GetAvailabilityZone() }
			if i := slices.IndexFunc(b.Nodes, inZone); i >= 0 && !crossZone {
				choice.from = b.Nodes[i]
			}
			if choice.leg = b.Forward(choice.from, g, target.GetId(), target.GetPort()); !choice.leg.Passes() {
				return choice, nil
			}
		}
	}
	return choice, nil
}

// candidates returns the targets of a group that get traffic, and the hop that describes their health.
func (t *trace) candidates(b *reach.Balancer, g *statev1.TargetGroup) ([]*elbv2v1.TargetDescription, reach.Hop, error) {
	hop := reach.Hop{Kind: reach.KindHealth, Subject: g.GetGroup().GetTargetGroupName(), Passes: true}
	query := &edgev1.HealthQuery{TargetGroupArn: g.GetGroup().GetTargetGroupArn(), Index: t.view.Index()}
	asked, err := t.admin.cfg.Questions.Ask(t.ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Health{Health: query}})
	if err != nil {
		return nil, hop, err
	}
	var reports []*edgev1.HealthReport
	for _, r := range asked.Replies {
		reports = append(reports, r.GetAnswer().GetHealth())
	}
	var healthy, used []*elbv2v1.TargetDescription
	reason := "no targets are registered"
	for _, target := range g.GetTargets() {
		health := balancing.Health(b.LoadBalancer, g, target, reports).GetTargetHealth()
		if health.GetState() != loadbalancer.Unused {
			used = append(used, target)
		}
		if health.GetState() == loadbalancer.Healthy {
			healthy = append(healthy, target)
		} else {
			reason = fmt.Sprintf("%s is %s (%s)", target.GetId(), health.GetState(), health.GetDescription())
		}
	}
	switch {
	case len(healthy) > 0:
		hop.Detail = fmt.Sprintf("%d of %d targets are healthy", len(healthy), len(g.GetTargets()))
		return healthy, hop, nil
	case len(used) > 0:
		hop.Detail = "no target is healthy, so all targets get traffic: " + reason
	default:
		hop.Passes = false
		hop.Detail = "the group has no usable target: " + reason
	}
	return used, hop, nil
}
