package access

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Internet identifies the internet, both as a network and as the client of a trace.
const Internet = "internet"

type callerKind string

const (
	kindVPC      callerKind = "vpc"
	kindFunction callerKind = "function"
	kindInstance callerKind = "instance"
	// kindInterface is a network interface that the user has created, and that no instance uses.
	kindInterface callerKind = "interface"
	kindInternet  callerKind = Internet
)

// caller is something that can send requests.
type caller struct {
	kind callerKind
	// id is the name of the caller's clients in a trace.
	id    string
	label string
	// vpc is nil for a caller on the internet.
	vpc *statev1.Record
	// clients returns the places from which the caller sends. A VPC has several.
	clients func() []*client
	// connected holds the IDs of the VPCs to which the caller may have a route.
	connected map[string]bool
	// reachesOtherAccounts is set if the caller may have a route to an endpoint that is not visible.
	reachesOtherAccounts bool
}

func (c *caller) String() string { return strings.TrimSpace(string(c.kind) + " " + c.label) }

// networkID returns the ID of the caller's VPC, or Internet.
func (c *caller) networkID() string { return cmp.Or(c.vpc.GetKey().GetId(), Internet) }

// client is one place from which a caller can send requests.
type client struct {
	Client
	caller *caller
	// ranges holds the client's possible addresses.
	ranges []string
	// zone is the availability zone of a VPC's client.
	zone string
	// role is nil for a client without credentials.
	role *role
	// reachable returns the endpoints and the listeners to which the client can connect.
	reachable func() *reachable
}

// readCallers returns the VPCs, followed by the other callers and the internet.
func (s *survey) readCallers() []*caller {
	var callers []*caller
	subnets := map[string]*ec2v1.Subnet{}
	for _, r := range s.labels.resources[label.Subnet] {
		subnets[r.ID] = r.Record.GetSubnet()
	}
	for _, r := range s.labels.resources[label.VPC] {
		c := s.newCaller(kindVPC, s.labels.of(r.ID), r.ID)
		c.id = r.ID
		c.clients = sync.OnceValue(func() []*client { return s.clientsOfVPC(c) })
		callers = append(callers, c)
	}
	add := func(kind callerKind, name, vpc string, one *client) {
		c := s.newCaller(kind, name, vpc)
		c.id = one.Name
		clients := []*client{s.place(one, c)}
		c.clients = func() []*client { return clients }
		callers = append(callers, c)
	}
	for _, r := range s.labels.resources[label.Function] {
		cfg := r.Record.GetFunction().GetConfiguration()
		one := &client{Client: Client{Name: r.ID}, role: s.readRole(cfg.GetRole())}
		for _, id := range cfg.GetVpcConfig().GetSubnetIds() {
			one.ranges = append(one.ranges, cmp.Or(subnets[id].GetCidrBlock(), "0.0.0.0/0"))
		}
		add(kindFunction, s.labels.of(r.ID), cfg.GetVpcConfig().GetVpcId(), one)
	}
	for _, r := range s.labels.resources[label.Instance] {
		instance := r.Record.GetInstance().GetInstance()
		one := &client{Client: Client{Name: r.ID}, role: s.readRole(s.InstanceRole(s.View, r.Record))}
		one.ranges = []string{hostRange(instance.GetPrivateIpAddress())}
		if instance.GetState().GetName() == "running" {
			add(kindInstance, s.labels.of(r.ID), instance.GetVpcId(), one)
		}
	}
	for r := range s.View.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		if eni := r.GetNetworkInterface(); s.isVisible(r) && isSpareInterface(eni) {
			one := &client{Client: Client{Name: eni.GetNetworkInterfaceId()}, ranges: []string{hostRange(eni.GetPrivateIpAddress())}}
			add(kindInterface, cmp.Or(tagValue(eni, "Name"), eni.GetPrivateIpAddress()), eni.GetVpcId(), one)
		}
	}
	add(kindInternet, "", "", &client{Client: Client{Name: Internet}})
	order := []callerKind{kindVPC, kindFunction, kindInstance, kindInterface, kindInternet}
	sortBy(callers, func(c *caller) string { return c.label })
	sortBy(callers, func(c *caller) int { return slices.Index(order, c.kind) })
	return callers
}

// isSpareInterface reports whether the user has created an interface that no instance uses as its first one. The
// interfaces of `postern vpc exec` do not count, because they are no part of a project.
func isSpareInterface(eni *ec2v1.NetworkInterface) bool {
	isPrimary := eni.GetAttachment().GetInstanceId() != "" && eni.GetAttachment().GetDeviceIndex() == 0
	return strings.HasPrefix(eni.GetVpcId(), "vpc-") && !eni.GetRequesterManaged() && !isPrimary && tagValue(eni, "postern:client") == ""
}

func tagValue(eni *ec2v1.NetworkInterface, key string) string {
	for _, tag := range eni.GetTags() {
		if tag.GetKey() == key {
			return tag.GetValue()
		}
	}
	return ""
}

// newCaller returns a caller without clients.
func (s *survey) newCaller(kind callerKind, name, vpc string) *caller {
	c := &caller{kind: kind, label: name}
	if vpc == "" {
		return c
	}
	c.vpc = s.View.Find(statev1.Type_TYPE_VPC, "", vpc)
	c.connected = map[string]bool{vpc: true}
	for _, other := range reach.Connected(s.View, c.vpc.GetKey()) {
		c.connected[other.GetKey().GetId()] = true
		c.reachesOtherAccounts = c.reachesOtherAccounts || !s.isVisible(other)
	}
	return c
}

// place completes a client of a caller.
func (s *survey) place(one *client, c *caller) *client {
	one.caller = c
	one.reachable = sync.OnceValue(func() *reachable { return s.reachableFrom(one.Client, c.connected) })
	return one
}

// clientsOfVPC returns a new client with the default security group in each subnet. They are followed by the clients
// with other security groups that can connect where the default group cannot.
func (s *survey) clientsOfVPC(c *caller) []*client {
	vpc := c.networkID()
	var groups []string
	for _, r := range s.labels.resources[label.SecurityGroup] {
		if g := r.Record.GetSecurityGroup().GetGroup(); g.GetVpcId() == vpc && g.GetGroupName() != "default" {
			groups = append(groups, r.ID)
		}
	}
	sortBy(groups, s.labels.of)
	var plain, withGroups []*client
	for _, r := range s.labels.resources[label.Subnet] {
		subnet := r.Record.GetSubnet()
		if subnet.GetVpcId() != vpc || subnet.GetCidrBlock() == "" {
			continue
		}
		newClient := func(groups ...string) *client {
			one := &client{Client: Client{Name: vpc, Subnet: r.ID, Groups: groups}, ranges: []string{subnet.GetCidrBlock()}}
			one.zone = subnet.GetAvailabilityZone()
			return s.place(one, c)
		}
		usual := newClient()
		plain = append(plain, usual)
		if usual.reachable().dependsOnGroups {
			withGroups = append(withGroups, clientsWithGroups(usual, groups, newClient)...)
		}
	}
	sortBy(plain, func(one *client) string { return s.labels.of(one.Subnet) })
	return append(plain, withGroups...)
}

// maxGroups is the number of security groups that a network interface can have.
const maxGroups = 5

// clientsWithGroups returns the clients with one of the groups whose connections differ from those of the usual client.
// If there is none, it tries several groups together: one may allow the egress, and another may be admitted.
func clientsWithGroups(usual *client, groups []string, newClient func(...string) *client) (clients []*client) {
	add := func(groups ...string) {
		one := newClient(groups...)
		if r := one.reachable(); !r.isEmpty() && r.summary != usual.reachable().summary {
			clients = append(clients, one)
		}
	}
	for _, group := range groups {
		add(group)
	}
	if len(clients) == 0 && len(groups) > 1 {
		add(groups[:min(len(groups), maxGroups)]...)
	}
	return clients
}

// endpointPolicies returns the policies of the endpoints that the client reaches, in lower case.
func (c *client) endpointPolicies() (text string) {
	for _, e := range c.reachable().endpoints {
		text += strings.ToLower(e.policy)
	}
	return text
}
