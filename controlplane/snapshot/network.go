package snapshot

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// onPremises is the pseudo-VPC that holds the network interfaces of on-premises clients, which connect
	// through Direct Connect.
	onPremises = "onprem"
	// tagRoutes is the tag that lists the VPCs to which an on-premises network interface has a route.
	tagRoutes = "postern:routes"
	// endpointService is the suffix of API Gateway's VPC endpoint service name. Edges serve only the
	// endpoints for that service.
	endpointService = ".execute-api"
	// httpsPort is the port on which clients reach endpoints, whatever port edges bind.
	httpsPort = 443
)

// network indexes network interfaces and servers by VPC and by security group.
type network struct {
	// members maps a security group to the addresses in it.
	members map[state.Key][]string
	// routed maps a VPC to the on-premises addresses that have a route to it.
	routed map[string][]string
	// servers maps a VPC ID to the local programs that act as servers in that VPC.
	servers map[string][]*edgev1.Server
	// restricted holds the clients whose egress rules edges must enforce.
	restricted []reach.Interface
}

func networkOf(v *state.View) *network {
	n := &network{members: map[state.Key][]string{}, routed: map[string][]string{}, servers: map[string][]*edgev1.Server{}}
	n.restricted = restrictedClients(v)
	for r := range v.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		k, eni := state.KeyOf(r.GetKey()), r.GetNetworkInterface()
		vpc, _, _ := strings.Cut(k.ID, "/")
		if vpc == onPremises {
			for _, id := range strings.Split(tag(eni.GetTags(), tagRoutes), ",") {
				id = strings.TrimSpace(id)
				n.routed[id] = append(n.routed[id], eni.GetPrivateIpAddress())
			}
			continue
		}
		for _, g := range eni.GetGroups() {
			group := groupKey(k, vpc, g.GetGroupId())
			n.members[group] = append(n.members[group], eni.GetPrivateIpAddress())
		}
	}
	for r := range v.All(statev1.Type_TYPE_SERVER) {
		vpc, _, _ := strings.Cut(r.GetKey().GetId(), "/")
		m := &edgev1.Server{Name: r.GetServer().GetName(), Address: r.GetServer().GetAddress()}
		for _, p := range r.GetServer().GetPorts() {
			m.Ports = append(m.Ports, &edgev1.ServerPort{Port: p.GetPort(), Bind: p.GetBind()})
		}
		n.servers[vpc] = append(n.servers[vpc], m)
	}
	return n
}

// networks publishes the resources for all VPCs, security groups, endpoints, load balancers and VPC links.
// They are far fewer than APIs and depend on each other in many ways, so all of them are rebuilt whenever one may have changed.
func (b *Builder) networks(v *state.View) {
	n := networkOf(v)
	b.network = b.Remake(b.network, func() {
		for r := range v.All(statev1.Type_TYPE_VPC) {
			b.vpc(v, n, r)
		}
		for r := range v.All(statev1.Type_TYPE_SECURITY_GROUP) {
			b.group(n, r)
		}
		for r := range v.All(statev1.Type_TYPE_VPC_ENDPOINT) {
			b.endpoint(v, n, r)
		}
		for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
			b.balancer(v, n, r)
		}
		b.vpcLinks(v)
	})
}

func groupKey(like state.Key, vpc, id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_SECURITY_GROUP, Account: like.Account, Region: like.Region, ID: vpc + "/" + id}
}

func tag(tags []*ec2v1.Tag, key string) string {
	for _, t := range tags {
		if t.GetKey() == key {
			return t.GetValue()
		}
	}
	return ""
}

// bind translates a VPC address to the address to bind on this host.
func (b *Builder) bind(octet uint32, address string) string {
	if b.AsIs {
		octet = 0
	}
	a, err := netip.ParseAddr(address)
	if err != nil {
		// Keep the invalid address. The edge reports it when it rejects the resource.
		return address
	}
	return netx.ToLoopback(octet, a).String()
}

func (b *Builder) vpc(v *state.View, n *network, r *statev1.Record) {
	k, vpc := state.KeyOf(r.GetKey()), r.GetVpc()
	m := &edgev1.Vpc{Id: k.ID, Account: k.Account, Region: k.Region, Cidrs: []string{vpc.GetVpc().GetCidrBlock()}}
	for _, a := range vpc.GetVpc().GetCidrBlockAssociations() {
		if c := a.GetCidrBlock(); c != "" && !slices.Contains(m.Cidrs, c) {
			m.Cidrs = append(m.Cidrs, c)
		}
	}
	if !b.AsIs {
		m.LoopbackOctet = vpc.GetLoopbackOctet()
	}
	for _, address := range n.routed[k.ID] {
		m.RoutedClients = append(m.RoutedClients, &edgev1.Client{Address: address, BindAddress: b.bind(netx.OnPremOctet, address)})
	}
	// List the clients in other VPCs only if addresses are simulated on loopback. With real addresses
	// (AsIs), the real network decides which of them get through.
	if !b.AsIs {
		for _, c := range reach.PeeredClients(v, r) {
			address := c.Interface.GetPrivateIpAddress()
			client := &edgev1.Client{Address: address, BindAddress: b.bind(c.VPC.GetLoopbackOctet(), address)}
			for _, a := range c.Reaches {
				client.Reaches = append(client.Reaches, a.String())
			}
			m.RoutedClients = append(m.RoutedClients, client)
		}
	}
	slices.SortFunc(m.RoutedClients, func(a, b *edgev1.Client) int { return strings.Compare(a.GetAddress(), b.GetAddress()) })
	m.Servers = n.servers[k.ID]
	slices.SortFunc(m.Servers, func(a, b *edgev1.Server) int { return strings.Compare(a.GetAddress(), b.GetAddress()) })
	b.Offer("vpc/"+k.ID, "", m)
}

func (b *Builder) group(n *network, r *statev1.Record) {
	vpc, id, _ := strings.Cut(r.GetKey().GetId(), "/")
	m := &edgev1.SecurityGroup{Id: id, VpcId: vpc, MemberAddresses: n.members[state.KeyOf(r.GetKey())]}
	slices.Sort(m.MemberAddresses)
	b.Offer("sg/"+id, vpc, m)
}

// endpoint publishes a VPC endpoint to edges once its VPC, interfaces and security groups all exist. A
// deleted endpoint is withdrawn at once, even though the EC2 API still shows it as "deleting" for a
// simulated delay.
func (b *Builder) endpoint(v *state.View, n *network, r *statev1.Record) {
	k, e := state.KeyOf(r.GetKey()), r.GetVpcEndpoint()
	if e.GetDeletedAt() != 0 ||
		e.GetEndpoint().GetVpcEndpointType() != "Interface" ||
		!strings.HasSuffix(e.GetEndpoint().GetServiceName(), endpointService) {
		return
	}
	vpcID := e.GetEndpoint().GetVpcId()
	at := func(t statev1.Type, id string) *statev1.Record {
		return v.Get(state.Key{Type: t, Account: k.Account, Region: k.Region, ID: id})
	}
	vpc := at(statev1.Type_TYPE_VPC, vpcID)
	if vpc == nil {
		return
	}
	m := &edgev1.VpcEndpoint{Id: k.ID, Account: k.Account, Region: k.Region, VpcId: vpcID, Policy: e.GetPolicy()}
	for _, id := range e.GetEndpoint().GetNetworkInterfaceIds() {
		eni := at(statev1.Type_TYPE_NETWORK_INTERFACE, vpcID+"/"+id).GetNetworkInterface()
		if eni == nil {
			return
		}
		m.Enis = append(m.Enis, &edgev1.Eni{
			Id:          id,
			Az:          eni.GetAvailabilityZone(),
			Address:     eni.GetPrivateIpAddress(),
			BindAddress: b.bind(vpc.GetVpc().GetLoopbackOctet(), eni.GetPrivateIpAddress()),
			AcceptsAt:   b.acceptsAt(e, eni.GetAvailabilityZone()),
			Filters:     append(packetFilters(v, vpc, eni), egressFilters(v, n.restricted, vpc, eni)...),
		})
	}
	for _, g := range e.GetEndpoint().GetGroups() {
		group := v.Get(groupKey(k, vpcID, g.GetGroupId())).GetSecurityGroup()
		if group == nil {
			return
		}
		for _, rule := range group.GetRules() {
			peer := rule.GetReferencedGroupInfo()
			if !isRemote(peer, vpcID) || rule.GetIsEgress() || !reach.Covers(rule, httpsPort) ||
				!reach.SeesGroupsOf(v, vpc.GetKey(), peer.GetVpcId(), false) {
				continue
			}
			far := state.Key{Account: peer.GetUserId(), Region: k.Region}
			for _, address := range n.members[groupKey(far, peer.GetVpcId(), peer.GetGroupId())] {
				m.IngressCidrs = append(m.IngressCidrs, address+"/32")
			}
		}
		admit(m, group.GetRules(), func(list string) []*ec2v1.PrefixListEntry {
			return at(statev1.Type_TYPE_PREFIX_LIST, list).GetPrefixList().GetEntries()
		})
	}
	slices.SortFunc(m.Enis, func(a, b *edgev1.Eni) int { return strings.Compare(a.GetId(), b.GetId()) })
	slices.Sort(m.IngressCidrs)
	slices.Sort(m.IngressGroups)
	m.IngressCidrs, m.IngressGroups = slices.Compact(m.IngressCidrs), slices.Compact(m.IngressGroups)
	b.Offer("vpce/"+k.ID, vpcID, m)
}

// isRemote reports whether a rule of a security group in vpc refers to a group in another VPC.
func isRemote(group *ec2v1.ReferencedSecurityGroup, vpc string) bool {
	return group.GetVpcId() != "" && group.GetVpcId() != vpc
}

// packetFilters returns the filters that network ACLs impose on the clients of a network interface. ACLs
// need no separate change tracking, because every change to an ACL also rewrites the VPC's record.
func packetFilters(v *state.View, vpc *statev1.Record, eni *ec2v1.NetworkInterface) []*edgev1.PacketFilter {
	address, err := netip.ParseAddr(eni.GetPrivateIpAddress())
	if err != nil {
		return nil
	}
	var all []*edgev1.PacketFilter
	for _, rules := range reach.Filters(v, vpc, eni.GetSubnetId(), address, httpsPort) {
		f := &edgev1.PacketFilter{}
		for _, r := range rules {
			f.Rules = append(f.Rules, &edgev1.PacketRule{Cidr: r.Range.String(), Allow: r.Allow})
		}
		all = append(all, f)
	}
	return all
}

// acceptsAt returns the wall time, in Unix nanoseconds, at which an endpoint's interface in a zone starts
// to accept clients. The time is stored on the simulated DNS clock, which edges do not have, so acceptsAt
// converts it. It returns 0 if that time had already passed when the DNS clock was last set.
func (b *Builder) acceptsAt(e *statev1.VpcEndpoint, zone string) int64 {
	for _, l := range e.GetLate() {
		at := time.Unix(0, l.GetAcceptsAt())
		if l.GetAvailabilityZone() != zone || !at.After(b.clock.DNSTime) {
			continue
		}
		if wall, ok := b.clock.Wall(at); ok {
			return wall.UnixNano()
		}
		// The simulated DNS clock is frozen, so the interface's start time never arrives.
		return math.MaxInt64
	}
	return 0
}

// admit adds to m the source addresses that the security group rules allow on the HTTPS port. As on AWS, a
// rule that refers to a deleted or empty group allows nobody. Neither does an AWS-managed prefix list,
// because it lists AWS services, which are never clients of an endpoint.
func admit(m *edgev1.VpcEndpoint, rules []*ec2v1.SecurityGroupRule, entries func(list string) []*ec2v1.PrefixListEntry) {
	for _, r := range rules {
		if r.GetIsEgress() || !reach.Covers(r, httpsPort) {
			continue
		}
		for _, c := range []string{r.GetCidrIpv4(), r.GetCidrIpv6()} {
			if c != "" {
				m.IngressCidrs = append(m.IngressCidrs, c)
			}
		}
		if list := r.GetPrefixListId(); list != "" {
			for _, e := range entries(list) {
				m.IngressCidrs = append(m.IngressCidrs, e.GetCidr())
			}
		}
		if id := r.GetReferencedGroupInfo().GetGroupId(); id != "" && !isRemote(r.GetReferencedGroupInfo(), m.GetVpcId()) {
			m.IngressGroups = append(m.IngressGroups, id)
		}
	}
}
