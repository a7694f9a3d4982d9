package console

import (
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// accessNetwork contains what the access table needs to know about the network.
type accessNetwork struct {
	*inventory
	subnets        *ec2v1.DescribeSubnetsResponse
	securityGroups *ec2v1.DescribeSecurityGroupsResponse
	// listeners holds the listeners of the load balancers that may forward to an endpoint.
	listeners []forwardingListener
}

// forwardingListener is a listener of a load balancer that has an endpoint among its targets.
type forwardingListener struct {
	*elbv2v1.Listener
	host string
	// endpoints holds the targets. A nil element stands for an endpoint of another account.
	endpoints []*ec2v1.VpcEndpoint
}

// accessCaller is a column of the access table: a VPC, or the internet.
type accessCaller struct {
	id string
	// ranges holds the VPC's address ranges.
	ranges  []string
	clients []*accessClient
	// reachesOtherAccounts is set if the VPC may have a route to an endpoint that the user cannot list.
	reachesOtherAccounts bool
}

// accessClient is one place from which a caller can send requests.
type accessClient struct {
	traceClient
	// words describes the client, such as "from subnet-1". It is empty for the caller's default client.
	words string
	// doors returns the endpoints and listeners to which the client can connect.
	doors func() accessDoors
}

type accessDoors struct {
	endpoints []*ec2v1.VpcEndpoint
	listeners []forwardingListener
}

func (v *visit) readAccessNetwork() (*accessNetwork, error) {
	in, err := v.readInventory()
	if err != nil {
		return nil, err
	}
	n := &accessNetwork{inventory: in}
	n.endpoints = slices.DeleteFunc(n.endpoints, func(e *ec2v1.VpcEndpoint) bool {
		return isGone(e.GetState()) || len(e.GetNetworkInterfaceIds()) == 0
	})
	err = v.gather(
		storing(&n.subnets, func() (*ec2v1.DescribeSubnetsResponse, error) {
			return v.ec2.DescribeSubnets(v.ctx, &ec2v1.DescribeSubnetsRequest{})
		}),
		storing(&n.securityGroups, func() (*ec2v1.DescribeSecurityGroupsResponse, error) {
			return v.ec2.DescribeSecurityGroups(v.ctx, &ec2v1.DescribeSecurityGroupsRequest{})
		}),
	)
	if err != nil {
		return nil, err
	}
	n.listeners, err = v.forwardingListeners(n)
	return n, v.without(err)
}

// forwardingListeners finds the listeners through which a request may reach an endpoint.
func (v *visit) forwardingListeners(n *accessNetwork) ([]forwardingListener, error) {
	elb := elbv2v1.NewLoadBalancingClient(v)
	behind := map[string][]*ec2v1.VpcEndpoint{}
	chained := map[string][]string{}
	for _, group := range n.groups {
		health, err := elb.DescribeTargetHealth(v.ctx, &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: group.TargetGroupArn})
		if err != nil {
			return nil, err
		}
		for _, target := range health.GetTargetHealthDescriptions() {
			id := target.GetTarget().GetId()
			for _, arn := range group.GetLoadBalancerArns() {
				behind[arn] = append(behind[arn], n.endpointsAt(id)...)
				chained[arn] = append(chained[arn], n.balancersAt(id)...)
			}
		}
	}
	var all []forwardingListener
	for _, b := range n.balancers {
		var endpoints []*ec2v1.VpcEndpoint
		queue := []string{b.GetLoadBalancerArn()}
		for i := 0; i < len(queue); i++ {
			endpoints = appendDistinct(endpoints, behind[queue[i]]...)
			queue = appendDistinct(queue, chained[queue[i]]...)
		}
		if len(endpoints) == 0 {
			continue
		}
		listeners, err := pages(func(marker *string) ([]*elbv2v1.Listener, string, error) {
			answer, err := elb.DescribeListeners(v.ctx, &elbv2v1.DescribeListenersRequest{LoadBalancerArn: b.LoadBalancerArn, Marker: marker})
			return answer.GetListeners(), answer.GetNextMarker(), err
		})
		if err != nil {
			return nil, err
		}
		for _, l := range listeners {
			all = append(all, forwardingListener{l, b.GetDnsName(), endpoints})
		}
	}
	return all, nil
}

// endpointsAt returns the endpoints that a target of a load balancer may be. It returns a nil element for a private
// address outside the account's VPCs.
func (n *accessNetwork) endpointsAt(target string) (found []*ec2v1.VpcEndpoint) {
	address, err := netip.ParseAddr(target)
	if err != nil || address.IsLoopback() {
		return nil
	}
	for _, eni := range n.interfaces.GetNetworkInterfaces() {
		for _, e := range n.endpoints {
			if eni.GetPrivateIpAddress() == target && slices.Contains(e.GetNetworkInterfaceIds(), eni.GetNetworkInterfaceId()) {
				found = append(found, e)
			}
		}
	}
	isOwn := slices.ContainsFunc(n.subnets.GetSubnets(), func(s *ec2v1.Subnet) bool {
		prefix, err := netip.ParsePrefix(s.GetCidrBlock())
		return err == nil && prefix.Contains(address)
	})
	if !isOwn {
		found = append(found, nil)
	}
	return found
}

// balancersAt returns the ARNs of the load balancers that a target of another load balancer may be.
func (n *accessNetwork) balancersAt(target string) (arns []string) {
	for _, b := range n.balancers {
		_, name, _ := strings.Cut(b.GetLoadBalancerArn(), ":loadbalancer/")
		hasAddress := slices.ContainsFunc(n.interfaces.GetNetworkInterfaces(), func(eni *ec2v1.NetworkInterface) bool {
			return eni.GetPrivateIpAddress() == target && eni.GetDescription() == "ELB "+name
		})
		if hasAddress || b.GetLoadBalancerArn() == target {
			arns = append(arns, b.GetLoadBalancerArn())
		}
	}
	return arns
}

// accessCaller returns the clients of a VPC or of the internet.
func (v *visit) accessCaller(n *accessNetwork, id string) *accessCaller {
	c := &accessCaller{id: id, clients: []*accessClient{{traceClient: traceClient{name: id}}}}
	connected := false
	if id != internetID {
		c.ranges = n.rangesOf(id)
		c.clients = append(c.clients, n.otherClients(id)...)
		connected, c.reachesOtherAccounts = n.connections(id, v.User.Account)
	}
	for _, client := range c.clients {
		client.doors = sync.OnceValue(func() (doors accessDoors) {
			for _, e := range n.endpoints {
				if (connected || e.GetVpcId() == id) && v.mayConnect(client.traceClient, e.GetVpcEndpointId(), 0) {
					doors.endpoints = append(doors.endpoints, e)
				}
			}
			for _, l := range n.listeners {
				if v.mayConnect(client.traceClient, l.host, uint32(l.GetPort())) {
					doors.listeners = append(doors.listeners, l)
				}
			}
			return doors
		})
	}
	return c
}

func (n *accessNetwork) rangesOf(vpc string) (ranges []string) {
	for _, s := range n.subnets.GetSubnets() {
		if s.GetVpcId() == vpc && s.GetCidrBlock() != "" {
			ranges = append(ranges, s.GetCidrBlock())
		}
	}
	return ranges
}

// otherClients returns the clients of a VPC besides its default client: new clients in each subnet, and the
// interfaces of existing instances, functions and programs.
func (n *accessNetwork) otherClients(vpc string) (clients []*accessClient) {
	var groups, subnets []string
	for _, g := range n.securityGroups.GetSecurityGroups() {
		if g.GetVpcId() == vpc {
			groups = append(groups, g.GetGroupId())
		}
	}
	for _, s := range n.subnets.GetSubnets() {
		if s.GetVpcId() == vpc && s.GetCidrBlock() != "" {
			subnets = append(subnets, s.GetSubnetId())
		}
	}
	for _, eni := range n.interfaces.GetNetworkInterfaces() {
		if eni.GetVpcId() == vpc && (!eni.GetRequesterManaged() || eni.GetInterfaceType() == "lambda") {
			id := eni.GetNetworkInterfaceId()
			clients = append(clients, &accessClient{traceClient: traceClient{name: id}, words: "from " + id})
		}
	}
	for _, subnet := range subnets {
		if len(subnets) > 1 {
			clients = append(clients, &accessClient{traceClient: traceClient{name: vpc, subnet: subnet}, words: "from " + subnet})
		}
		// Security groups only allow, so a client with all of them passes wherever any combination passes.
		if len(groups) > 1 {
			clients = append(clients, &accessClient{
				traceClient: traceClient{name: vpc, subnet: subnet, groups: groups},
				words:       "from " + subnet + " with other security groups",
			})
		}
	}
	return clients
}

// connections reports whether a VPC is connected to any other VPC, and whether that VPC may belong to another account.
func (n *accessNetwork) connections(vpc, account string) (connected, toOtherAccounts bool) {
	for _, p := range n.peerings.GetVpcPeeringConnections() {
		a, b := p.GetRequesterVpcInfo(), p.GetAccepterVpcInfo()
		if p.GetStatus().GetCode() == "active" && (a.GetVpcId() == vpc || b.GetVpcId() == vpc) {
			connected = true
			toOtherAccounts = toOtherAccounts || a.GetOwnerId() != b.GetOwnerId()
		}
	}
	attached, shared := false, false
	for _, a := range n.attachments.GetTransitGatewayAttachments() {
		if !isGone(a.GetState()) {
			attached = attached || a.GetResourceId() == vpc
			shared = shared || a.GetTransitGatewayOwnerId() != account || a.GetResourceOwnerId() != account
			// Any account may be attached to a peered gateway.
			shared = shared || a.GetResourceType() == "peering"
		}
	}
	return connected || attached, toOtherAccounts || attached && shared
}

// mayConnect returns false only if the network stops every connection from a client to a target. A name that does not
// resolve stops nothing, because the client can use the address.
func (v *visit) mayConnect(client traceClient, target string, port uint32) bool {
	request := client.request(target)
	request.Port = port
	answer, err := v.admin.ExplainConnection(v.ctx, request)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(answer.GetPaths(), func(p *adminv1.ConnectionPath) bool {
		return p.GetReached() || slices.ContainsFunc(p.GetHops(), func(h *adminv1.Hop) bool {
			return h.GetKind() == hopkind.Name && !h.GetPasses()
		})
	})
}
