package ec2

import (
	"context"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	maxTags     = 50
	maxTagKey   = 128
	maxTagValue = 256
)

// newTags returns the tags for a new resource from the request's TagSpecifications. Each specification must
// name the type of the resource that is being created.
func newTags(specs []*ec2v1.TagSpecification, kind *ec2kind.Kind) ([]*ec2v1.Tag, error) {
	var tags []*ec2v1.Tag
	for _, spec := range specs {
		if spec.GetResourceType() != kind.Name {
			return nil, invalidValue("'%s' is not a valid taggable resource type for this operation.", spec.GetResourceType())
		}
		for _, t := range spec.GetTags() {
			if slices.ContainsFunc(tags, func(known *ec2v1.Tag) bool { return known.GetKey() == t.GetKey() }) {
				return nil, apierr.InvalidArgument(invalidValue("Duplicate tag key '%s' specified.", t.GetKey()))
			}
			tags = append(tags, t)
		}
	}
	return setTags(nil, tags)
}

// setTags merges the tags in more into tags, replacing those with the same key. The result is sorted by
// key.
func setTags(tags, more []*ec2v1.Tag) ([]*ec2v1.Tag, error) {
	out := slices.Clone(tags)
	for _, t := range more {
		switch {
		case t.GetKey() == "":
			return nil, missingParameter("key")
		case utf8.RuneCountInString(t.GetKey()) > maxTagKey:
			return nil, invalidValue("Tag key exceeds the maximum length of %d characters", maxTagKey)
		case utf8.RuneCountInString(t.GetValue()) > maxTagValue:
			return nil, invalidValue("Tag value exceeds the maximum length of %d characters", maxTagValue)
		case service.IsReservedTag(t.GetKey()):
			return nil, invalidValue("Tag keys starting with 'aws:' are reserved for internal use")
		}
		// Store a tag without a value with the empty string as its value.
		t = &ec2v1.Tag{Key: new(t.GetKey()), Value: new(t.GetValue())}
		i := slices.IndexFunc(out, func(known *ec2v1.Tag) bool { return known.GetKey() == t.GetKey() })
		if i >= 0 {
			out[i] = t
		} else {
			out = append(out, t)
		}
	}
	if len(out) > maxTags {
		return nil, apierr.New(apierr.KindLimit, "TagLimitExceeded", "The maximum number of Tags for a resource has been reached.")
	}
	slices.SortFunc(out, func(a, b *ec2v1.Tag) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	return out, nil
}

// unsetTags returns tags minus the tags listed in the parameter less. An entry of less with only a key
// removes that tag, and an entry with a value removes it only if the value matches too. If less is empty,
// all tags are removed.
func unsetTags(tags, less []*ec2v1.Tag) []*ec2v1.Tag {
	if len(less) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(tags), func(t *ec2v1.Tag) bool {
		return slices.ContainsFunc(less, func(l *ec2v1.Tag) bool {
			return l.GetKey() == t.GetKey() && (l.Value == nil || l.GetValue() == t.GetValue())
		})
	})
}

func (s *server) CreateTags(ctx context.Context, req *ec2v1.CreateTagsRequest) (*ec2v1.CreateTagsResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.CreateTagsResponse], error) {
		if len(req.GetTags()) == 0 {
			return nil, missingParameter("tag")
		}
		txn, err := s.retag(v, c, req.GetResourceIds(), func(tags []*ec2v1.Tag) ([]*ec2v1.Tag, error) {
			return setTags(tags, req.GetTags())
		})
		return service.NewDecision(txn, &ec2v1.CreateTagsResponse{Return: new(true)}), err
	})
}

func (s *server) DeleteTags(ctx context.Context, req *ec2v1.DeleteTagsRequest) (*ec2v1.DeleteTagsResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.DeleteTagsResponse], error) {
		txn, err := s.retag(v, c, req.GetResourceIds(), func(tags []*ec2v1.Tag) ([]*ec2v1.Tag, error) {
			return unsetTags(tags, req.GetTags()), nil
		})
		return service.NewDecision(txn, &ec2v1.DeleteTagsResponse{Return: new(true)}), err
	})
}

// retag returns the Txn that edits the tags of several resources, in any number of VPCs.
func (s *server) retag(v *state.View, c service.Caller, ids []string, edit func([]*ec2v1.Tag) ([]*ec2v1.Tag, error)) (*statev1.Txn, error) {
	writes := map[string]*vpcWrite{}
	var order []*vpcWrite
	outside := map[state.Key]*statev1.Record{}
	txn := &statev1.Txn{}
	for _, id := range ids {
		thing, err := findTagged(s.cfg, v, c, id)
		if err != nil {
			return nil, err
		}
		if thing.vpc == "" {
			r := outside[thing.key]
			if r == nil {
				var guard *statev1.Guard
				r, guard = storedOutside(v, c, thing.key)
				outside[thing.key] = r
				txn.Guards, txn.Puts = append(txn.Guards, guard), append(txn.Puts, r)
			}
			tags := thing.kind.Tags(r, id)
			if *tags, err = edit(*tags); err != nil {
				return nil, err
			}
			continue
		}
		w := writes[thing.vpc]
		if w == nil {
			if w, err = openVPC(s.cfg, v, c, thing.vpc); err != nil {
				return nil, err
			}
			writes[thing.vpc] = w
			order = append(order, w)
		}
		tags := &w.vpc.Vpc.Tags
		switch {
		case thing.key.Type == statev1.Type_TYPE_NETWORK_ACL:
			tags = &w.networkACL(id).Tags
		case thing.key.Type == statev1.Type_TYPE_ROUTE_TABLE:
			tags = &w.routeTable(id).Tags
		case thing.key != w.key:
			tags = thing.kind.Tags(w.open(thing.key), id)
		}
		if *tags, err = edit(*tags); err != nil {
			return nil, err
		}
	}
	for _, w := range order {
		proto.Merge(txn, w.done())
	}
	return txn, nil
}

// storedOutside returns a modifiable copy of a resource that is not stored inside a VPC, such as a DHCP
// option set, and a guard that fails the write if the record has changed.
func storedOutside(v *state.View, c service.Caller, key state.Key) (*statev1.Record, *statev1.Guard) {
	if key.Type == statev1.Type_TYPE_DHCP_OPTIONS {
		return storedDHCPOptions(v, c, key)
	}
	r := v.Get(key)
	return proto.CloneOf(r), service.GuardUnchanged(r)
}

// taggedThing is a resource with its tags, its record's key and its VPC. vpc is empty if the resource is
// not stored inside a VPC.
type taggedThing struct {
	kind    *ec2kind.Kind
	id, vpc string
	key     state.Key
	tags    []*ec2v1.Tag
}

func findTagged(cfg service.Config, v *state.View, c service.Caller, id string) (taggedThing, error) {
	kind := ec2kind.Of(id)
	if kind == nil {
		return taggedThing{}, apierr.New(apierr.KindInvalid, "InvalidID", "The ID '%s' is not valid", id)
	}
	if err := kind.Check(id); err != nil {
		return taggedThing{}, err
	}
	for thing := range taggedThings(cfg, v, c, kind) {
		if thing.id == id {
			return thing, nil
		}
	}
	return taggedThing{}, kind.Missing(id)
}

// taggedThings iterates over the caller's resources of the given kinds in the caller's region.
func taggedThings(cfg service.Config, v *state.View, c service.Caller, kinds ...*ec2kind.Kind) iter.Seq[taggedThing] {
	return func(yield func(taggedThing) bool) {
		for _, k := range kinds {
			for _, r := range recordsOf(cfg, v, c, k) {
				key := state.KeyOf(r.GetKey())
				for _, id := range k.IDs(r) {
					if !yield(taggedThing{kind: k, id: id, vpc: vpcOf(r), key: key, tags: *k.Tags(r, id)}) {
						return
					}
				}
			}
		}
	}
}

// vpcOf returns the ID of the VPC that r belongs to, or "" if it belongs to none. For a VPC's own record,
// it returns that VPC's ID.
func vpcOf(r *statev1.Record) string {
	if e := r.GetVpcEndpoint(); e != nil {
		return e.GetEndpoint().GetVpcId()
	}
	vpc, _, inside := strings.Cut(r.GetKey().GetId(), "/")
	if inside && ec2kind.Of(vpc) == ec2kind.VPC || r.GetVpc() != nil {
		return vpc
	}
	return ""
}

// recordsOf returns the records of all resources of a kind. The result includes records that may not be
// stored yet: a VPC's default ACL and main route table, and the region's default DHCP options.
func recordsOf(cfg service.Config, v *state.View, c service.Caller, k *ec2kind.Kind) (all []*statev1.Record) {
	add := func(id string, value proto.Message) { all = append(all, state.NewRecord(c.Key(k.Record, id), value)) }
	switch k {
	case ec2kind.DHCPOptions:
		for _, options := range dhcpOptions(v, c) {
			add(options.GetDhcpOptionsId(), options)
		}
	case ec2kind.NetworkACL:
		for vpc := range v.List(statev1.Type_TYPE_VPC, c.Account, c.Region, "") {
			for _, acl := range reach.NetworkACLs(v, vpc) {
				add(vpc.GetKey().GetId()+"/"+acl.GetNetworkAclId(), acl)
			}
		}
	case ec2kind.RouteTable:
		for vpc := range v.List(statev1.Type_TYPE_VPC, c.Account, c.Region, "") {
			for _, table := range reach.RouteTables(v, vpc) {
				add(vpc.GetKey().GetId()+"/"+table.GetRouteTableId(), table)
			}
		}
	default:
		for r := range k.Records(v, c.Account, c.Region) {
			gone := r.GetVpcEndpoint() != nil && endpointGone(cfg, v, r.GetVpcEndpoint()) || instanceGone(cfg, r.GetInstance())
			if foreign := r.GetNetworkInterface() != nil && !inVPC(r); !gone && !foreign {
				all = append(all, r)
			}
		}
	}
	return all
}

var tagFilters = members[*ec2v1.TagDescription](
	"resource-id", "resource-type", "key", "value",
).and(filters[*ec2v1.TagDescription]{
	"tag:": func(t *ec2v1.TagDescription) []string { return []string{t.GetKey(), t.GetValue()} },
})

var tagListing = listing[*ec2v1.TagDescription]{
	id:      func(t *ec2v1.TagDescription) string { return t.GetResourceId() + "/" + t.GetKey() },
	filters: tagFilters,
	all: func(s *server, v *state.View, c service.Caller) []*ec2v1.TagDescription {
		var all []*ec2v1.TagDescription
		for thing := range taggedThings(s.cfg, v, c, ec2kind.All...) {
			for _, t := range thing.tags {
				all = append(all, &ec2v1.TagDescription{
					Key: t.Key, Value: t.Value,
					ResourceId: new(thing.id), ResourceType: new(thing.kind.Name),
				})
			}
		}
		return all
	},
}

func (s *server) DescribeTags(ctx context.Context, req *ec2v1.DescribeTagsRequest) (*ec2v1.DescribeTagsResponse, error) {
	found, next, err := describe(ctx, s, tagListing, req, nil)
	return &ec2v1.DescribeTagsResponse{Tags: found, NextToken: next}, err
}
