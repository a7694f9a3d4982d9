package service

import (
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// InterfacePlan describes a change to the network interfaces that a service manages for one of its
// resources, such as a load balancer. Users cannot change or delete such interfaces.
type InterfacePlan struct {
	VPC string
	// Description and Type become the description and the interface type of each new interface.
	Description, Type string
	// Groups lists the security groups of the new and the kept interfaces. It may be empty.
	Groups []string
	Add    []NewInterface
	// Keep and Remove list the ids of existing interfaces.
	Keep, Remove []string
}

// NewInterface describes an interface to create.
type NewInterface struct {
	SubnetAddress
	// Public gives the interface a public address: that of the Elastic IP address AllocationID, or else a free one.
	Public       bool
	AllocationID string
	// Groups, if not empty, replaces the plan's security groups for this interface.
	Groups []string
}

// Interfaces carries out a plan. It returns the new interfaces in the order of plan.Add, and the Txn that
// applies the changes. Package ec2 implements it.
type Interfaces func(cfg Config, v *state.View, c Caller, plan InterfacePlan) ([]*ec2v1.NetworkInterface, *statev1.Txn, error)

// FindSubnet returns the caller's subnet with the given id, or nil if there is none.
func FindSubnet(v *state.View, c Caller, id string) *ec2v1.Subnet {
	for r := range v.List(statev1.Type_TYPE_SUBNET, c.Account, c.Region, "") {
		if r.GetSubnet().GetSubnetId() == id {
			return r.GetSubnet()
		}
	}
	return nil
}
