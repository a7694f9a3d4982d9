package topology

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// The copy of a real account (--existing) can refer to resources that were not loaded, such as transit gateways. This
// file finds the hops that depend on such a resource. They let connections pass, and are marked as unknown.

const notLoaded = ", which is not loaded"

// IncompleteTag marks a network ACL, a route table or an endpoint whose real content is not fully known, and the rule that stands for
// the unknown rules of a security group. Its value is the reason. No request can set a tag with this prefix.
const IncompleteTag = "aws:postern:incomplete"

// Incompleteness returns only the IncompleteTag among tags, or nil.
func Incompleteness(tags []*ec2v1.Tag) []*ec2v1.Tag {
	for _, tag := range tags {
		if tag.GetKey() == IncompleteTag {
			return []*ec2v1.Tag{tag}
		}
	}
	return nil
}

var apiInARN = pattern.Lazy(`:execute-api:[^:"]*:[^:"]*:([a-z0-9]+)`)

// APINamedBy returns the ID of the first API that a policy, or a value in it, names. It returns "" if there is none.
func APINamedBy(text string) string {
	if match := apiInARN().FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}

// whyIncomplete returns the value of the IncompleteTag, or "".
func whyIncomplete(tags []*ec2v1.Tag) string {
	if found := Incompleteness(tags); found != nil {
		return found[0].GetValue()
	}
	return ""
}

// RouteIntoUnknown returns the hop of a host's route to an address, if that route leaves the loaded network.
func (e End) RouteIntoUnknown(to netip.Addr) (hop Hop, isUnknown bool) {
	if hop, isUnknown = e.unloadedRoute(KindRoute, to); isUnknown {
		return hop, true
	}
	r, prefix := e.RouteTo(to)
	peering := e.VPC.GetPeerings()[r.GetVpcPeeringConnectionId()]
	if !peering.GetVpcUnknown() || r.GetState() != active {
		return Hop{}, false
	}
	hop = e.unknownHop(KindRoute, prefix.String(), r)
	hop.Detail += " leads to " + peering.GetVpc() + notLoaded
	return hop, true
}

// unloadedRoute returns the hop of a host's route to an address, if a part of the table, the route's target or a prefix
// list that could contain the address is not loaded.
func (e End) unloadedRoute(kind string, to netip.Addr) (hop Hop, isUnknown bool) {
	best, prefix := e.RouteTo(to)
	if reason := whyIncomplete(e.routeTable().GetTags()); reason != "" && best.GetGatewayId() != local {
		return incompleteHop(kind, e.routeTable().GetRouteTableId(), reason), true
	}
	if best.GetTargetUnknown() {
		hop = e.unknownHop(kind, prefix.String(), best)
		hop.CIDR = prefix.String()
		hop.Detail += notLoaded
		return hop, true
	}
	// A list's entries can be expected to win only against a default route.
	if best != nil && (prefix.Bits() > 0 || !to.IsPrivate()) {
		return Hop{}, false
	}
	for _, r := range e.routeTable().GetRoutes() {
		if list := r.GetDestinationPrefixListId(); e.VPC.GetPrefixLists()[list].GetUnknown() && r.GetState() == active {
			hop = e.unknownHop(kind, list, r)
			hop.Detail += " depends on " + list + notLoaded
			return hop, true
		}
	}
	return Hop{}, false
}

func (e End) unknownHop(kind, destination string, r *ec2v1.Route) Hop {
	return Hop{
		Kind:    kind,
		Subject: e.routeTable().GetRouteTableId(),
		Passes:  true,
		Unknown: true,
		Detail:  destination + " → " + RouteTarget(r),
		LeadsTo: RouteTarget(r),
	}
}

// unknownRule returns a rule of a host's security groups that opens a port for unknown addresses, or nil.
func unknownRule(at End, port int32, egress bool) *ec2v1.SecurityGroupRule {
	for _, id := range at.Groups {
		group := at.Rules[id]
		for _, rule := range group.GetRules() {
			isUnknown := group.GetPrefixLists()[rule.GetPrefixListId()].GetUnknown() || whyIncomplete(rule.GetTags()) != ""
			if rule.GetIsEgress() == egress && coversPort(rule, port) && isUnknown {
				return rule
			}
		}
	}
	return nil
}

func incompleteHop(kind, subject, reason string) Hop {
	return Hop{Kind: kind, Subject: subject, Passes: true, Unknown: true, Reason: hopv1.Reason_REASON_UNKNOWN_VALUE, Detail: reason}
}

// byUnknownRule completes the hop of security groups with the result of unknownRule.
func (h Hop) byUnknownRule(rule *ec2v1.SecurityGroupRule) Hop {
	if reason := whyIncomplete(rule.GetTags()); reason != "" {
		return incompleteHop(h.Kind, h.Subject, reason)
	}
	h.Unknown = true
	h.Detail = describeRule(rule) + notLoaded
	return h
}

// UnloadedWayIn returns the ranges from which hosts that are not loaded could connect to a port of a network interface, and
// the target of a route to them, such as a VPN gateway. The target is "" if there are none.
func (n *Network) UnloadedWayIn(to End, port int32) (target string, ranges []string) {
	addresses := append(to.distinguishedAddresses(), netip.AddrFrom4([4]byte{255, 255, 255, 255}))
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)
	for i, address := range addresses[:len(addresses)-1] {
		back, isUnknown := to.RouteIntoUnknown(address)
		kind, _, _ := strings.Cut(back.LeadsTo, "-")
		if !isUnknown || address.IsLinkLocalUnicast() || kind == "igw" || kind == "nat" {
			continue
		}
		from := End{Address: address}
		mayHaveGroups := kind == "pcx" || kind == "tgw"
		isAdmitted := n.Ingress(from, to, port).Passes || mayHaveGroups && to.admitsForeignGroup(port)
		if isAdmitted && n.ACLs(from, to, port).Passes {
			target = cmp.Or(target, back.LeadsTo, back.Subject)
			ranges = appendRanges(ranges, address, addresses[i+1])
		}
	}
	return target, ranges
}

// appendRanges appends the CIDR blocks that cover the IPv4 addresses from first up to, but not including, end.
func appendRanges(ranges []string, first, end netip.Addr) []string {
	limit := binary.BigEndian.Uint32(end.AsSlice())
	for at := binary.BigEndian.Uint32(first.AsSlice()); at < limit; {
		hostBits := min(bits.TrailingZeros32(at), bits.Len32(limit-at)-1)
		address := netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, at)))
		ranges = append(ranges, netip.PrefixFrom(address, 32-hostBits).String())
		at += 1 << hostBits
	}
	return ranges
}

// distinguishedAddresses returns the first address in, and the first address after, each IPv4 range in a host's routes and
// rules. Every other address is treated like one of these.
func (e End) distinguishedAddresses() (all []netip.Addr) {
	// A route to an unknown prefix list applies to private addresses.
	ranges := []string{"10.0.0.0/8", "192.168.0.0/16"}
	for _, r := range e.routeTable().GetRoutes() {
		ranges = append(ranges, r.GetDestinationCidrBlock())
	}
	for _, entry := range aclOf(e.VPC, e.Subnet).GetEntrys() {
		ranges = append(ranges, entry.GetCidrBlock())
	}
	for _, id := range e.Groups {
		for _, rule := range e.Rules[id].GetRules() {
			ranges = append(ranges, ruleRanges(e.Rules[id], rule)...)
		}
	}
	for _, cidr := range ranges {
		if p, err := netip.ParsePrefix(cidr); err == nil && p.Addr().Is4() {
			first := p.Masked().Addr()
			var after [4]byte
			binary.BigEndian.PutUint32(after[:], binary.BigEndian.Uint32(first.AsSlice())+1<<(32-p.Bits()))
			all = append(all, first, netip.AddrFrom4(after))
		}
	}
	return all
}

// admitsForeignGroup reports whether a host opens a port for a security group of another account or of a peer.
func (e End) admitsForeignGroup(port int32) bool {
	return slices.ContainsFunc(e.Groups, func(id string) bool {
		return slices.ContainsFunc(e.Rules[id].GetRules(), func(rule *ec2v1.SecurityGroupRule) bool {
			other := rule.GetReferencedGroupInfo()
			isForeign := other.GetUserId() != rule.GetGroupOwnerId() || other.GetVpcPeeringConnectionId() != ""
			return other != nil && isForeign && !rule.GetIsEgress() && coversPort(rule, port)
		})
	})
}
