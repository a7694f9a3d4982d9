// Package ec2kind describes each kind of EC2 resource: its name, ID format, record type and tags. The EC2
// service and package auth share this table. The package has no side effects, and the table is immutable.
package ec2kind

import (
	"iter"
	"strings"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Kind is a kind of EC2 resource.
type Kind struct {
	ID
	// Name is the kind's name in ARNs, tag specifications and the resource-type filter.
	Name string
	// Record is the type of the records that hold such resources. A record's key ends with the resource's
	// ID, which for some kinds is preceded by the ID of its VPC or transit gateway.
	Record statev1.Type
	// Makers lists the operations that create a resource of this kind.
	Makers []string

	// tags returns a pointer to a record's tags. It is nil for SecurityGroupRule.
	tags func(*statev1.Record) *[]*ec2v1.Tag
}

// All lists all kinds.
var All []*Kind

func row(k Kind) *Kind {
	All = append(All, &k)
	return &k
}

// These are the kinds of EC2 resources. The function row also adds each of them to All.
var (
	VPC = row(Kind{
		ID:   ID{"vpc-", "InvalidVpcID.NotFound", "InvalidVpcID.Malformed", "vpc ID", `Invalid id: "%s"`},
		Name: "vpc", Record: statev1.Type_TYPE_VPC, Makers: []string{"CreateVpc", "CreateDefaultVpc"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVpc().Vpc.Tags },
	})
	Subnet = row(Kind{
		ID: ID{
			"subnet-",
			"InvalidSubnetID.NotFound",
			"InvalidSubnetId.Malformed",
			"subnet ID",
			`Invalid id: "%s" (expecting "subnet-...")`,
		},
		Name: "subnet", Record: statev1.Type_TYPE_SUBNET, Makers: []string{"CreateSubnet", "CreateDefaultSubnet"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetSubnet().Tags },
	})
	SecurityGroup = row(Kind{
		ID:   ID{"sg-", "InvalidGroup.NotFound", "InvalidGroupId.Malformed", "security group", `Invalid id: "%s" (expecting "sg-...")`},
		Name: "security-group", Record: statev1.Type_TYPE_SECURITY_GROUP, Makers: []string{"CreateSecurityGroup"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetSecurityGroup().Group.Tags },
	})
	// SecurityGroupRule resources are stored in the record of their group.
	SecurityGroupRule = row(Kind{
		ID: ID{
			"sgr-",
			"InvalidSecurityGroupRuleId.NotFound",
			"InvalidSecurityGroupRuleId.Malformed",
			"security group rule ID",
			`Invalid id: "%s" (expecting "sgr-...")`,
		},
		Name: "security-group-rule", Record: statev1.Type_TYPE_SECURITY_GROUP,
	})
	VPCEndpoint = row(Kind{
		ID: ID{
			"vpce-",
			"InvalidVpcEndpointId.NotFound",
			"InvalidVpcEndpointId.Malformed",
			"Vpc Endpoint Id",
			`Invalid Id: '%s' (expecting 'vpce-...` + EndpointText,
		},
		Name: "vpc-endpoint", Record: statev1.Type_TYPE_VPC_ENDPOINT, Makers: []string{"CreateVpcEndpoint"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVpcEndpoint().Endpoint.Tags },
	})
	NetworkInterface = row(Kind{
		ID: ID{
			"eni-",
			"InvalidNetworkInterfaceID.NotFound",
			"InvalidNetworkInterfaceId.Malformed",
			"networkInterface ID",
			`Invalid id: "%s" (expecting "eni-...")`,
		},
		Name: "network-interface", Record: statev1.Type_TYPE_NETWORK_INTERFACE, Makers: []string{"CreateNetworkInterface"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetNetworkInterface().Tags },
	})
	NetworkACL = row(Kind{
		ID: ID{
			"acl-",
			"InvalidNetworkAclID.NotFound",
			"InvalidNetworkAclId.Malformed",
			"networkAcl ID",
			`Invalid id: "%s" (expecting "acl-...")`,
		},
		Name: "network-acl", Record: statev1.Type_TYPE_NETWORK_ACL, Makers: []string{"CreateNetworkAcl"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetNetworkAcl().Tags },
	})
	DHCPOptions = row(Kind{
		ID: ID{
			"dopt-",
			"InvalidDhcpOptionID.NotFound",
			"InvalidDhcpOptionsId.Malformed",
			"dhcpOption ID",
			`Invalid id: "%s" (expecting "dopt-...")`,
		},
		Name: "dhcp-options", Record: statev1.Type_TYPE_DHCP_OPTIONS, Makers: []string{"CreateDhcpOptions"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetDhcpOptions().Tags },
	})
	PrefixList = row(Kind{
		ID: ID{
			"pl-",
			"InvalidPrefixListID.NotFound",
			"InvalidPrefixListId.Malformed",
			"prefix list ID",
			`Invalid id: "%s" (expecting "pl-...")`,
		},
		Name: "prefix-list", Record: statev1.Type_TYPE_PREFIX_LIST, Makers: []string{"CreateManagedPrefixList"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetPrefixList().List.Tags },
	})
	RouteTable = row(Kind{
		ID: ID{
			"rtb-",
			"InvalidRouteTableID.NotFound",
			"InvalidRouteTableId.Malformed",
			"routeTable ID",
			`Invalid id: "%s" (expecting "rtb-...")`,
		},
		Name: "route-table", Record: statev1.Type_TYPE_ROUTE_TABLE, Makers: []string{"CreateRouteTable"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetRouteTable().Tags },
	})
	InternetGateway = row(Kind{
		ID: ID{
			"igw-",
			"InvalidInternetGatewayID.NotFound",
			"InvalidInternetGatewayId.Malformed",
			"internetGateway ID",
			`Invalid id: "%s" (expecting "igw-...")`,
		},
		Name: "internet-gateway", Record: statev1.Type_TYPE_INTERNET_GATEWAY, Makers: []string{"CreateInternetGateway"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetInternetGateway().Tags },
	})
	EgressOnlyInternetGateway = row(Kind{
		ID: ID{
			"eigw-",
			"InvalidGatewayID.NotFound",
			"InvalidEgressOnlyInternetGatewayId.Malformed",
			"egress only internet gateway ID",
			`Invalid id: "%s" (expecting "eigw-...")`,
		},
		Name:   "egress-only-internet-gateway",
		Record: statev1.Type_TYPE_INTERNET_GATEWAY,
		Makers: []string{"CreateEgressOnlyInternetGateway"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetInternetGateway().Tags },
	})
	Address = row(Kind{
		ID: ID{
			"eipalloc-",
			"InvalidAllocationID.NotFound",
			"InvalidAllocationID.Malformed",
			"allocation ID",
			`Invalid id: "%s" (expecting "eipalloc-...")`,
		},
		Name: "elastic-ip", Record: statev1.Type_TYPE_ADDRESS, Makers: []string{"AllocateAddress"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetAddress().Tags },
	})
	NATGateway = row(Kind{
		ID:   ID{"nat-", "NatGatewayNotFound", "NatGatewayMalformed", "Nat Gateway", `Invalid id: "%s" (expecting "nat-...")`},
		Name: "natgateway", Record: statev1.Type_TYPE_NAT_GATEWAY, Makers: []string{"CreateNatGateway"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetNatGateway().Tags },
	})
	VPCPeeringConnection = row(Kind{
		ID: ID{
			"pcx-",
			"InvalidVpcPeeringConnectionID.NotFound",
			"InvalidVpcPeeringConnectionId.Malformed",
			"vpcPeeringConnection ID",
			`Invalid id: "%s" (expecting "pcx-...")`,
		},
		Name: "vpc-peering-connection", Record: statev1.Type_TYPE_VPC_PEERING_CONNECTION, Makers: []string{"CreateVpcPeeringConnection"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVpcPeeringConnection().Tags },
	})
	FlowLog = row(Kind{
		ID:   ID{"fl-", "InvalidFlowLogId.NotFound", "InvalidFlowLogId.Malformed", "flow log ID", `Invalid id: "%s" (expecting "fl-...")`},
		Name: "vpc-flow-log", Record: statev1.Type_TYPE_FLOW_LOG, Makers: []string{"CreateFlowLogs"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetFlowLog().Tags },
	})
	BlockPublicAccessExclusion = row(Kind{
		ID: ID{
			"vpcbpa-exclude-",
			"InvalidVpcBlockPublicAccessExclusionId.NotFound",
			"InvalidVpcBlockPublicAccessExclusionId.Malformed",
			"exclusion ID",
			`Invalid id: "%s" (expecting "vpcbpa-exclude-...")`,
		},
		Name:   "vpc-block-public-access-exclusion",
		Record: statev1.Type_TYPE_VPC_BLOCK_PUBLIC_ACCESS_EXCLUSION,
		Makers: []string{"CreateVpcBlockPublicAccessExclusion"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVpcBlockPublicAccessExclusion().Tags },
	})
	VPNGateway = row(Kind{
		ID: ID{
			"vgw-",
			"InvalidVpnGatewayID.NotFound",
			"InvalidVpnGatewayId.Malformed",
			"vpnGateway ID",
			`Invalid id: "%s" (expecting "vgw-...")`,
		},
		Name: "vpn-gateway", Record: statev1.Type_TYPE_VPN_GATEWAY, Makers: []string{"CreateVpnGateway"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVpnGateway().Tags },
	})
	CustomerGateway = row(Kind{
		ID: ID{
			"cgw-",
			"InvalidCustomerGatewayID.NotFound",
			"InvalidCustomerGatewayId.Malformed",
			"customerGateway ID",
			`Invalid id: "%s" (expecting "cgw-...")`,
		},
		Name: "customer-gateway", Record: statev1.Type_TYPE_CUSTOMER_GATEWAY, Makers: []string{"CreateCustomerGateway"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetCustomerGateway().Tags },
	})
	TransitGateway = row(Kind{
		ID: ID{
			"tgw-",
			"InvalidTransitGatewayID.NotFound",
			"InvalidTransitGatewayID.Malformed",
			"transit gateway",
			`Invalid id: "%s" (expecting "tgw-...")`,
		},
		Name:   "transit-gateway",
		Record: statev1.Type_TYPE_TRANSIT_GATEWAY,
		Makers: []string{"CreateTransitGateway"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetTransitGateway().Tags },
	})
	TransitGatewayAttachment = row(Kind{
		ID: ID{
			"tgw-attach-",
			"InvalidTransitGatewayAttachmentID.NotFound",
			"InvalidTransitGatewayAttachmentID.Malformed",
			"transit gateway attachment",
			`Invalid id: "%s" (expecting "tgw-attach-...")`,
		},
		Name:   "transit-gateway-attachment",
		Record: statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT,
		Makers: []string{"CreateTransitGatewayVpcAttachment", "CreateTransitGatewayPeeringAttachment"},
		tags: func(r *statev1.Record) *[]*ec2v1.Tag {
			if p := r.GetTransitGatewayPeering(); p != nil {
				return &p.Tags
			}
			return &r.GetTransitGatewayAttachment().Tags
		},
	})
	TransitGatewayRouteTable = row(Kind{
		ID: ID{
			"tgw-rtb-",
			"InvalidRouteTableID.NotFound",
			"InvalidRouteTableId.Malformed",
			"transit gateway route table",
			`Invalid id: "%s" (expecting "tgw-rtb-...")`,
		},
		Name:   "transit-gateway-route-table",
		Record: statev1.Type_TYPE_TRANSIT_GATEWAY_ROUTE_TABLE,
		Makers: []string{"CreateTransitGatewayRouteTable"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetTransitGatewayRouteTable().Table.Tags },
	})
	Instance = row(Kind{
		ID: ID{
			"i-",
			"InvalidInstanceID.NotFound",
			"InvalidInstanceID.Malformed",
			"instance ID",
			`Invalid id: "%s" (expecting "i-...")`,
		},
		Name:   "instance",
		Record: statev1.Type_TYPE_INSTANCE,
		Makers: []string{"RunInstances"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetInstance().Instance.Tags },
	})
	Volume = row(Kind{
		ID: ID{
			"vol-",
			"InvalidVolume.NotFound",
			"InvalidVolumeID.Malformed",
			"volume",
			`Invalid id: "%s" (expecting "vol-...")`,
		},
		Name:   "volume",
		Record: statev1.Type_TYPE_VOLUME,
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetVolume().Tags },
	})
	LaunchTemplate = row(Kind{
		ID: ID{
			"lt-",
			"InvalidLaunchTemplateId.NotFound",
			"InvalidLaunchTemplateId.Malformed",
			"launch template ID",
			`Invalid id: "%s" (expecting "lt-...")`,
		},
		Name:   "launch-template",
		Record: statev1.Type_TYPE_LAUNCH_TEMPLATE,
		Makers: []string{"CreateLaunchTemplate"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetLaunchTemplate().Template.Tags },
	})
	KeyPair = row(Kind{
		ID: ID{
			"key-",
			"InvalidKeyPair.NotFound",
			"InvalidParameterValue",
			"key pair",
			`Invalid id: "%s" (expecting "key-...")`,
		},
		Name:   "key-pair",
		Record: statev1.Type_TYPE_KEY_PAIR,
		Makers: []string{"CreateKeyPair", "ImportKeyPair"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetKeyPair().Tags },
	})
	InstanceConnectEndpoint = row(Kind{
		ID: ID{
			"eice-",
			"InvalidInstanceConnectEndpointId.NotFound",
			"InvalidInstanceConnectEndpointId.Malformed",
			"Instance Connect endpoint",
			`Invalid id: "%s" (expecting "eice-...")`,
		},
		Name:   "instance-connect-endpoint",
		Record: statev1.Type_TYPE_INSTANCE_CONNECT_ENDPOINT,
		Makers: []string{"CreateInstanceConnectEndpoint"},
		tags:   func(r *statev1.Record) *[]*ec2v1.Tag { return &r.GetInstanceConnectEndpoint().Tags },
	})
)

// Of returns the kind of the resource with an id, or nil if no kind has such ids.
func Of(id string) *Kind {
	var found *Kind
	for _, k := range All {
		// The longest prefix wins, because "tgw-attach-" begins with "tgw-".
		if strings.HasPrefix(id, k.Prefix) && (found == nil || len(k.Prefix) > len(found.Prefix)) {
			found = k
		}
	}
	return found
}

// Named returns the kind with a name, or nil.
func Named(name string) *Kind {
	for _, k := range All {
		if k.Name == name {
			return k
		}
	}
	return nil
}

// MadeBy returns the kind of resource that an operation creates, or nil.
func MadeBy(operation string) *Kind {
	for _, k := range All {
		for _, maker := range k.Makers {
			if maker == operation {
				return k
			}
		}
	}
	return nil
}

// RecordTypes returns the types of all records that hold resources of this kind. Only attachments have more than one.
func (k *Kind) RecordTypes() []statev1.Type {
	if k == TransitGatewayAttachment {
		return []statev1.Type{k.Record, statev1.Type_TYPE_TRANSIT_GATEWAY_PEERING}
	}
	return []statev1.Type{k.Record}
}

// Lister lists the records whose IDs have a prefix, as a state.View does.
type Lister interface {
	List(t statev1.Type, account, region, prefix string) iter.Seq[*statev1.Record]
}

// Records iterates over the records that hold an account's resources of this kind in a region.
func (k *Kind) Records(v Lister, account, region string) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		for _, t := range k.RecordTypes() {
			for r := range v.List(t, account, region, "") {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// IDs returns the ids of the resources of this kind that a record of type k.Record holds.
func (k *Kind) IDs(r *statev1.Record) (ids []string) {
	if k == SecurityGroupRule {
		for _, rule := range r.GetSecurityGroup().GetRules() {
			ids = append(ids, rule.GetSecurityGroupRuleId())
		}
		return ids
	}
	key := r.GetKey().GetId()
	if id := key[strings.LastIndex(key, "/")+1:]; strings.HasPrefix(id, k.Prefix) {
		return []string{id}
	}
	return nil
}

// Tags returns a pointer to the tags of the resource id in a record of type k.Record. It returns nil if the
// record does not hold that resource.
func (k *Kind) Tags(r *statev1.Record, id string) *[]*ec2v1.Tag {
	if k == SecurityGroupRule {
		for _, rule := range r.GetSecurityGroup().GetRules() {
			if rule.GetSecurityGroupRuleId() == id {
				return &rule.Tags
			}
		}
		return nil
	}
	if key := r.GetKey().GetId(); key != id && !strings.HasSuffix(key, "/"+id) {
		return nil
	}
	return k.tags(r)
}
