package ec2

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// EC2's API groups security group rules into permissions (IpPermission). A permission has one protocol, one
// port range and many sources, whereas a rule has a single source. This file converts between the two.

// permissions returns the security group rules in a request. A request gives them either as an
// IpPermissions list, or as a single rule in top-level parameters such as IpProtocol and CidrIp.
func (r ruleRequest) permissions() ([]*ec2v1.IpPermission, error) {
	simple := r.protocol != "" || r.cidr != "" || r.from != nil || r.to != nil || r.sourceGroup != ""
	switch {
	case simple && len(r.perms) > 0:
		return nil, invalidCombination(
			"The parameter ipPermissions cannot be used with the parameters ipProtocol, fromPort, toPort, cidrIp and sourceSecurityGroupName")
	case !simple:
		return r.perms, nil
	case r.cidr != "" && r.sourceGroup != "":
		return nil, invalidCombination("The parameter cidrIp cannot be used with the parameter sourceSecurityGroupName")
	}
	p := &ec2v1.IpPermission{IpProtocol: new(r.protocol), FromPort: r.from, ToPort: r.to}
	if r.sourceGroup != "" {
		if r.protocol == "" {
			p.IpProtocol = new("-1")
		}
		pair := &ec2v1.UserIdGroupPair{GroupName: new(r.sourceGroup)}
		if strings.HasPrefix(r.sourceGroup, "sg-") {
			pair = &ec2v1.UserIdGroupPair{GroupId: new(r.sourceGroup)}
		}
		if r.sourceOwner != "" {
			pair.UserId = new(r.sourceOwner)
		}
		p.UserIdGroupPairs = append(p.UserIdGroupPairs, pair)
	}
	if r.cidr != "" {
		if strings.Contains(r.cidr, ":") {
			p.Ipv6Ranges = append(p.Ipv6Ranges, &ec2v1.Ipv6Range{CidrIpv6: new(r.cidr)})
		} else {
			p.IpRanges = append(p.IpRanges, &ec2v1.IpRange{CidrIp: new(r.cidr)})
		}
	}
	return []*ec2v1.IpPermission{p}, nil
}

// specs flattens a request's permissions into rules, with one ruleSpec for each source (address range,
// prefix list or security group).
func specs(cfg service.Config, v *state.View, c service.Caller, vpc string, perms []*ec2v1.IpPermission) ([]ruleSpec, error) {
	var out []ruleSpec
	// add appends the rule for one source, such as a CIDR range. It returns err, the error from parsing
	// that source, or else an error for an invalid description or a duplicate rule.
	add := func(spec ruleSpec, err error, description *string) error {
		if err == nil {
			spec.description, err = ruleDescription(description)
		}
		if err == nil && slices.ContainsFunc(out, spec.same) {
			err = invalidValue("The same permission must not appear multiple times")
		}
		out = append(out, spec)
		return err
	}
	for _, p := range perms {
		base, err := protocolAndPorts(p)
		if err != nil {
			return nil, err
		}
		before := len(out)
		for _, r := range p.GetIpRanges() {
			spec := base
			spec.cidr4, err = ruleCIDR(r.GetCidrIp(), false)
			if err := add(spec, err, r.Description); err != nil {
				return nil, err
			}
		}
		for _, r := range p.GetIpv6Ranges() {
			spec := base
			spec.cidr6, err = ruleCIDR(r.GetCidrIpv6(), true)
			if err := add(spec, err, r.Description); err != nil {
				return nil, err
			}
		}
		for _, pair := range p.GetUserIdGroupPairs() {
			spec, err := base.fromPair(v, c, vpc, pair)
			if err != nil && cfg.LoadsExisting() {
				// The group is not loaded, or lies behind a gateway that is not.
				spec = base.fromGroup(cmp.Or(pair.GetUserId(), c.Account), pair.GetGroupId())
				spec.peering = pair.GetVpcPeeringConnectionId()
				err = ec2kind.SecurityGroup.Check(pair.GetGroupId())
			}
			if err := add(spec, err, pair.Description); err != nil {
				return nil, err
			}
		}
		for _, l := range p.GetPrefixListIds() {
			spec := base
			spec.prefixList = l.GetPrefixListId()
			_, err := findPrefixList(v, c, spec.prefixList)
			if cfg.LoadsExisting() {
				err = ec2kind.PrefixList.Check(spec.prefixList)
			}
			if err := add(spec, err, l.Description); err != nil {
				return nil, err
			}
		}
		if len(out) == before {
			return nil, missingParameter("cidrIp")
		}
	}
	return out, nil
}

var protocolNames = map[string]string{"6": "tcp", "17": "udp", "1": "icmp", "58": "icmpv6", "all": "-1"}

func protocolAndPorts(p *ec2v1.IpPermission) (ruleSpec, error) {
	spec := ruleSpec{protocol: strings.ToLower(p.GetIpProtocol()), from: -1, to: -1}
	if name := protocolNames[spec.protocol]; name != "" {
		spec.protocol = name
	}
	if p.FromPort != nil {
		spec.from = p.GetFromPort()
	}
	if p.ToPort != nil {
		spec.to = p.GetToPort()
	}
	switch {
	case spec.protocol == "":
		return spec, missingParameter("ipProtocol")
	case hasPorts(spec.protocol):
		if p.FromPort == nil || p.ToPort == nil {
			return spec, invalidValue("Invalid value 'Must specify both from and to ports with TCP/UDP.' for portRange.")
		}
		for _, port := range []int32{spec.from, spec.to} {
			if port < 0 || port > 65535 {
				return spec, invalidValue("TCP/UDP port (%d) out of range", port)
			}
		}
		if spec.from > spec.to {
			return spec, invalidValue("Invalid TCP/UDP port range (%d:%d)", spec.from, spec.to)
		}
	case hasTypes(spec.protocol):
		if spec.from < -1 || spec.from > 255 || spec.to < -1 || spec.to > 255 {
			return spec, invalidValue("ICMP code (%d) out of range", max(spec.from, spec.to))
		}
	default:
		// Any other protocol is given by its number. It has no ports, so ports in the request are ignored.
		n, err := strconv.Atoi(spec.protocol)
		if err != nil || n < -1 || n > 255 {
			return spec, invalidValue("Invalid value '%s' for IP protocol. Unknown protocol.", p.GetIpProtocol())
		}
		spec.from, spec.to = -1, -1
	}
	return spec, nil
}

func ruleCIDR(text string, v6 bool) (string, error) {
	if !strings.Contains(text, "/") {
		// A plain address is treated as a range that contains only that address.
		if a, err := netip.ParseAddr(text); err == nil {
			text = netip.PrefixFrom(a, a.BitLen()).String()
		}
	}
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().Is4() == v6 {
		return "", invalidValue("CIDR block %s is malformed", text)
	}
	return p.Masked().String(), nil
}

// ruleText matches a valid rule description. It takes milliseconds to compile, so it is compiled on first
// use.
var ruleText = pattern.Lazy(`^[a-zA-Z0-9 ._\-:/()#,@\[\]+=&;{}!$*]{0,255}$`)

func ruleDescription(text *string) (string, error) {
	if !ruleText().MatchString(deref(text)) {
		return "", invalidValue(
			"Invalid rule description. Valid descriptions are strings less than 256 characters from the following set:  a-zA-Z0-9. _-:/()#,@[]+=&;{}!$*")
	}
	return deref(text), nil
}

// fromPair returns the spec with its source set to the security group that pair refers to. The group must
// be in the same VPC, or in a VPC of the same region with an active peering connection. An inbound rule can
// also refer to a group behind a transit gateway that supports such references.
func (r ruleSpec) fromPair(v *state.View, c service.Caller, vpc string, pair *ec2v1.UserIdGroupPair) (ruleSpec, error) {
	id, name := pair.GetGroupId(), pair.GetGroupName()
	if id == "" && name == "" {
		return r, missingParameter("groupId")
	}
	if id == "" {
		found := groupNamed(v, c, vpc, name)
		if found == nil {
			return r, ec2kind.SecurityGroup.Missing(name)
		}
		return r.fromGroup(c.Account, found.GetSecurityGroup().GetGroup().GetGroupId()), nil
	}
	if err := ec2kind.SecurityGroup.Check(id); err != nil {
		return r, err
	}
	if v.Get(c.Key(statev1.Type_TYPE_SECURITY_GROUP, vpc+"/"+id)) != nil {
		return r.fromGroup(c.Account, id), nil
	}
	for p := range v.List(statev1.Type_TYPE_VPC_PEERING_CONNECTION, c.Account, c.Region, "") {
		ends := []*ec2v1.VpcPeeringConnectionVpcInfo{
			p.GetVpcPeeringConnection().GetRequesterVpcInfo(), p.GetVpcPeeringConnection().GetAccepterVpcInfo(),
		}
		for i, far := range ends {
			if ends[1-i].GetVpcId() != vpc ||
				far.GetRegion() != c.Region ||
				p.GetVpcPeeringConnection().GetStatus().GetCode() != peeringActive {
				continue
			}
			if v.Get(state.Key{
				Type:    statev1.Type_TYPE_SECURITY_GROUP,
				Account: far.GetOwnerId(),
				Region:  c.Region,
				ID:      far.GetVpcId() + "/" + id,
			}) != nil {
				r = r.fromGroup(far.GetOwnerId(), id)
				r.groupVPC, r.peering = far.GetVpcId(), p.GetVpcPeeringConnection().GetVpcPeeringConnectionId()
				return r, nil
			}
		}
	}
	for _, far := range reach.ReferableThroughGateways(v, c.Key(statev1.Type_TYPE_VPC, vpc).Proto()) {
		k := state.KeyOf(far.GetKey())
		if v.Get(state.Key{Type: statev1.Type_TYPE_SECURITY_GROUP, Account: k.Account, Region: k.Region, ID: k.ID + "/" + id}) != nil {
			r.groupVPC = k.ID
			return r.fromGroup(k.Account, id), nil
		}
	}
	return r, ec2kind.SecurityGroup.Missing(id)
}

// mergeRule adds a rule's source to the entry of perms that has the same protocol and ports. If there is no
// such entry, it appends a new one.
func mergeRule(perms []*ec2v1.IpPermission, rule *ec2v1.SecurityGroupRule) []*ec2v1.IpPermission {
	spec := specOf(rule)
	want := &ec2v1.IpPermission{IpProtocol: new(spec.protocol)}
	if hasPorts(spec.protocol) || hasTypes(spec.protocol) {
		want.FromPort, want.ToPort = new(spec.from), new(spec.to)
	}
	i := slices.IndexFunc(perms, func(p *ec2v1.IpPermission) bool {
		return p.GetIpProtocol() == want.GetIpProtocol() && p.GetFromPort() == want.GetFromPort() && p.GetToPort() == want.GetToPort()
	})
	if i < 0 {
		i = len(perms)
		perms = append(perms, want)
	}
	switch p := perms[i]; {
	case spec.cidr4 != "":
		p.IpRanges = append(p.IpRanges, &ec2v1.IpRange{CidrIp: new(spec.cidr4), Description: rule.Description})
	case spec.cidr6 != "":
		p.Ipv6Ranges = append(p.Ipv6Ranges, &ec2v1.Ipv6Range{CidrIpv6: new(spec.cidr6), Description: rule.Description})
	case spec.prefixList != "":
		p.PrefixListIds = append(p.PrefixListIds, &ec2v1.PrefixListId{PrefixListId: new(spec.prefixList), Description: rule.Description})
	default:
		pair := &ec2v1.UserIdGroupPair{GroupId: new(spec.group), UserId: new(spec.groupOwner), Description: rule.Description}
		if spec.peering != "" {
			pair.VpcId = new(spec.groupVPC)
			pair.VpcPeeringConnectionId = new(spec.peering)
			pair.PeeringStatus = new(peeringActive)
		}
		p.UserIdGroupPairs = append(p.UserIdGroupPairs, pair)
	}
	return perms
}
