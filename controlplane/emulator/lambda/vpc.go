package lambda

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resolveVPC checks that the subnets and security groups of a VpcConfig exist and are in one VPC. It
// returns a copy of the VpcConfig with the ID of that VPC.
func resolveVPC(v *state.View, c service.Caller, given *lambdav1.VpcConfig) (*lambdav1.VpcConfig, error) {
	subnetVPCs := map[string]string{}
	for r := range v.List(statev1.Type_TYPE_SUBNET, c.Account, c.Region, "") {
		subnetVPCs[r.GetSubnet().GetSubnetId()] = r.GetSubnet().GetVpcId()
	}
	groupVPCs := map[string]string{}
	for r := range v.List(statev1.Type_TYPE_SECURITY_GROUP, c.Account, c.Region, "") {
		group := r.GetSecurityGroup().GetGroup()
		groupVPCs[group.GetGroupId()] = group.GetVpcId()
	}
	vpc := subnetVPCs[given.GetSubnetIds()[0]]
	for _, id := range given.GetSubnetIds() {
		switch subnetVPCs[id] {
		case "":
			return nil, invalid("Error occurred while DescribeSubnets. EC2 Error Code: InvalidSubnetID.NotFound. "+
				"EC2 Error Message: The subnet ID '%s' does not exist", id)
		case vpc:
		default:
			return nil, invalid("Subnets are required to be in the same VPC.")
		}
	}
	for _, id := range given.GetSecurityGroupIds() {
		switch groupVPCs[id] {
		case "":
			return nil, invalid("Error occurred while DescribeSecurityGroups. EC2 Error Code: InvalidGroup.NotFound. "+
				"EC2 Error Message: The security group '%s' does not exist", id)
		case vpc:
		default:
			return nil, invalid("Subnets and Security Groups must belong to the same VPC.")
		}
	}
	resolved := proto.CloneOf(given)
	resolved.VpcId = &vpc
	return resolved, nil
}

// updateInterfaces extends a Txn that writes or deletes functions, so that it also creates and deletes
// their network interfaces.
func (s *server) updateInterfaces(v *state.View, c service.Caller, txn *statev1.Txn) error {
	// changed maps the key of each record in the Txn to its new configuration, which is nil after a deletion.
	changed := map[state.Key]*lambdav1.FunctionConfiguration{}
	for _, key := range txn.GetDeletes() {
		changed[state.KeyOf(key)] = nil
	}
	for _, r := range txn.GetPuts() {
		changed[state.KeyOf(r.GetKey())] = r.GetFunction().GetConfiguration()
	}
	// byVPC maps each affected VPC to the functions that it has after the Txn.
	byVPC := map[string][]*lambdav1.FunctionConfiguration{}
	for key, cfg := range changed {
		byVPC[cfg.GetVpcConfig().GetVpcId()] = nil
		byVPC[v.Get(key).GetFunction().GetConfiguration().GetVpcConfig().GetVpcId()] = nil
	}
	delete(byVPC, "")
	if len(byVPC) == 0 {
		return nil
	}
	add := func(cfg *lambdav1.FunctionConfiguration) {
		vpc := cfg.GetVpcConfig().GetVpcId()
		if known, affected := byVPC[vpc]; affected {
			byVPC[vpc] = append(known, cfg)
		}
	}
	for _, r := range txn.GetPuts() {
		add(r.GetFunction().GetConfiguration())
	}
	for _, t := range []statev1.Type{statev1.Type_TYPE_FUNCTION, statev1.Type_TYPE_FUNCTION_VERSION} {
		for r := range v.List(t, c.Account, c.Region, "") {
			if _, replaced := changed[state.KeyOf(r.GetKey())]; !replaced {
				add(r.GetFunction().GetConfiguration())
			}
		}
	}
	for _, vpc := range slices.Sorted(maps.Keys(byVPC)) {
		if v.Get(c.Key(statev1.Type_TYPE_VPC, vpc)) == nil {
			// Earlier releases let a VPC be deleted while it had functions.
			continue
		}
		interfaces, err := ec2.UpdateFunctionInterfaces(s.cfg.Config, v, c, vpc, byVPC[vpc])
		if err != nil {
			return err
		}
		txn.Guards = append(txn.Guards, interfaces.GetGuards()...)
		txn.Puts = append(txn.Puts, interfaces.GetPuts()...)
		txn.Deletes = append(txn.Deletes, interfaces.GetDeletes()...)
	}
	return nil
}
