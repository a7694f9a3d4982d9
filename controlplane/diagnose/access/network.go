package access

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// network holds the places at which requests for private APIs can leave their clients' networks.
type network struct {
	endpoints []*Endpoint
	listeners []*listener
}

// Endpoint is a VPC endpoint for execute-api.
type Endpoint struct {
	*ec2v1.VpcEndpoint
	Key *statev1.Key
	// host is the endpoint's own regional name.
	host string
	// policy is the endpoint's policy, or "" if the endpoint allows everything.
	policy     string
	interfaces []*ec2v1.NetworkInterface
}

// listener is a listener of a load balancer that has an endpoint among its targets.
type listener struct {
	balancer  *statev1.LoadBalancer
	host      string
	port      int32
	plainHTTP bool
	// vpc is the ID of the load balancer's VPC, or "" if the load balancer faces the internet.
	vpc string
	// testsAddress is set if a rule tests the client's address.
	testsAddress bool
	// rewritesHost is set if a rule replaces the Host header, and may thereby name an API for the client.
	rewritesHost bool
	// endpoints holds the targets. A nil element stands for an endpoint that is not visible.
	endpoints []*Endpoint
}

func newNetwork(s *Survey) *network {
	interfaces := map[string]*ec2v1.NetworkInterface{}
	hidden := map[string]bool{}
	for r := range s.View.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		eni := r.GetNetworkInterface()
		interfaces[eni.GetNetworkInterfaceId()] = eni
		if !s.IsVisible(r) && eni.GetInterfaceType() == "vpc_endpoint" {
			hidden[eni.GetPrivateIpAddress()] = true
		}
	}
	n := &network{}
	for _, r := range s.labels.resources[label.Endpoint] {
		stored := r.Record.GetVpcEndpoint()
		e := &Endpoint{VpcEndpoint: stored.GetEndpoint(), Key: r.Record.GetKey(), policy: stored.GetPolicy()}
		e.host = dnschange.EndpointHost(stored, "", e.Key.GetRegion())
		for _, id := range e.GetNetworkInterfaceIds() {
			e.interfaces = append(e.interfaces, interfaces[id])
		}
		if servicehost.ServesAPIs(e.GetServiceName()) && len(e.interfaces) > 0 {
			n.endpoints = append(n.endpoints, e)
		}
	}
	n.addListeners(s, hidden)
	return n
}

// addListeners finds the listeners through which a request may reach an endpoint. hidden holds the addresses of the
// endpoints that are not visible.
func (n *network) addListeners(s *Survey, hidden map[string]bool) {
	var balancers []*statev1.Record
	// targets holds the addresses of each load balancer's targets, and owners the load balancers that have each address.
	targets := map[*statev1.Record][]string{}
	owners := map[string][]*statev1.Record{}
	for r := range s.View.All(statev1.Type_TYPE_LOAD_BALANCER) {
		b := reach.BalancerOf(s.View, r)
		if b == nil || !s.IsVisible(r) {
			continue
		}
		balancers = append(balancers, r)
		for _, node := range b.Nodes {
			owners[node.Address().String()] = append(owners[node.Address().String()], r)
		}
		for _, arn := range balancing.Groups(r.GetLoadBalancer()) {
			for _, m := range balancing.Members(s.View, r.GetLoadBalancer(), balancing.Beside(s.View, r, arn)) {
				targets[r] = append(targets[r], m.Address)
			}
		}
	}
	for _, r := range balancers {
		var behind []*Endpoint
		queue := []*statev1.Record{r}
		for i := 0; i < len(queue); i++ {
			for _, address := range targets[queue[i]] {
				queue = distinct.Append(queue, owners[address]...)
				behind = distinct.Append(behind, n.endpointsAt(address)...)
				if hidden[address] {
					behind = distinct.Append(behind, nil)
				}
			}
		}
		vpc := ""
		if b := r.GetLoadBalancer().GetBalancer(); b.GetScheme() != balancing.InternetFacing {
			vpc = b.GetVpcId()
		}
		for _, l := range r.GetLoadBalancer().GetListeners() {
			protocol := l.GetListener().GetProtocol()
			if len(behind) > 0 {
				n.listeners = append(n.listeners, &listener{
					balancer:     r.GetLoadBalancer(),
					host:         r.GetLoadBalancer().GetBalancer().GetDnsName(),
					port:         l.GetListener().GetPort(),
					plainHTTP:    protocol != loadbalancer.TCP && !loadbalancer.IsEncrypted(protocol),
					vpc:          vpc,
					testsAddress: hasRule(queue, testsSourceIP),
					rewritesHost: hasRule(queue, rewritesHost),
					endpoints:    behind,
				})
			}
		}
	}
}

func hasRule(balancers []*statev1.Record, matches func(*elbv2v1.Rule) bool) bool {
	for _, b := range balancers {
		for _, l := range b.GetLoadBalancer().GetListeners() {
			if slices.ContainsFunc(balancing.Rules(l), matches) {
				return true
			}
		}
	}
	return false
}

func testsSourceIP(r *elbv2v1.Rule) bool {
	return slices.ContainsFunc(r.GetConditions(), func(c *elbv2v1.RuleCondition) bool { return c.GetField() == "source-ip" })
}

func rewritesHost(r *elbv2v1.Rule) bool {
	return slices.ContainsFunc(r.GetTransforms(), func(t *elbv2v1.RuleTransform) bool { return t.GetType() == loadbalancer.HostRewrite })
}

// endpointsAt returns the endpoints that have an address. Several VPCs can use the same address.
func (n *network) endpointsAt(address string) (found []*Endpoint) {
	for _, e := range n.endpoints {
		if slices.ContainsFunc(e.interfaces, func(eni *ec2v1.NetworkInterface) bool { return eni.GetPrivateIpAddress() == address }) {
			found = append(found, e)
		}
	}
	return found
}

// HasGroup reports whether the endpoint has a security group.
func (e *Endpoint) HasGroup(id string) bool {
	return slices.ContainsFunc(e.GetGroups(), func(g *ec2v1.GroupIdentifier) bool { return g.GetGroupId() == id })
}

// Zones returns the availability zones of the endpoint's interfaces.
func (e *Endpoint) Zones() (zones []string) {
	for _, eni := range e.interfaces {
		zones = distinct.Append(zones, eni.GetAvailabilityZone())
	}
	return zones
}

// reachable holds the endpoints and the listeners to which one client can connect.
type reachable struct {
	endpoints []*Endpoint
	listeners []*listener
	// summary is equal for clients whose connections to all of them have the same results.
	summary string
	// dependsOnGroups is set if security groups stop one of the client's connections.
	dependsOnGroups bool
}

func (r *reachable) isEmpty() bool { return len(r.endpoints) == 0 && len(r.listeners) == 0 }

// reachableFrom tries the connections of a client. vpcs holds the IDs of its own VPC and of all connected VPCs.
func (s *Survey) reachableFrom(c Sender, vpcs map[string]bool) *reachable {
	r := &reachable{}
	if len(s.SilentEdges) > 0 {
		// Every result is unknown, and each trace would wait for those edges.
		return r
	}
	for _, e := range s.network.endpoints {
		if vpcs[e.GetVpcId()] && r.mayConnect(s, c.request(e.GetVpcEndpointId())) {
			r.endpoints = append(r.endpoints, e)
		}
	}
	for _, l := range s.network.listeners {
		request := c.request(l.host)
		request.Port = uint32(l.port)
		if (l.vpc == "" || vpcs[l.vpc]) && r.mayConnect(s, request) {
			r.listeners = append(r.listeners, l)
		}
	}
	return r
}

// mayConnect returns false only if the network stops every connection to a target. A name that does not resolve stops
// nothing, because the client can use the address.
func (r *reachable) mayConnect(s *Survey, request *adminv1.ExplainConnectionRequest) bool {
	response, err := s.Explain(request)
	connects := err != nil
	var results []string
	for _, p := range response.GetPaths() {
		connects = connects || p.GetReached()
		result := p.GetAddress()
		for _, h := range p.GetHops() {
			if h.GetUnchecked() {
				result += " unchecked " + h.GetKind()
			}
			if h.GetPasses() && !h.GetPartial() && !h.GetIgnored() {
				continue
			}
			result += " " + h.GetKind()
			connects = connects || h.GetKind() == hopkind.Name
			r.dependsOnGroups = r.dependsOnGroups || h.GetKind() == reach.KindEgress || h.GetKind() == reach.KindIngress
		}
		results = append(results, result)
	}
	if connects {
		r.summary += fmt.Sprintln(request.GetTarget(), request.GetPort(), results)
	}
	return connects
}

// names returns the ways to address a stage at the endpoints and listeners. Their host names do not identify the API,
// so a header does, unless a listener rewrites the host. The names without a header come first.
func (r *reachable) names(s *Stage, known *records) (names []Name) {
	for _, l := range r.listeners {
		names = append(names, l.rewrittenNames(s, known)...)
	}
	var hosts []Name
	for _, e := range r.endpoints {
		if e.serves(s.API) {
			hosts = append(hosts, EndpointName(e.host, s.API.ID, s.Name))
		}
	}
	for _, l := range r.listeners {
		for _, name := range l.names(known) {
			hosts = append(hosts, name.withAPIHeader(s.API.ID, s.Name))
		}
	}
	for _, host := range hosts {
		names = append(names, host)
		for _, domain := range s.Names {
			if !domain.IsCustom {
				continue
			}
			name := domain
			name.Host = host.Host
			name.Description = host.Description
			name.plainHTTP = host.plainHTTP
			name.IsCustom = false
			name.isShared = true
			name.isUnverified = host.isUnverified
			name.headers = map[string]string{"Host": domain.Host}
			maps.Copy(name.headers, domain.headers)
			names = append(names, name)
		}
	}
	return names
}

// names returns the hosts by which a client can connect to the listener: the load balancer's own name, and the names of
// the records that lead there, for which the listener may have a certificate or a rule.
func (l *listener) names(known *records) []Name {
	names := []Name{l.name(l.host, balancerName)}
	for _, host := range known.leadingTo(l.host) {
		names = append(names, l.name(host, host+" with a header"))
	}
	if l.vpc == "" && !l.plainHTTP {
		// A certificate for another name keeps nobody on the internet out.
		unverified := l.name(l.host, unverifiedName)
		unverified.isUnverified = true
		names = append(names, unverified)
	}
	return names
}

// rewrittenNames returns the names of records under which the listener's rules may lead a plain request to a stage. A rule
// can also add the stage to the path, so the name without the stage comes first.
func (l *listener) rewrittenNames(s *Stage, known *records) (names []Name) {
	if !l.rewritesHost {
		return nil
	}
	for _, host := range known.leadingTo(l.host) {
		for _, base := range []string{"", "/" + s.Name} {
			name := l.name(host, host+base)
			name.base = base
			name.intendedStage = s.Name
			isCustom := func(n Name) bool { return n.IsCustom && n.Description == name.Description }
			if !slices.ContainsFunc(s.Names, isCustom) {
				names = append(names, name)
			}
		}
	}
	return names
}

// name returns a host with the listener's port. A wildcard is replaced by a label.
func (l *listener) name(host, description string) Name {
	example := strings.Replace(host, "*", "any", 1)
	return Name{Host: fmt.Sprintf("%s:%d", example, l.port), Description: description, plainHTTP: l.plainHTTP}
}

// serves reports whether the endpoint is in an API's region. It cannot serve the APIs of other regions.
func (e *Endpoint) serves(a *API) bool { return e.Key.GetRegion() == a.Record.GetKey().GetRegion() }

// hostRange returns the range that contains only one address.
func hostRange(address string) string {
	parsed, err := netip.ParseAddr(address)
	if err != nil {
		return "0.0.0.0/0"
	}
	return netip.PrefixFrom(parsed, parsed.BitLen()).String()
}

// Endpoints returns all visible endpoints for execute-api.
func (s *Survey) Endpoints() []*Endpoint { return s.network.endpoints }

// EndpointsAt returns the endpoints that have an address.
func (s *Survey) EndpointsAt(address string) []*Endpoint { return s.network.endpointsAt(address) }
