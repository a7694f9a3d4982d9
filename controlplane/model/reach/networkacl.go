package reach

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// LastEntry is the number of the entry that every network ACL ends with.
const LastEntry = 32767

// Responses go to the ephemeral ports from which clients connect. An ACL must allow the whole range that
// operating systems commonly use, because the port of the next connection is unknown.
const (
	firstClientPort = 32768
	lastClientPort  = 60999
)

// NewNetworkACL returns a new ACL. A VPC's default ACL initially allows everything, and any other ACL
// denies everything.
func NewNetworkACL(vpc *statev1.Vpc, id string) *ec2v1.NetworkAcl {
	main := id == vpc.GetDefaultNetworkAclId()
	acl := &ec2v1.NetworkAcl{NetworkAclId: &id, VpcId: vpc.GetVpc().VpcId, OwnerId: vpc.GetVpc().OwnerId, Default: &main}
	for _, egress := range []bool{true, false} {
		if main {
			acl.Entrys = append(acl.Entrys, anywhere(egress, 100, "allow"))
		}
		acl.Entrys = append(acl.Entrys, anywhere(egress, LastEntry, "deny"))
	}
	return acl
}

func anywhere(egress bool, number int32, action string) *ec2v1.NetworkAclEntry {
	return &ec2v1.NetworkAclEntry{
		CidrBlock: new("0.0.0.0/0"), Egress: &egress, Protocol: new("-1"), RuleAction: &action, RuleNumber: &number,
	}
}

// NetworkACLs returns the ACLs of a VPC, starting with the default ACL, with the associations of all
// subnets. The default ACL is not stored until it is changed. Subnets without a stored association belong
// to it.
func NetworkACLs(v *state.View, vpc *statev1.Record) []*ec2v1.NetworkAcl {
	k := state.KeyOf(vpc.GetKey())
	all := []*ec2v1.NetworkAcl{nil}
	named := map[string]bool{}
	for r := range v.List(statev1.Type_TYPE_NETWORK_ACL, k.Account, k.Region, k.ID+"/") {
		acl := proto.CloneOf(r.GetNetworkAcl())
		for _, a := range acl.GetAssociations() {
			named[a.GetSubnetId()] = true
		}
		if acl.GetDefault() {
			all[0] = acl
		} else {
			all = append(all, acl)
		}
	}
	if all[0] == nil {
		all[0] = NewNetworkACL(vpc.GetVpc(), vpc.GetVpc().GetDefaultNetworkAclId())
	}
	for r := range v.List(statev1.Type_TYPE_SUBNET, k.Account, k.Region, k.ID+"/") {
		if subnet := r.GetSubnet(); !named[subnet.GetSubnetId()] {
			all[0].Associations = append(all[0].Associations, &ec2v1.NetworkAclAssociation{
				NetworkAclAssociationId: new("aclassoc-" + strings.TrimPrefix(subnet.GetSubnetId(), "subnet-")),
				NetworkAclId:            all[0].NetworkAclId,
				SubnetId:                subnet.SubnetId,
			})
		}
	}
	return all
}

// aclOf returns the ACL that is associated with a subnet, or else the first ACL in the list.
func aclOf(acls []*ec2v1.NetworkAcl, subnet string) *ec2v1.NetworkAcl {
	for _, acl := range acls {
		if slices.ContainsFunc(acl.GetAssociations(), func(a *ec2v1.NetworkAclAssociation) bool { return a.GetSubnetId() == subnet }) {
			return acl
		}
	}
	return acls[0]
}

// Rule allows or denies the clients in an address range.
type Rule struct {
	Range netip.Prefix
	Allow bool

	// number is the rule number of the ACL's entry.
	number int32
}

// rules returns an ACL's rules for TCP packets in one direction and for the ports from first to last, in
// the order of its entries. An allow entry counts only if it covers all of these ports, whereas a deny
// entry counts if it covers any of them.
func rules(acl *ec2v1.NetworkAcl, egress bool, first, last int32) []Rule {
	entries := slices.Clone(acl.GetEntrys())
	slices.SortFunc(entries, func(a, b *ec2v1.NetworkAclEntry) int { return int(a.GetRuleNumber() - b.GetRuleNumber()) })
	var all []Rule
	for _, e := range entries {
		if e.GetEgress() != egress || e.GetProtocol() != "-1" && e.GetProtocol() != "6" {
			continue
		}
		allow := e.GetRuleAction() == "allow"
		if ports := e.GetPortRange(); ports != nil {
			covers, touches := ports.GetFrom() <= first && last <= ports.GetTo(), ports.GetFrom() <= last && first <= ports.GetTo()
			if allow && !covers || !allow && !touches {
				continue
			}
		}
		if p, err := netip.ParsePrefix(e.GetCidrBlock() + e.GetIpv6CidrBlock()); err == nil {
			all = append(all, Rule{p, allow, e.GetRuleNumber()})
		}
	}
	return all
}

// passes reports whether the first rule that matches the address allows it.
func passes(all []Rule, a netip.Addr) bool { return deciding(all, a).Allow }

// deciding returns the first rule that matches the address, or a deny rule without a number if none
// matches.
func deciding(all []Rule, a netip.Addr) Rule {
	if i := slices.IndexFunc(all, func(r Rule) bool { return r.Range.Contains(a) }); i >= 0 {
		return all[i]
	}
	return Rule{}
}

// Filters returns the rule lists that a VPC's network ACLs impose on clients that connect to a port of an
// interface. A client passes if, in each list, the first rule that matches its address allows it or no rule
// matches. ACLs do not apply inside a subnet.
func Filters(v *state.View, vpc *statev1.Record, subnet string, address netip.Addr, port int32) [][]Rule {
	k := state.KeyOf(vpc.GetKey())
	changed := false
	for range v.List(statev1.Type_TYPE_NETWORK_ACL, k.Account, k.Region, k.ID+"/") {
		changed = true
		break
	}
	if !changed {
		// The VPC has only its unchanged default ACL, which allows everything. This is the usual case.
		return nil
	}
	acls := NetworkACLs(v, vpc)
	var own netip.Prefix
	// stopped collects deny rules for the clients that the ACLs of their own subnets block.
	var stopped []Rule
	for r := range v.List(statev1.Type_TYPE_SUBNET, k.Account, k.Region, k.ID+"/") {
		p, err := netip.ParsePrefix(r.GetSubnet().GetCidrBlock())
		switch acl := aclOf(acls, r.GetSubnet().GetSubnetId()); {
		case err != nil:
		case r.GetSubnet().GetSubnetId() == subnet:
			own = p
		case !passes(rules(acl, true, port, port), address) || !passes(rules(acl, false, firstClientPort, lastClientPort), address):
			stopped = append(stopped, Rule{Range: p})
		}
	}
	var all [][]Rule
	acl := aclOf(acls, subnet)
	for _, list := range [][]Rule{rules(acl, false, port, port), rules(acl, true, firstClientPort, lastClientPort)} {
		if len(list) > 0 && (!list[0].Allow || list[0].Range.Bits() > 0) {
			all = append(all, append([]Rule{{Range: own, Allow: true}}, list...))
		}
	}
	if len(stopped) > 0 {
		all = append(all, stopped)
	}
	return all
}

// aclCheck is the check of a packet by the inbound or the outbound rules of one ACL.
type aclCheck struct {
	acl    *ec2v1.NetworkAcl
	egress bool
	// The packet's destination port is in the range from first to last.
	first, last int32
	// other is the address that the rules match: the destination for outbound rules, else the source.
	other netip.Addr
	// what completes the phrase "does not let".
	what string
}

// networkACLs checks whether the network ACLs along a path allow a connection, and returns the result as
// one step (Hop) of the path. It returns false if both interfaces are in the same subnet, where ACLs do not
// apply.
func networkACLs(v *state.View, from, to Interface, port int32) (Hop, bool) {
	if from.subnet == to.subnet {
		return Hop{}, false
	}
	near, far := aclOf(NetworkACLs(v, from.vpc), from.subnet), aclOf(NetworkACLs(v, to.vpc), to.subnet)
	checks := slices.Concat(
		[]aclCheck{{near, true, port, port, to.address, "the request leave"}},
		attachmentACLs(v, from, to, port, port, "request"),
		[]aclCheck{
			{far, false, port, port, from.address, "the request enter"},
			{far, true, firstClientPort, lastClientPort, from.address, "the answer leave"},
		},
		attachmentACLs(v, to, from, firstClientPort, lastClientPort, "answer"),
		[]aclCheck{{near, false, firstClientPort, lastClientPort, to.address, "the answer enter"}},
	)
	for _, way := range checks {
		if rule := deciding(rules(way.acl, way.egress, way.first, way.last), way.other); !rule.Allow {
			who := ""
			if rule.number > 0 {
				who = fmt.Sprintf("rule %d ", rule.number)
			}
			ports := fmt.Sprint(way.first)
			if way.last > way.first {
				ports += fmt.Sprintf(" to %d", way.last)
			}
			return Hop{
				Kind: KindACL, Subject: way.acl.GetNetworkAclId(),
				Detail: fmt.Sprintf("%sdoes not let %s (TCP %s, %s)", who, way.what, ports, way.other),
			}, true
		}
	}
	return Hop{Kind: KindACL, Passes: true, Detail: "allow the request and the answer"}, true
}
