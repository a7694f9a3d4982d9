package topology

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/aws/placeholder"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// A hop is unknown exactly if the missing fact could change its result.

var incomplete = []*ec2v1.Tag{{Key: new("Name")}, {Key: new(IncompleteTag), Value: new("not loaded")}}

func incompleteTable(vpc string) func(*scene) {
	return func(s *scene) { s.VPC(vpc).RouteTables[""].Tags = incomplete }
}

func TestResourcesThatAreNotLoaded(t *testing.T) {
	incompleteACL := func(s *scene) { s.b.Acls["b1"].Tags = incomplete }
	toList := func(state string) func(*scene) { return withRoute("a", "pl-unknown", &ec2v1.Route{State: &state}) }
	otherRules := https(in, "")
	otherRules.Tags = incomplete
	checkRows(t, connect, map[string]row{
		"a table":                    gets("unknown "+KindRoute, withoutRoute("a"), incompleteTable("a")),
		"the local route is certain": works(inOneVPC, incompleteTable("a")),
		"a route's target":           gets("unknown "+KindRoute, func(s *scene) { wayOut(s.a).TargetUnknown = new(true) }),
		"a route's list":             gets("unknown "+KindRoute, withoutRoute("a"), toList(active)),
		"beside a default route": gets("unknown "+KindRoute, withoutRoute("a"),
			toList(active), withRoute("a", everywhere, &ec2v1.Route{})),
		"beside a specific route": works(toList(active)),
		"a list in a blackhole":   gets(KindRoute, withoutRoute("a"), toList("blackhole")),
		"an ACL":                  gets("unknown "+KindACL, closed("b1", in), incompleteACL),
		"another ACL denies":      gets(KindACL, closed("a1", out), incompleteACL),
		"another ACL denies some": gets("partly "+KindACL, losesHighPorts, incompleteACL),
		"a group's rules":         gets("unknown "+KindIngress, serverHas(otherRules)),
		"a list for ingress":      gets("unknown "+KindIngress, serverHas(https(in, "pl-unknown"))),
		"a list for egress":       gets("unknown "+KindEgress, clientHas(https(out, "pl-unknown"))),
		"lists in other rules":    gets(KindIngress, serverHas(https(out, "pl-unknown"), groupRule(in, "tcp", 80, 80, "pl-unknown"))),
	})
}

func TestMadeUpValues(t *testing.T) {
	const port = placeholder.Port
	const cidr = placeholder.CIDR
	madeUpRoute := withRoute("a", cidr, &ec2v1.Route{})
	mayAllow := aclEntry("b1", "allow", in, "-1", 0, 0, cidr)
	checkRows(t, connect, map[string]row{
		"a rule's range":        gets("made-up "+KindIngress, serverHas(https(in, cidr))),
		"a rule's first port":   gets("made-up "+KindIngress, serverHas(groupRule(in, "tcp", port, 65535, everywhere))),
		"a rule's last port":    gets("made-up "+KindIngress, serverHas(groupRule(in, "tcp", 444, port, everywhere))),
		"an entry's last port":  gets("made-up "+KindACL, aclEntry("b1", "deny", in, "6", 444, port, everywhere)),
		"other rules":           gets(KindIngress, serverHas(https(out, cidr), groupRule(in, "tcp", 80, 80, cidr))),
		"an entry may deny":     gets("made-up "+KindACL, aclEntry("b1", "deny", in, "6", port, 65535, everywhere)),
		"an entry may allow":    gets("made-up "+KindACL, mayAllow, closed("b1", in)),
		"it may allow the rest": gets("made-up "+KindACL, aclEntry("a1", "allow", in, "-1", 0, 0, cidr), losesHighPorts),
		"it is not needed":      works(mayAllow),
		"a route may match":     gets("made-up "+KindRoute, withoutRoute("a"), madeUpRoute),
		"a route may win":       gets("made-up "+KindRoute, madeUpRoute),
		"the local route stays": works(inOneVPC, madeUpRoute),
	})
}

func TestUnloadedWayIn(t *testing.T) {
	const office = "192.168.4.0/24"
	through := func(target string) func(*scene) {
		return withRoute("b", office, &ec2v1.Route{GatewayId: &target, TargetUnknown: new(true)})
	}
	foreign := func(way bool, port int32) func(*scene) {
		rule := groupRule(way, "tcp", port, port, "theirs")
		rule.ReferencedGroupInfo.UserId = new("444455556666")
		return serverHas(rule)
	}
	ofPeer := https(in, "theirs")
	ofPeer.ReferencedGroupInfo.VpcPeeringConnectionId = new("pcx-1")
	ownRange := https(in, "10.2.0.0/16")
	ownRange.GroupOwnerId = new("111122223333")
	unknownPeer := func(s *scene) {
		s.b.Peerings["pcx-1"].VpcUnknown = true
		wayOut(s.b).DestinationCidrBlock = new(office)
	}
	ranges := func(s *scene) string {
		_, all := s.UnloadedWayIn(s.server, 443)
		return strings.Join(all, " ")
	}
	checkRows(t, ranges, map[string]row{
		"everything is loaded":     gets(""),
		"a VPN":                    gets(office, through("vgw-1")),
		"a part of its range":      gets("192.168.4.64/26", through("vgw-1"), serverHas(https(in, "192.168.4.64/26"))),
		"an ACL keeps it out":      gets("", through("vgw-1"), closed("b1", in)),
		"an internet gateway":      gets("", through("igw-1")),
		"a NAT gateway":            gets("", through("nat-1")),
		"a peer's group":           gets(office, unknownPeer, foreign(in, 443)),
		"a peer in our account":    gets(office, unknownPeer, serverHas(ofPeer)),
		"a range is no group":      gets("", unknownPeer, serverHas(ownRange)),
		"a deleted peering":        gets("", unknownPeer, func(s *scene) { wayOut(s.b).State = new("blackhole") }),
		"a group behind a gateway": gets(office, through("tgw-9"), foreign(in, 443)),
		"a VPN has no groups":      gets("", through("vgw-1"), foreign(in, 443)),
		"a group of our own":       gets("", through("tgw-9"), serverHas(https(in, "ours"))),
		"a group for egress":       gets("", through("tgw-9"), foreign(out, 443)),
		"a group on another port":  gets("", through("tgw-9"), foreign(in, 80)),
	})
}
