package existing

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/wording"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type vpc struct {
	CidrBlock, InstanceTenancy  string
	IsDefault                   bool
	CidrBlockAssociationSet     []*ec2v1.VpcCidrBlockAssociation
	Ipv6CidrBlockAssociationSet []*ec2v1.Ipv6CidrBlockAssociation
	Tags                        []*ec2v1.Tag
}

func (d *vpc) create(l *loader, it *item) error {
	if d.CidrBlock == "" {
		return apierr.BadRequest("CidrBlock is missing")
	}
	given := ids{"vpc": {it.id}}
	maps.Copy(given, l.vpcParts[it.id])
	var secondary []*ec2v1.VpcCidrBlockAssociation
	for _, a := range d.CidrBlockAssociationSet {
		switch {
		case !isAssociated(a.GetCidrBlockState()):
		case a.GetCidrBlock() == d.CidrBlock:
			given["vpc-cidr-assoc"] = []string{a.GetAssociationId()}
		default:
			secondary = append(secondary, a)
		}
	}
	req := &ec2v1.CreateVpcRequest{CidrBlock: &d.CidrBlock, InstanceTenancy: nonEmpty(d.InstanceTenancy)}
	if _, err := l.ec2.CreateVpc(l.as(it.place, given), req); err != nil {
		return err
	}
	for _, a := range secondary {
		ctx := l.as(it.place, ids{"vpc-cidr-assoc": {a.GetAssociationId()}})
		req := &ec2v1.AssociateVpcCidrBlockRequest{VpcId: &it.id, CidrBlock: a.CidrBlock}
		_, err := l.ec2.AssociateVpcCidrBlock(ctx, req)
		if err != nil && it.isExported() && isRange(a.GetCidrBlock()) {
			err = l.edit(it.place.key(statev1.Type_TYPE_VPC, it.id), func(r *statev1.Record) {
				r.GetVpc().Vpc.CidrBlockAssociations = append(r.GetVpc().Vpc.CidrBlockAssociations, a)
			})
		}
		if err != nil {
			return err
		}
	}
	if err := d.makeDefault(l, it); err != nil {
		return err
	}
	ranges6, err := associatedIPv6(d.Ipv6CidrBlockAssociationSet)
	if err != nil {
		return err
	}
	return l.finish(it, it.id, d.Tags, func(r *statev1.Record) {
		r.GetVpc().Vpc.Ipv6CidrBlockAssociations = ranges6
		r.GetVpc().Vpc.OwnerId = new(statedPlace(it.value).or(it.place).Account)
		// Only describe-vpc-attribute shows the attribute. If it were assumed to be off, private DNS would fail falsely.
		r.GetVpc().EnableDnsHostnames = true
	})
}

func (d *vpc) makeDefault(l *loader, it *item) error {
	if !d.IsDefault {
		return nil
	}
	txn, err := ec2.MakeDefaultVPC(l.cfg, l.view, service.Caller{Account: it.place.Account, Region: it.place.Region}, it.id)
	if err != nil {
		return err
	}
	return l.apply(txn)
}

func isRange(cidr string) bool {
	_, err := netip.ParsePrefix(cidr)
	return err == nil
}

func isAssociated(s *ec2v1.CidrBlockState) bool {
	return slices.Contains([]string{"", "associated", "associating"}, s.GetState())
}

func associatedIPv6(all []*ec2v1.Ipv6CidrBlockAssociation) (associated []*ec2v1.Ipv6CidrBlockAssociation, err error) {
	for _, a := range all {
		if !isAssociated(a.GetIpv6CidrBlockState()) {
			continue
		}
		if p, err := netip.ParsePrefix(a.GetIpv6CidrBlock()); err != nil || !p.Addr().Is6() {
			return nil, apierr.BadRequest("%.100q is not an IPv6 range", a.GetIpv6CidrBlock())
		}
		a.Ipv6CidrBlockState = &ec2v1.CidrBlockState{State: new("associated")}
		associated = append(associated, a)
	}
	return associated, nil
}

// findVPCParts finds the main route table, the default network ACL and the default security group of each VPC, which
// are created with the VPC.
func (l *loader) findVPCParts() map[string]ids {
	parts := map[string]ids{}
	for prefix, k := range map[string]*kind{"rtb": routeTables, "acl": networkACLs, "sg": securityGroups} {
		for _, it := range l.items[k] {
			if !it.decoded.(interface{ comesWithVPC() bool }).comesWithVPC() {
				continue
			}
			id := vpcOf(it.value)
			if parts[id] == nil {
				parts[id] = ids{}
			}
			parts[id][prefix] = append(parts[id][prefix], it.id)
		}
	}
	return parts
}

// enterVPC moves an item to the place of its VPC, and returns that VPC.
func (l *loader) enterVPC(it *item, id string) (*statev1.Vpc, error) {
	if id == "" {
		return nil, apierr.BadRequest("VpcId is missing")
	}
	if err := ec2kind.VPC.Check(id); err != nil {
		return nil, err
	}
	r := l.view.Find(statev1.Type_TYPE_VPC, "", id)
	if r == nil {
		return nil, skip("no file describes its VPC %s", id)
	}
	it.place = placeOfRecord(r)
	return r.GetVpc(), nil
}

// requireSamePart returns an error unless an item is the default resource that its VPC was created with.
func requireSamePart(it *item, actualID string) error {
	if it.id != actualID {
		return skip("its VPC already has %s in its place. Load all files into a new cluster", actualID)
	}
	return nil
}

// finish sets the tags of a new EC2 resource, and calls change, which may be nil, on its record.
func (l *loader) finish(it *item, recordID string, tags []*ec2v1.Tag, change func(*statev1.Record)) error {
	if len(tags) == 0 && change == nil {
		return nil
	}
	if valid, err := ec2.ExistingTags(tags); err == nil {
		tags = valid
	} else if !it.isExported() {
		return err
	}
	return l.edit(it.place.key(it.kind.ec2.Record, recordID), func(r *statev1.Record) {
		*it.kind.ec2.Tags(r, it.id) = tags
		if change != nil {
			change(r)
		}
	})
}

// placesOfEC2Resources returns the place of each EC2 resource of the kinds that can be loaded, by ID.
func placesOfEC2Resources(v *state.View) map[string]Place {
	places := map[string]Place{}
	for _, k := range kinds {
		if k.ec2 == nil {
			continue
		}
		for r := range v.All(k.ec2.Record) {
			for _, id := range k.ec2.IDs(r) {
				places[id] = placeOfRecord(r)
			}
			// These two have no record until they are changed.
			if own := r.GetVpc(); own != nil {
				places[own.GetMainRouteTableId()] = placeOfRecord(r)
				places[own.GetDefaultNetworkAclId()] = placeOfRecord(r)
			}
		}
	}
	return places
}

type vpcAttribute struct {
	EnableDnsSupport, EnableDnsHostnames *ec2v1.AttributeBooleanValue
}

// link runs after the endpoints are created, because AWS allows turning off an attribute that their private DNS needs.
func (d *vpcAttribute) link(l *loader, it *item) error {
	owner := l.byID[vpcs][it.id]
	if owner == nil {
		l.remark(it, "was not loaded: no file describes the VPC %s", wording.Word(it.id))
	}
	if !l.created[owner] {
		return nil
	}
	for _, req := range []*ec2v1.ModifyVpcAttributeRequest{
		{VpcId: &it.id, EnableDnsSupport: d.EnableDnsSupport},
		{VpcId: &it.id, EnableDnsHostnames: d.EnableDnsHostnames},
	} {
		if cmp.Or(req.EnableDnsSupport, req.EnableDnsHostnames) == nil {
			continue
		}
		if _, err := l.ec2.ModifyVpcAttribute(l.as(owner.place, nil), req); err != nil {
			return err
		}
	}
	return nil
}

type subnet struct {
	VpcId, CidrBlock, AvailabilityZone, AvailabilityZoneId                     string
	DefaultForAz, MapPublicIpOnLaunch, AssignIpv6AddressOnCreation, Ipv6Native bool
	Ipv6CidrBlockAssociationSet                                                []*ec2v1.Ipv6CidrBlockAssociation
	Tags                                                                       []*ec2v1.Tag
}

func (d *subnet) create(l *loader, it *item) error {
	owner, err := l.enterVPC(it, d.VpcId)
	if err != nil {
		return err
	}
	if d.CidrBlock == "" && !d.Ipv6Native {
		return apierr.BadRequest("CidrBlock is missing")
	}
	ranges6, err := associatedIPv6(d.Ipv6CidrBlockAssociationSet)
	if err != nil {
		return err
	}
	given := ids{"subnet": {it.id}}
	req := &ec2v1.CreateSubnetRequest{
		VpcId:            &d.VpcId,
		CidrBlock:        nonEmpty(d.CidrBlock),
		AvailabilityZone: nonEmpty(d.AvailabilityZone),
		Ipv6Native:       &d.Ipv6Native,
	}
	if d.AvailabilityZone == "" {
		req.AvailabilityZoneId = nonEmpty(d.AvailabilityZoneId)
	}
	if len(ranges6) > 0 && (d.Ipv6Native || !it.isExported()) {
		req.Ipv6CidrBlock = ranges6[0].Ipv6CidrBlock
		given["subnet-cidr-assoc"] = []string{ranges6[0].GetAssociationId()}
	}
	if _, err := l.ec2.CreateSubnet(l.as(it.place, given), req); err != nil {
		if e := apierr.FromGRPC(err); e.Code == "InvalidSubnet.Range" {
			return apierr.BadRequest("%s A subnet must have a size from /16 to /28, and lie within a range of its VPC: %v",
				e.Message, reach.Ranges(owner.GetVpc()))
		}
		return err
	}
	return l.finish(it, d.VpcId+"/"+it.id, d.Tags, func(r *statev1.Record) {
		s := r.GetSubnet()
		// AWS maps the names of zones to their IDs differently for each account.
		s.AvailabilityZoneId = cmp.Or(nonEmpty(d.AvailabilityZoneId), s.AvailabilityZoneId)
		s.OwnerId = owner.GetVpc().OwnerId
		if req.Ipv6CidrBlock == nil {
			s.Ipv6CidrBlockAssociations = ranges6
		}
		s.DefaultForAz = &d.DefaultForAz
		s.MapPublicIpOnLaunch = &d.MapPublicIpOnLaunch
		s.AssignIpv6AddressOnCreation = &d.AssignIpv6AddressOnCreation
	})
}

func (l *loader) hasSubnet(at Place, vpc, id string) bool {
	return l.view.Get(at.key(statev1.Type_TYPE_SUBNET, vpc+"/"+id)) != nil
}
