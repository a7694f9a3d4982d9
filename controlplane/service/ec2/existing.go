package ec2

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// This file supports the copies of resources that exist on AWS (see service.Existing).

// ExistingTags validates the tags of an existing resource, and returns them in their stored form. Unlike the tags of a
// request, they may include those that AWS has set.
func ExistingTags(tags []*ec2v1.Tag) ([]*ec2v1.Tag, error) {
	var own, reserved []*ec2v1.Tag
	for _, t := range tags {
		if service.IsReservedTag(t.GetKey()) {
			reserved = append(reserved, &ec2v1.Tag{Key: t.Key, Value: new(t.GetValue())})
		} else {
			own = append(own, t)
		}
	}
	all, err := setTags(nil, own)
	all = append(all, reserved...)
	slices.SortFunc(all, func(a, b *ec2v1.Tag) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	return all, err
}

// MakeDefaultVPC returns the Txn that makes an existing VPC the caller's default VPC. If the caller has another default
// VPC, that VPC becomes an ordinary one.
func MakeDefaultVPC(cfg service.Config, v *state.View, c service.Caller, id string) (*statev1.Txn, error) {
	w, err := openVPC(cfg, v, c, id)
	if err != nil {
		return nil, err
	}
	if former := defaultVPC(v, c).GetVpc().GetVpcId(); former != "" && former != id {
		w.open(c.Key(statev1.Type_TYPE_VPC, former)).GetVpc().Vpc.IsDefault = new(false)
		for r := range v.List(statev1.Type_TYPE_SUBNET, c.Account, c.Region, former+"/") {
			w.open(state.KeyOf(r.GetKey())).GetSubnet().DefaultForAz = new(false)
		}
	}
	w.vpc.Vpc.IsDefault = new(true)
	w.put(defaultsMarker(c), &statev1.Token{Operation: "default-vpc"})
	return w.done(), nil
}

// ownersTypes lists the parts of a shared VPC that only its owner can change.
var ownersTypes = []statev1.Type{
	statev1.Type_TYPE_SUBNET, statev1.Type_TYPE_ROUTE_TABLE, statev1.Type_TYPE_NETWORK_ACL, statev1.Type_TYPE_NAT_GATEWAY,
}

// checkSharedNetwork refuses a participant's change to the network of a shared VPC. Such a VPC is stored in the
// participant's account, with the OwnerId of another.
func checkSharedNetwork(v *state.View, req proto.Message, txn *statev1.Txn) error {
	switch req.(type) {
	case *ec2v1.CreateTagsRequest, *ec2v1.DeleteTagsRequest:
		return nil
	}
	keys := slices.Clone(txn.GetDeletes())
	for _, r := range txn.GetPuts() {
		keys = append(keys, r.GetKey())
	}
	for _, key := range keys {
		if !slices.Contains(ownersTypes, key.GetType()) {
			continue
		}
		id, _, _ := strings.Cut(key.GetId(), "/")
		vpc := v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: key.GetAccount(), Region: key.GetRegion(), ID: id})
		if owner := vpc.GetVpc().GetVpc().GetOwnerId(); owner != "" && owner != key.GetAccount() {
			return apierr.New(apierr.KindInvalid, "OperationNotPermitted",
				"The VPC %s is shared with you. Only its owner, account %s, can change its subnets, routes, ACLs and gateways.", id, owner)
		}
	}
	return nil
}

// zonesOfAccount returns the availability zones of the caller's region, by name. They differ from zonesOf if existing
// subnets show that the real account has more zones, or other IDs for them.
func zonesOfAccount(v *state.View, c service.Caller) []zone {
	usual := zonesOf(c.Region)
	var zones []zone
	for r := range v.List(statev1.Type_TYPE_SUBNET, c.Account, c.Region, "") {
		z := zone{r.GetSubnet().GetAvailabilityZone(), r.GetSubnet().GetAvailabilityZoneId()}
		isLocalZone := len(z.name) != len(c.Region)+1
		if _, isKnown := zoneNamed(zones, z.name); !isKnown && !isLocalZone && !slices.Contains(usual, z) {
			zones = append(zones, z)
		}
	}
	for _, z := range usual {
		if _, isKnown := zoneNamed(zones, z.name); isKnown {
			continue
		}
		if _, isTaken := zoneWithID(zones, z.id); isTaken {
			z.id = freeZoneID(slices.Concat(zones, usual), c.Region)
		}
		zones = append(zones, z)
	}
	slices.SortFunc(zones, func(a, b zone) int { return strings.Compare(a.name, b.name) })
	return zones
}

// withExistingZone adds the zone of an existing subnet to zones, if the name can belong to the region.
func withExistingZone(zones []zone, region, name string) []zone {
	if _, isKnown := zoneNamed(zones, name); isKnown || len(name) <= len(region) || !strings.HasPrefix(name, region) {
		return zones
	}
	return append(zones, zone{name, freeZoneID(zones, region)})
}

// freeZoneID returns the first ID of the region that none of the zones has.
func freeZoneID(zones []zone, region string) string {
	for n := 1; ; n++ {
		id := fmt.Sprintf("%s-az%d", regionCode(region), n)
		if _, isTaken := zoneWithID(zones, id); !isTaken && !slices.Contains(zonesWithoutService, id) {
			return id
		}
	}
}
