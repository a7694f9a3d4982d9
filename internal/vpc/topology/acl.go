package topology

import (
	"fmt"
	"math"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// aclCheck is the check of a packet by the inbound or the outbound entries of one network ACL.
type aclCheck struct {
	acl    *ec2v1.NetworkAcl
	egress bool
	// other is the host that the entries match: the destination for outbound entries, and otherwise the source.
	other End
	// action completes the phrase "does not let the request".
	action string
}

// ACLs evaluates the network ACLs between two hosts as AWS does, also in a lenient cluster.
func (n *Network) ACLs(from, to End, port int32) Hop {
	return n.checkACLsBothWays(from, to, port, from.sourcePorts())
}

// checkACLsBothWays checks both directions, because ACLs are stateless. The answer goes to one of the source ports.
func (n *Network) checkACLsBothWays(from, to End, port int32, sourcePorts portRange) Hop {
	hop := n.applyACLs(from, to, port, sourcePorts)
	hop.markUnknownIf(n.aclsMayDecide(from, to, !hop.Passes || hop.Partial))
	if !hop.Passes || hop.Partial {
		return hop
	}
	for _, check := range n.aclChecks(from, to) {
		if reason := whyIncomplete(check.acl.GetTags()); reason != "" {
			return incompleteHop(KindACL, "", reason)
		}
	}
	return hop
}

func (n *Network) applyACLs(from, to End, port int32, sourcePorts portRange) Hop {
	if open, denial := n.checkACLsOneWay(from, to, portRange{port, port}, "request"); len(open) == 0 {
		return denial
	}
	open, denial := n.checkACLsOneWay(to, from, sourcePorts, "answer")
	all := portSet{sourcePorts}
	switch open.size() {
	case 0:
		return denial
	case all.size():
		return Hop{Kind: KindACL, Passes: true, Detail: "allow the request and the response"}
	}
	denial.Passes = true
	denial.Partial = true
	denial.Loss = 1 - float64(open.size())/float64(all.size())
	denial.Detail += fmt.Sprintf("; the source uses the ports %s, so %.3g%% of its connections time out", all, 100*denial.Loss)
	return denial
}

// checkACLsOneWay returns the destination ports for which all ACLs let a packet through, and the hop of the entry that
// denies the most ports. packet is "request" or "answer".
func (n *Network) checkACLsOneWay(from, to End, ports portRange, packet string) (open portSet, denial Hop) {
	open = portSet{ports}
	var most int32
	for _, check := range n.aclChecks(from, to) {
		open = check.allowedPorts(open, func(entry *ec2v1.NetworkAclEntry, denied portSet) {
			if denied.size() <= most {
				return
			}
			most = denied.size()
			denial = Hop{Kind: KindACL, Subject: check.acl.GetNetworkAclId()}
			denial.Detail = fmt.Sprintf("rule %d does not let the %s %s (TCP %s, %s)",
				entry.GetRuleNumber(), packet, check.action, denied, check.other.addressText())
		})
	}
	return open, denial
}

// allowedPorts returns the ports that the ACL allows, and reports the other ports to deny. For each port, the first
// matching entry decides. Every ACL ends with an entry that denies all IPv4 packets.
func (c aclCheck) allowedPorts(undecided portSet, deny func(*ec2v1.NetworkAclEntry, portSet)) (allowed portSet) {
	if whyIncomplete(c.acl.GetTags()) != "" {
		return undecided
	}
	for _, e := range c.acl.GetEntrys() {
		isTCP := e.GetProtocol() == "6"
		if e.GetEgress() != c.egress || !isTCP && e.GetProtocol() != "-1" || !c.other.isInCIDR(entryRange(e)) {
			continue
		}
		ports := portRange{0, math.MaxUint16}
		if r := e.GetPortRange(); r != nil && isTCP {
			ports = portRange{r.GetFrom(), r.GetTo()}
		}
		var matched portSet
		matched, undecided = undecided.split(ports)
		if e.GetRuleAction() == "allow" {
			allowed = append(allowed, matched...)
		} else {
			deny(e, matched)
		}
	}
	return append(allowed, undecided...)
}

func entryRange(e *ec2v1.NetworkAclEntry) string { return e.GetCidrBlock() + e.GetIpv6CidrBlock() }

// aclOf returns the ACL of a subnet, or nil outside all VPCs.
func aclOf(vpc *edgev1.VpcNetwork, subnet string) *ec2v1.NetworkAcl {
	return vpc.GetAcls()[subnetOf(vpc, subnet).GetAcl()]
}

// aclChecks returns the checks that a packet meets, in order.
func (n *Network) aclChecks(from, to End) []aclCheck {
	checks := []aclCheck{{aclOf(from.VPC, from.Subnet), true, to, "leave"}}
	if from.VPC != nil && to.VPC != nil && from.VPC.GetId() != to.VPC.GetId() {
		checks = append(checks, n.attachmentChecks(from, to)...)
	}
	return append(checks, aclCheck{aclOf(to.VPC, to.Subnet), false, from, "enter"})
}

// attachmentChecks returns the checks at the subnets of a transit gateway's attachments, if the packet crosses one.
//
// A packet enters the attachment's subnet in the sender's VPC, and leaves the attachment's subnet in the
// receiver's VPC. The gateway keeps the packet in its availability zone if it can, and otherwise may use any
// subnet of the receiver's attachment.
func (n *Network) attachmentChecks(from, to End) []aclCheck {
	r, _ := from.RouteTo(to.Address)
	if r.GetTransitGatewayId() == "" {
		return nil
	}
	g := n.Gateway(r.GetTransitGatewayId())
	entry := AttachmentSubnet(g, from.VPC, from.availabilityZone())
	checks := []aclCheck{{aclOf(from.VPC, entry), false, from, "enter the attachment's subnet " + entry}}
	last, _ := n.GatewayExit(g.GetId(), from.VPC.GetId(), to.Address)
	exits := last.GetAttachments()[to.VPC.GetId()].GetSubnets()
	if subnet := AttachmentSubnet(last, to.VPC, from.availabilityZone()); subnet != "" {
		exits = []string{subnet}
	}
	for _, exit := range exits {
		if exit != to.Subnet {
			checks = append(checks, aclCheck{aclOf(to.VPC, exit), true, to, "leave the attachment's subnet " + exit})
		}
	}
	return checks
}
