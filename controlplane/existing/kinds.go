package existing

import "github.com/posternhq/postern/controlplane/model/ec2kind"

// kind is a kind of resource, or of details about a resource.
type kind struct {
	// noun names one resource in messages.
	noun string
	// sources lists the forms of the files that describe the kind.
	sources []source
	// idMembers lists the members that can identify a resource. The first one that is present applies. Without any, a
	// file is one resource.
	idMembers []string
	// printed lists members that AWS always prints, and that a hand-written description has no need for.
	printed []string
	// ec2 is set for the resources of EC2.
	ec2 *ec2kind.Kind
	// blank returns the value into which a resource is decoded.
	blank func() any
	// isGlobal is set if resources belong to no region.
	isGlobal bool
	// isDetail is set for details, which are not counted.
	isDetail bool
	// isLenient is set if AWS has resources that Postern's service refuses. A refusal is then a note, not an error.
	isLenient bool
	// isNetwork is set for the kinds that are exported together.
	isNetwork bool
	exports   []export
}

// source recognizes the output of a command by a top-level key, whose value is one resource or a list of them.
type source struct {
	key string
	// isWhole is set if the document that has the key is itself the resource.
	isWhole bool
	// inner names the member of each list item that is the resource.
	inner string
	// sibling names another top-level key that belongs to the resource.
	sibling string
}

// export is a read-only command of the AWS CLI. In its strings, {id} stands for what identifies the resource, which for
// the network is a VPC's ID.
type export struct {
	// file is the name of the output, without an extension.
	file string
	// all is the command if no ID is known, and one is the command for an ID. Either may be empty.
	all, one string
}

// inVPC returns the export of an EC2 command. filter is the start of the argument that selects a VPC.
func inVPC(name, filter string) []export {
	command := "ec2 describe-" + name
	return []export{{name, command, command + " " + filter + ",Values={id}"}}
}

const (
	byVPC              = "--filters Name=vpc-id"
	endpointInterfaces = "ec2 describe-network-interfaces --filters Name=interface-type,Values=vpc_endpoint"
	roleDetails        = "iam get-account-authorization-details --filter Role LocalManagedPolicy AWSManagedPolicy"
)

func blank[T any]() any { return new(T) }

// kinds lists all kinds in the order in which they are created.
var kinds = []*kind{
	vpcs, vpcAttributes, subnets, internetGateways, natGateways, peerings, routeTables, networkACLs, securityGroups,
	prefixLists, interfaces, endpoints, hostedZones, zoneTags, recordSets, certificates, policies, rolePolicies, roles,
	layers, parameters,
}

var (
	vpcs = &kind{
		noun: "VPC", ec2: ec2kind.VPC, blank: blank[vpc], isNetwork: true,
		printed: []string{"State"},
		sources: []source{{key: "Vpcs"}}, idMembers: []string{"VpcId"},
		exports: inVPC("vpcs", byVPC),
	}
	vpcAttributes = &kind{
		noun: "VPC attribute", blank: blank[vpcAttribute], isNetwork: true, isDetail: true,
		sources:   []source{{key: "EnableDnsSupport", isWhole: true}, {key: "EnableDnsHostnames", isWhole: true}},
		idMembers: []string{"VpcId"},
		exports: []export{
			{file: "dns-support", one: "ec2 describe-vpc-attribute --vpc-id {id} --attribute enableDnsSupport"},
			{file: "dns-hostnames", one: "ec2 describe-vpc-attribute --vpc-id {id} --attribute enableDnsHostnames"},
		},
	}
	subnets = &kind{
		noun: "subnet", ec2: ec2kind.Subnet, blank: blank[subnet], isNetwork: true,
		printed: []string{"State"},
		sources: []source{{key: "Subnets"}}, idMembers: []string{"SubnetId"},
		exports: inVPC("subnets", byVPC),
	}
	internetGateways = &kind{
		noun: "internet gateway", ec2: ec2kind.InternetGateway, blank: blank[internetGateway], isNetwork: true,
		printed: []string{"OwnerId", "Tags"},
		sources: []source{{key: "InternetGateways"}}, idMembers: []string{"InternetGatewayId"},
		exports: inVPC("internet-gateways", "--filters Name=attachment.vpc-id"),
	}
	natGateways = &kind{
		noun: "NAT gateway", ec2: ec2kind.NATGateway, blank: blank[natGateway], isNetwork: true,
		printed: []string{"State"},
		sources: []source{{key: "NatGateways"}}, idMembers: []string{"NatGatewayId"},
		exports: inVPC("nat-gateways", "--filter Name=vpc-id"),
	}
	peerings = &kind{
		noun: "peering connection", ec2: ec2kind.VPCPeeringConnection, blank: blank[peering], isNetwork: true,
		printed: []string{"Status"},
		sources: []source{{key: "VpcPeeringConnections"}}, idMembers: []string{"VpcPeeringConnectionId"},
		exports: []export{{file: "peering-connections", all: "ec2 describe-vpc-peering-connections"}},
	}
	routeTables = &kind{
		noun: "route table", ec2: ec2kind.RouteTable, blank: blank[routeTable], isNetwork: true,
		printed: []string{"PropagatingVgws"},
		sources: []source{{key: "RouteTables"}}, idMembers: []string{"RouteTableId"},
		exports: inVPC("route-tables", byVPC),
	}
	networkACLs = &kind{
		noun: "network ACL", ec2: ec2kind.NetworkACL, blank: blank[networkACL], isNetwork: true,
		printed: []string{"IsDefault", "Associations", "Entries"},
		sources: []source{{key: "NetworkAcls"}}, idMembers: []string{"NetworkAclId"},
		exports: inVPC("network-acls", byVPC),
	}
	securityGroups = &kind{
		noun: "security group", ec2: ec2kind.SecurityGroup, blank: blank[securityGroup], isNetwork: true,
		printed: []string{"OwnerId", "Description", "IpPermissionsEgress"},
		sources: []source{{key: "SecurityGroups"}}, idMembers: []string{"GroupId"},
		exports: inVPC("security-groups", byVPC),
	}
	prefixLists = &kind{
		noun: "prefix list", blank: blank[prefixList], isDetail: true,
		sources: []source{{key: "PrefixLists"}}, idMembers: []string{"PrefixListId"},
	}
	interfaces = &kind{
		noun: "network interface", blank: blank[networkInterface], isNetwork: true, isDetail: true,
		sources: []source{{key: "NetworkInterfaces"}}, idMembers: []string{"NetworkInterfaceId"},
		exports: []export{{"endpoint-interfaces", endpointInterfaces, endpointInterfaces + " Name=vpc-id,Values={id}"}},
	}
	endpoints = &kind{
		noun: "VPC endpoint", ec2: ec2kind.VPCEndpoint, blank: blank[endpoint], isNetwork: true,
		printed: []string{"State"},
		sources: []source{{key: "VpcEndpoints"}}, idMembers: []string{"VpcEndpointId"},
		exports: inVPC("vpc-endpoints", byVPC),
	}
	hostedZones = &kind{
		noun: "hosted zone", blank: blank[hostedZone], isGlobal: true,
		printed: []string{"CallerReference"},
		sources: []source{{key: "HostedZones"}, {key: "HostedZone", sibling: "VPCs"}}, idMembers: []string{"Id"},
		exports: []export{
			{"zone", "route53 list-hosted-zones", "route53 get-hosted-zone --id {id}"},
			{file: "records", one: "route53 list-resource-record-sets --hosted-zone-id {id}"},
		},
	}
	zoneTags = &kind{
		noun: "tag set", blank: blank[zoneTagSet], isGlobal: true, isDetail: true,
		sources: []source{{key: "ResourceTagSet"}, {key: "ResourceTagSets"}}, idMembers: []string{"ResourceId"},
	}
	recordSets = &kind{
		noun: "record set", blank: blank[recordList], isGlobal: true, isDetail: true,
		sources: []source{{key: "ResourceRecordSets", isWhole: true}},
	}
	certificates = &kind{
		noun: "certificate", blank: blank[certificate],
		printed: []string{"Status"},
		sources: []source{{key: "CertificateSummaryList"}, {key: "Certificate"}}, idMembers: []string{"CertificateArn"},
		exports: []export{{"certificate", "acm list-certificates", "acm describe-certificate --certificate-arn {id}"}},
	}
	policies = &kind{
		noun: "managed policy", blank: blank[managedPolicy], isGlobal: true, isDetail: true,
		sources: []source{{key: "Policies"}}, idMembers: []string{"Arn"},
	}
	rolePolicies = &kind{
		noun: "inline policy", blank: blank[rolePolicy], isGlobal: true, isDetail: true,
		sources: []source{{key: "PolicyDocument", isWhole: true}},
	}
	roles = &kind{
		noun: "role", blank: blank[role], isGlobal: true, isLenient: true,
		sources: []source{{key: "RoleDetailList"}, {key: "Roles"}, {key: "Role"}}, idMembers: []string{"RoleName", "Arn"},
		exports: []export{{
			"role", roleDetails, roleDetails + ` --query "{RoleDetailList: RoleDetailList[?RoleName=='{id}'], Policies: Policies}"`,
		}},
	}
	layers = &kind{
		noun: "layer version", blank: blank[layer],
		printed: []string{"CreatedDate"},
		sources: []source{
			{key: "LayerVersions"}, {key: "Layers", inner: "LatestMatchingVersion"}, {key: "LayerVersionArn", isWhole: true},
		},
		idMembers: []string{"LayerVersionArn"},
		exports:   []export{{"layer", "lambda list-layers", "lambda list-layer-versions --layer-name {id}"}},
	}
	parameters = &kind{
		noun: "SSM parameter", blank: blank[parameter],
		printed: []string{"Version"},
		sources: []source{{key: "Parameters"}, {key: "Parameter"}}, idMembers: []string{"Name"},
		exports: []export{{file: "parameter", one: "ssm get-parameter --name {id}"}},
	}
	// parameterPaths only serves for advice. Its export prints parameters.
	parameterPaths = &kind{
		noun:    "SSM parameter below",
		exports: []export{{file: "parameters", one: "ssm get-parameters-by-path --recursive --path {id}"}},
	}
)
