package trace

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	"github.com/posternhq/postern/internal/vpc/topology"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// survey collects the resources that a trace passes. Its methods do nothing on a nil survey, which is what an ordinary
// trace has.
type survey struct {
	view   *state.View
	result *adminv1.Survey
	// hidden reports whether the caller must not see the resources of a key's account.
	hidden func(*statev1.Key) bool
	// onStandby is true while the trace follows an address that DNS does not select.
	onStandby bool
	// interfaces holds the IDs of the network interfaces through which the trace has entered each dependency.
	interfaces map[*adminv1.Dependency][]string
	detection  detectionTimes
}

func (t *trace) newSurvey() *survey {
	s := &survey{
		view:       t.view,
		result:     &adminv1.Survey{Routing: &dnsv1.Routing{Settled: true}},
		hidden:     func(k *statev1.Key) bool { return !t.scope.MayUse(&statev1.Record{Key: k}) },
		interfaces: map[*adminv1.Dependency][]string{},
	}
	s.describeClient(t.client)
	return s
}

// followCandidates follows every address to which the target's name can lead. It reports whether there is any.
func (t *trace) followCandidates(explained *adminv1.ExplainNameResponse) (bool, error) {
	var addresses, selected []string
	settled := len(explained.GetUnreached()) == 0
	for _, server := range explained.GetServers() {
		routing := server.GetExplanation().GetPlaces()[0].GetRouting()
		settled = settled && routing.GetSettled()
		if routing != nil && routing.GetShownAt() >= t.survey.result.GetRouting().GetShownAt() {
			t.survey.result.Routing = routing
		}
		for _, candidate := range routing.GetCandidates() {
			addresses = append(addresses, candidate.GetAddresses()...)
			selected = append(selected, candidate.GetSelected()...)
			if !candidate.GetHealthy() {
				t.survey.addFailingCheck(candidate.GetHealthCheckId())
			}
		}
	}
	t.survey.result.Routing.Settled = settled
	slices.Sort(addresses)
	defer func() { t.survey.onStandby = false }()
	for _, text := range slices.Compact(addresses) {
		t.survey.onStandby = !slices.Contains(selected, text)
		if address, ok := parseAddress(text); ok {
			if err := t.followAddress(t.newPath(text), address, nil); err != nil {
				return false, err
			}
		}
	}
	return len(addresses) > 0, nil
}

// add records a dependency, or returns the existing one. The zone may be empty.
func (s *survey) add(kind adminv1.DependencyKind, name, region, zone string) *adminv1.Dependency {
	i := slices.IndexFunc(s.result.GetDependencies(), func(d *adminv1.Dependency) bool {
		return d.GetKind() == kind && d.GetName() == name && d.GetRegion() == region
	})
	if i < 0 {
		i = len(s.result.GetDependencies())
		s.result.Dependencies = append(s.result.Dependencies, &adminv1.Dependency{Kind: kind, Name: name, Region: region, Standby: true})
	}
	d := s.result.GetDependencies()[i]
	d.Standby = d.GetStandby() && s.onStandby
	if zone != "" {
		d.Zones = distinct.Append(d.Zones, zone)
	}
	return d
}

// addHost records a dependency together with one of its network interfaces.
func (s *survey) addHost(kind adminv1.DependencyKind, name string, at reach.Interface) *adminv1.Dependency {
	d := s.add(kind, name, at.VPC().GetRegion(), at.Zone())
	s.interfaces[d] = distinct.Append(s.interfaces[d], at.ID())
	return d
}

func (s *survey) markTruncated() {
	if s != nil {
		s.result.Truncated = true
		s.addGap("Some paths of the request, because there are more than %d.", maxPaths)
	}
}

func (s *survey) addGap(format string, args ...any) {
	if s != nil {
		s.result.Gaps = distinct.Append(s.result.Gaps, fmt.Sprintf(format, args...))
	}
}

// addConnection records the links between two interfaces, and the endpoint or load balancer that owns the second one.
func (s *survey) addConnection(from, to reach.Interface) {
	if s == nil || to.VPC() == nil {
		return
	}
	if from.VPC() != nil {
		s.addCarriers(from.End(s.view), to.End(s.view))
	}
	if b := reach.BalancerAt(s.view, to); b != nil {
		name := b.Name()
		if s.hidden(to.VPC()) {
			name = "of account " + to.VPC().GetAccount()
			s.addGap("The targets of the load balancer %s.", name)
		}
		s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_LOAD_BALANCER, name, to)
	} else if id := endpointOf(s.view, to).GetVpcEndpointId(); id != "" {
		s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT, id, to).FaultTarget = id
	}
}

func (s *survey) addServer(at reach.Interface) {
	if s != nil {
		server := s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_SERVER, at.Address().String(), at)
		server.Address = at.Address().String()
		server.InstanceId = at.Instance()
	}
}

// addCarriers records the resources between the two ends of a connection. Outages are matched against the same list.
func (s *survey) addCarriers(from, to topology.End) {
	for _, c := range reach.Topology(s.view).Carriers(from, to) {
		var d *adminv1.Dependency
		switch c.Role {
		case topology.Source, topology.Destination:
			continue
		case topology.Translator:
			d = s.add(adminv1.DependencyKind_DEPENDENCY_KIND_NAT, cmp.Or(c.ID, "in "+c.Subnet), c.Region, "")
		case topology.Peering:
			d = s.add(adminv1.DependencyKind_DEPENDENCY_KIND_PEERING, c.ID, "", "")
			d.FaultTarget = c.ID
		case topology.Attachment:
			d = s.add(adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT, c.ID, "", "")
			d.FaultTarget = c.ID
		case topology.Transit:
			d = s.add(adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT, "in "+c.Region, c.Region, "")
		}
		for _, zone := range c.Zones {
			d.Zones = distinct.Append(d.Zones, zone)
		}
	}
}

// addServiceEndpoint records the VPC endpoint through which a client calls an AWS service. A gateway endpoint has no
// interface, and outlives every zone.
func (s *survey) addServiceEndpoint(from reach.Interface, id string) {
	if s == nil {
		return
	}
	r := s.view.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", id)
	for _, to := range reach.EndpointInterfaces(s.view, r) {
		s.addCarriers(from.End(s.view), to.End(s.view))
		s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT, id, to).FaultTarget = id
	}
}

// addWayOut records the attachments and the NAT devices through which a client reaches a public address.
func (s *survey) addWayOut(c client, to netip.Addr) {
	if s != nil && c.inVPC {
		s.addCarriers(c.at.End(s.view), topology.End{Address: to})
	}
}

// addTargets records a target group with all its targets, including those that get no traffic now.
func (s *survey) addTargets(b *reach.Balancer, group *statev1.Record, reports []*edgev1.HealthReport) {
	if s == nil {
		return
	}
	members := balancing.Members(s.view, b.LoadBalancer, group)
	stateOf := func(m balancing.Member) string {
		return balancing.Health(s.view, b.LoadBalancer, group, m.Target, reports).GetTargetHealth().GetState()
	}
	anyHealthy := slices.ContainsFunc(members, func(m balancing.Member) bool { return stateOf(m) == loadbalancer.Healthy })
	groupOnStandby := s.onStandby
	for _, m := range members {
		to := b.Unfiltered(b.Nodes[0], m.Address, m.Target.GetPort()).To
		if to.ID() == "" {
			s.addGap("The target %s, which is outside the simulation.", m.Address)
			s.result.AbsentTargets = distinct.Append(s.result.AbsentTargets, m.Address)
			continue
		}
		s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_TARGET_GROUP, group.GetKey().GetId(), to)
		s.onStandby = groupOnStandby || anyHealthy && stateOf(m) != loadbalancer.Healthy
		target := s.addHost(adminv1.DependencyKind_DEPENDENCY_KIND_TARGET, m.Target.GetId(), to)
		s.onStandby = groupOnStandby
		target.Address = to.Address().String()
		target.InstanceId = to.Instance()
		target.FaultTarget = m.Target.GetId()
		if _, err := lookup.InterfacesOfTarget(s.view, target.GetFaultTarget()); err != nil {
			// Several VPCs have the address.
			target.FaultTarget = to.ID()
		}
		if stateOf(m) == loadbalancer.Unhealthy {
			s.addFailingGroup(group.GetTargetGroup().GetGroup())
		}
		if !target.GetUnhealthy() {
			target.TargetState = stateOf(m)
			target.TargetGroup = group.GetKey().GetId()
			target.Unhealthy = stateOf(m) != loadbalancer.Healthy
		}
	}
}

// addDryRun records the API that an edge has chosen, and what the API calls.
func (s *survey) addDryRun(result *edgev1.ProbeResult) {
	if s == nil {
		return
	}
	api := s.view.Find(statev1.Type_TYPE_REST_API, "", result.GetDecision().GetApiId()).GetKey()
	if api == nil {
		return
	}
	s.add(adminv1.DependencyKind_DEPENDENCY_KIND_API, api.GetId(), api.GetRegion(), "")
	if s.hidden(api) {
		s.addGap("The backend of the API %s, which belongs to another account.", api.GetId())
		return
	}
	if arn := result.GetAuthorizerFunctionArn(); arn != "" {
		s.addFunction(arn)
	}
	switch backend := result.GetBackend(); {
	case backend == nil:
	case backend.GetFunctionArn() != "":
		s.addFunction(backend.GetFunctionArn())
	case backend.GetBalancerArn() != "":
		link := reach.FindLink(s.view, api.GetAccount(), api.GetRegion(), backend.GetLinkId()).GetVpcLinkV2()
		for _, id := range link.GetNetworkInterfaceIds() {
			eni := s.view.Find(statev1.Type_TYPE_NETWORK_INTERFACE, api.GetRegion(), link.GetVpcId()+"/"+id).GetNetworkInterface()
			s.add(adminv1.DependencyKind_DEPENDENCY_KIND_VPC_LINK, backend.GetLinkId(), api.GetRegion(), eni.GetAvailabilityZone())
		}
	default:
		s.addGap("The backend %s, whose location is unknown.", cmp.Or(backend.GetService(), backend.GetHeaders()["Host"]))
	}
}

// lostAuthorizer returns a hop that stops the request if the function of its authorizer is down. A survey describes where
// a failure leads, so it disregards the results that the edges have cached.
func (s *survey) lostAuthorizer(result *edgev1.ProbeResult) (hop reach.Hop, stops bool) {
	arn := result.GetAuthorizerFunctionArn()
	if s == nil || arn == "" || reach.FunctionOutages(s.view, arn).Total() == nil {
		return reach.Hop{}, false
	}
	return reach.Hop{Kind: hopkind.Authorizer, Detail: "its function is down, so requests fail once its cached results expire"}, true
}

func (s *survey) addFunction(arn string) {
	if function := s.describeFunction(arn); function != nil {
		d := s.add(function.GetKind(), function.GetName(), function.GetRegion(), "")
		d.FaultTarget = function.GetFaultTarget()
		d.Zones = function.GetZones()
	}
}

// describeFunction returns the function with an ARN as a dependency, or nil if the ARN is malformed.
func (s *survey) describeFunction(arn string) *adminv1.Dependency {
	const regionPart, accountPart, namePart = 3, 4, 6
	parts := strings.Split(arn, ":")
	if len(parts) <= namePart {
		return nil
	}
	name, _ := lambda.Split(arn)
	key := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: parts[accountPart], Region: parts[regionPart], ID: name}
	d := &adminv1.Dependency{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION, Name: name, Region: key.Region}
	d.FaultTarget = strings.Join(parts[:namePart+1], ":")
	if s.hidden(key.Proto()) {
		s.addGap("Whatever the function %s of account %s calls.", name, key.Account)
		return d
	}
	vpc := s.view.Get(key).GetFunction().GetConfiguration().GetVpcConfig()
	for _, subnet := range vpc.GetSubnetIds() {
		d.Zones = distinct.Append(d.Zones, reach.VPCFacts(s.view, vpc.GetVpcId()).GetSubnets()[subnet].GetZone())
	}
	return d
}
