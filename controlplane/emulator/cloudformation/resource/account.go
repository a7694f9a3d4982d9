package resource

import (
	"context"
	"slices"
	"strings"
)

// listings says, for each supported AWS-specific parameter type, how to list the account's resources: which
// operation to call, which response field holds the list, and which field of each item holds its name or
// ID.
var listings = map[string]struct{ operation, list, name string }{
	"AWS::EC2::AvailabilityZone::Name":   {"ec2.DescribeAvailabilityZones", "availability_zones", "zone_name"},
	"AWS::EC2::KeyPair::KeyName":         {"ec2.DescribeKeyPairs", "key_pairs", "key_name"},
	"AWS::EC2::SecurityGroup::GroupName": {"ec2.DescribeSecurityGroups", "security_groups", "group_name"},
	"AWS::EC2::SecurityGroup::Id":        {"ec2.DescribeSecurityGroups", "security_groups", "group_id"},
	"AWS::EC2::Subnet::Id":               {"ec2.DescribeSubnets", "subnets", "subnet_id"},
	"AWS::EC2::VPC::Id":                  {"ec2.DescribeVpcs", "vpcs", "vpc_id"},
}

// OfAccount lists the account's resources of an AWS-specific parameter type, such as AWS::EC2::Subnet::Id.
// It returns a map from each resource's name to the given attribute.
func (c *Client) OfAccount(ctx context.Context, kind, attribute string) (values, error) {
	all := values{}
	of := listings[kind]
	s := c.Step(ctx, Operation{ID: c.NewUUID()}, "", "")
	if of.operation == "" {
		return all, nil
	}
	for _, one := range s.run(of.operation, nil).List(of.list) {
		value := any(one.Get(attribute))
		if key, ok := strings.CutPrefix(attribute, "Tags."); ok {
			tags := one.List("tags")
			if i := slices.IndexFunc(tags, func(tag Answer) bool { return tag.Get("key") == key }); i >= 0 {
				value = tags[i].Get("value")
			}
		} else if strings.HasPrefix(attribute, "Default") {
			value = s.defaultsOf(one.Get("vpc_id"))[attribute]
		}
		all[one.Get(of.name)] = value
	}
	return all, s.err
}
