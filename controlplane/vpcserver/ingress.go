package vpcserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ingress returns the inbound TCP rules of a server's security groups, and the IDs of those groups. A rule
// that refers to another group is expanded to that group's members.
func ingress(v *state.View, c service.Caller, server *statev1.Server) (rules []*adminv1.Ingress, groups []string) {
	at := func(t statev1.Type, id string) *statev1.Record { return v.Get(c.Key(t, server.GetVpcId()+"/"+id)) }
	for _, g := range at(statev1.Type_TYPE_NETWORK_INTERFACE, server.GetNetworkInterfaceId()).GetNetworkInterface().GetGroups() {
		groups = append(groups, g.GetGroupId())
		for _, rule := range at(statev1.Type_TYPE_SECURITY_GROUP, g.GetGroupId()).GetSecurityGroup().GetRules() {
			if in := ingressOf(rule); in != nil {
				if from := rule.GetReferencedGroupInfo(); from != nil {
					in.Sources = members(v, c.Key(statev1.Type_TYPE_VPC, server.GetVpcId()).Proto(), from)
				}
				rules = append(rules, in)
			}
		}
	}
	return rules, groups
}

func ingressOf(rule *ec2v1.SecurityGroupRule) *adminv1.Ingress {
	in := &adminv1.Ingress{ToPort: 65535}
	switch rule.GetIpProtocol() {
	case "-1":
	case "tcp", "6":
		in.FromPort, in.ToPort = uint32(max(rule.GetFromPort(), 0)), uint32(max(rule.GetToPort(), 0))
	default:
		return nil
	}
	if rule.GetIsEgress() {
		return nil
	}
	if cidr := rule.GetCidrIpv4(); cidr != "" {
		in.Sources = []string{cidr}
	}
	return in
}

// remoteClients returns the clients in other VPCs whose connections to a server pass routes and network ACLs.
func remoteClients(v *state.View, c service.Caller, server *statev1.Server) []*adminv1.RemoteClient {
	r := v.Get(c.Key(statev1.Type_TYPE_NETWORK_INTERFACE, server.GetVpcId()+"/"+server.GetNetworkInterfaceId()))
	to, ok := reach.At(v, r.GetKey(), r.GetNetworkInterface())
	if !ok {
		return nil
	}
	var all []*adminv1.RemoteClient
	for _, from := range reach.RemoteInterfaces(v, to.VPC()) {
		octet := v.Get(state.KeyOf(from.VPC())).GetVpc().GetLoopbackOctet()
		client := &adminv1.RemoteClient{Address: from.Address().String(), BindAddress: netx.ToLoopback(octet, from.Address()).String()}
		for _, p := range server.GetPorts() {
			if reach.Delivers(v, from, to, int32(p.GetPort())) {
				client.Ports = append(client.Ports, p.GetPort())
			}
		}
		if len(client.Ports) > 0 {
			all = append(all, client)
		}
	}
	return all
}

// members returns the addresses of the members of a security group that an inbound rule in a VPC refers to.
func members(v *state.View, vpc *statev1.Key, referenced *ec2v1.ReferencedSecurityGroup) (addresses []string) {
	group := referenced.GetGroupId()
	home := cmp.Or(referenced.GetVpcId(), vpc.GetId())
	if !reach.SeesGroupsOf(v, vpc, home, false) {
		return nil
	}
	for r := range v.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", home+"/") {
		eni := r.GetNetworkInterface()
		if slices.ContainsFunc(eni.GetGroups(), func(g *ec2v1.GroupIdentifier) bool { return g.GetGroupId() == group }) {
			addresses = append(addresses, eni.GetPrivateIpAddress()+"/32")
		}
	}
	return addresses
}

// onPrem is the key prefix of the network interfaces of on-premises clients, which belong to no real VPC.
// tagRoutes is the tag on such an interface that lists the VPCs to which the client has a route. Package
// admin writes both.
const (
	onPrem    = "onprem/"
	tagRoutes = "postern:routes"
)

// routedTo returns the addresses of the on-premises clients with a route to a VPC.
func routedTo(v *state.View, vpc string) (addresses []string) {
	for r := range v.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", onPrem) {
		eni := r.GetNetworkInterface()
		if slices.ContainsFunc(eni.GetTags(), func(t *ec2v1.Tag) bool {
			return t.GetKey() == tagRoutes && slices.Contains(strings.Split(t.GetValue(), ","), vpc)
		}) {
			addresses = append(addresses, eni.GetPrivateIpAddress())
		}
	}
	return addresses
}
