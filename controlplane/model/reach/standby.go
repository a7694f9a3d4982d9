package reach

import (
	"maps"
	"net/netip"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// StandbyAddress returns the address of a subnet's standby client, or false if the subnet has none.
//
// Registering a client is a write, which needs a leader. The edges therefore know one client in each simulated subnet in
// advance. This client has the VPC's default security group and the subnet's fourth address, which AWS reserves and
// does not use.
func StandbyAddress(facts *edgev1.VpcNetwork, subnet string) (netip.Addr, bool) {
	cidr, err := netip.ParsePrefix(facts.GetSubnets()[subnet].GetCidr())
	if err != nil || facts.GetLoopbackOctet() == 0 {
		return netip.Addr{}, false
	}
	return cidr.Masked().Addr().Next().Next().Next(), true
}

// FactsWithStandbyClients returns the facts about a VPC for the edges, which include the standby clients.
func FactsWithStandbyClients(v *state.View, vpc *statev1.Record) *edgev1.VpcNetwork {
	key := state.KeyOf(vpc.GetKey())
	facts := VPCFacts(v, key.ID)
	group := vpc.GetVpc().GetDefaultSecurityGroupId()
	interfaces := map[string]*edgev1.NetworkInterface{}
	for subnet := range facts.GetSubnets() {
		if address, ok := StandbyAddress(facts, subnet); ok && group != "" {
			interfaces[address.String()] = &edgev1.NetworkInterface{Subnet: subnet, Groups: []string{group}}
		}
	}
	if len(interfaces) == 0 {
		return facts
	}
	groups := groupRules(v, key, []string{group})
	maps.Copy(interfaces, facts.GetInterfaces())
	maps.Copy(groups, facts.GetGroups())
	facts = proto.CloneOf(facts)
	facts.Interfaces = interfaces
	facts.Groups = groups
	return facts
}
