package resource

import (
	"strings"
)

// row says how the resources of a type are made, changed and removed. Most of it follows from AWS's
// own names: AWS::EC2::Subnet has the operations CreateSubnet, UpdateSubnet and DeleteSubnet of EC2,
// and each gets what it takes of the properties. See step.go.
type row struct {
	// id is the member by which requests name a resource, if it isn't the property name.
	id string
	// ref is what Ref gives, if it isn't that: {Property} and {member_of_the_answer} in a text.
	ref  string
	noun string // by which operations call the type, if not by its own name
	// name is the property with the name. It gets one of at most longest characters if the
	// template has none.
	name    string
	longest int
	lower   bool   // its names have no capitals
	scoped  bool   // its name is unique only in another resource
	iam     bool   // stacks with it need a capability
	tag     string // what EC2 calls the type in requests with tags
	// read is the operation that describes one, and where in the answer it does. Types without it
	// can't be imported, and their drift is not checked.
	read string
	// sole resources can't be there beside their replacements, so update removes them first.
	sole bool
	// put resources are settings of another one: to make one that exists overwrites it.
	put  bool
	wait bool // making and removing one goes on after the answer
	// idle lists the properties that have no effect in Postern. Events name them.
	idle []string
	// allIdle means that no property has an effect, except the name and the tags.
	allIdle bool
	// usual are the members of requests that a template need not give.
	usual values

	// These replace the usual operations.
	create, update, remove func(*Step)
	// begin and finish do what else there is to do before and after an update, also the one that follows create.
	begin, finish func(*Step)
	// apart lists the properties that the create and update operations do not set.
	apart []separate
}

// separate describes a property that is set separately from the rest of its resource.
type separate struct {
	property string
	// set and unset are the operations that add and remove a value. For a list, they are called once per element. If
	// set is empty, one of the row's functions handles the property, or nothing does.
	set, unset string
	// member is the request member that receives the value. If member is empty, the member with the property's name
	// receives it. If the request has no such member, the value's own fields become members of the request.
	member string
}

// rows has all types that a stack can have.
var rows = map[string]row{
	"AWS::ApiGateway::Account": {create: nameOnly, remove: nothing},
	"AWS::ApiGateway::ApiKey": {
		id:      "ApiKey",
		name:    "Name",
		longest: 1024,
		read:    "GetApiKey",
		usual:   values{"IncludeValue": true},
	},
	"AWS::ApiGateway::Authorizer":      {id: "AuthorizerId", read: "GetAuthorizer"},
	"AWS::ApiGateway::BasePathMapping": {ref: "{DomainName}|{BasePath}"},
	"AWS::ApiGateway::BasePathMappingV2": {
		ref:   "{DomainNameArn}/basepathmappings/{base_path}",
		noun:  "BasePathMapping",
		apart: []separate{{property: "DomainNameArn"}},
	},
	"AWS::ApiGateway::ClientCertificate": {
		id:     "ClientCertificateId",
		create: making("GenerateClientCertificate"),
	},
	"AWS::ApiGateway::Deployment": {
		id:     "DeploymentId",
		read:   "GetDeployment",
		create: createDeployment,
		finish: deploymentStage,
		remove: removeDeployment,
		apart:  []separate{{property: "StageName"}, {property: "StageDescription"}},
	},
	"AWS::ApiGateway::DocumentationPart":           {id: "DocumentationPartId"},
	"AWS::ApiGateway::DocumentationVersion":        {ref: "{DocumentationVersion}|{RestApiId}"},
	"AWS::ApiGateway::DomainName":                  {ref: "{DomainName}", usual: values{"SecurityPolicy": "TLS_1_2"}},
	"AWS::ApiGateway::DomainNameAccessAssociation": {id: "DomainNameAccessAssociationArn"},
	"AWS::ApiGateway::DomainNameV2": {
		id:    "DomainNameArn",
		noun:  "DomainName",
		usual: values{"SecurityPolicy": "TLS_1_2"},
	},
	"AWS::ApiGateway::GatewayResponse": {
		ref:    "{RestApiId}|{ResponseType}",
		put:    true,
		create: making("PutGatewayResponse"),
		update: calling("PutGatewayResponse"),
	},
	"AWS::ApiGateway::Method": {
		ref:    "{RestApiId}|{ResourceId}|{HttpMethod}",
		read:   "GetMethod",
		create: createMethod,
		update: again,
		usual:  values{"AuthorizationType": "NONE"},
	},
	"AWS::ApiGateway::Model": {
		id:      "ModelName",
		ref:     "{Name}",
		name:    "Name",
		longest: 128,
		scoped:  true,
		read:    "GetModel",
		usual:   values{"Schema": values{}},
	},
	"AWS::ApiGateway::RequestValidator": {
		id:      "RequestValidatorId",
		name:    "Name",
		longest: 128,
		read:    "GetRequestValidator",
	},
	"AWS::ApiGateway::Resource": {id: "ResourceId", read: "GetResource"},
	"AWS::ApiGateway::RestApi": {
		id:      "RestApiId",
		name:    "Name",
		longest: 1024,
		read:    "GetRestApi",
		create:  createAPI,
		update:  updateAPI,
		apart: []separate{
			{property: "Mode"},
			{property: "FailOnWarnings"},
			{property: "Parameters"},
			{property: "CloneFrom"},
		},
	},
	"AWS::ApiGateway::Stage": {
		id:    "StageName",
		read:  "GetStage",
		usual: values{"StageName": "default"},
	},
	"AWS::ApiGateway::UsagePlan": {
		id:      "UsagePlanId",
		name:    "UsagePlanName",
		longest: 1024,
		read:    "GetUsagePlan",
		begin:   beginPlan,
		remove:  removePlan,
	},
	"AWS::ApiGateway::UsagePlanKey": {ref: "{KeyId}:{UsagePlanId}"},
	"AWS::ApiGateway::VpcLink":      {id: "VpcLinkId"},

	"AWS::CDK::Metadata":                       {create: nameOnly, update: nothing, remove: nothing},
	customResource:                             {create: custom("Create"), update: custom("Update"), remove: custom("Delete")},
	NestedStack:                                {longest: 128, create: createNested, update: updateNested, remove: removeNested},
	"AWS::CloudFormation::WaitCondition":       {create: awaitSignals, update: awaitSignals, remove: nothing},
	"AWS::CloudFormation::WaitConditionHandle": {create: createHandle, remove: nothing},

	"AWS::EC2::EIP": {
		id:     "AllocationId",
		ref:    "{public_ip}",
		tag:    "elastic-ip",
		idle:   []string{"InstanceId", "IpamPoolId", "PublicIpv4Pool", "TransferAddress"},
		create: making("AllocateAddress"),
		remove: releaseAddress,
	},
	"AWS::EC2::EgressOnlyInternetGateway": {
		id:  "EgressOnlyInternetGatewayId",
		tag: "egress-only-internet-gateway",
	},
	"AWS::EC2::FlowLog": {
		id:     "FlowLogId",
		tag:    "vpc-flow-log",
		create: createFlowLog,
		remove: calling("DeleteFlowLogs"),
	},
	"AWS::EC2::InternetGateway": {id: "InternetGatewayId", tag: "internet-gateway"},
	"AWS::EC2::NatGateway": {
		id:   "NatGatewayId",
		tag:  "natgateway",
		read: "DescribeNatGateways nat_gateways",
		wait: true,
		idle: []string{"MaxDrainDurationSeconds"},
	},
	"AWS::EC2::NetworkAcl": {id: "NetworkAclId", tag: "network-acl"},
	"AWS::EC2::NetworkAclEntry": {
		ref:    "{NetworkAclId}|{RuleNumber}|{Egress}",
		update: calling("ReplaceNetworkAclEntry"),
		usual:  values{"Egress": false},
	},
	"AWS::EC2::PrefixList": {
		id:     "PrefixListId",
		noun:   "ManagedPrefixList",
		tag:    "prefix-list",
		create: createPrefixList,
		update: updatePrefixList,
	},
	"AWS::EC2::Route": {
		ref:    "{RouteTableId}|{DestinationCidrBlock}{DestinationIpv6CidrBlock}{DestinationPrefixListId}",
		finish: routeAttributes,
		update: again,
	},
	"AWS::EC2::RouteTable": {id: "RouteTableId", tag: "route-table"},
	"AWS::EC2::SecurityGroup": {
		id:      "GroupId",
		name:    "GroupName",
		longest: 255,
		tag:     "security-group",
		create:  createGroup,
		begin:   beginGroup,
		apart:   rulesOfGroups,
	},
	"AWS::EC2::SecurityGroupEgress":  {create: createEgress, update: describeRule, remove: removeRule},
	"AWS::EC2::SecurityGroupIngress": {create: createRule, update: describeRule, remove: removeRule},
	"AWS::EC2::Subnet": {
		id:     "SubnetId",
		tag:    "subnet",
		read:   "DescribeSubnets subnets",
		finish: subnetBlock,
		apart: []separate{
			{property: "MapPublicIpOnLaunch", set: "ModifySubnetAttribute"},
			{property: "Ipv6CidrBlock"},
		},
		idle: idleOfSubnets,
	},
	"AWS::EC2::SubnetNetworkAclAssociation": {
		id:     "AssociationId",
		sole:   true,
		create: associateACL,
		update: updateACL,
		remove: dissociateACL,
	},
	"AWS::EC2::SubnetRouteTableAssociation": {
		id:     "AssociationId",
		sole:   true,
		create: making("AssociateRouteTable"),
		update: again,
		remove: calling("DisassociateRouteTable"),
	},
	"AWS::EC2::VPC": {
		id:     "VpcId",
		tag:    "vpc",
		read:   "DescribeVpcs vpcs",
		finish: vpcAttributes,
		apart: []separate{
			{property: "EnableDnsSupport", set: "ModifyVpcAttribute"},
			{property: "EnableDnsHostnames", set: "ModifyVpcAttribute"},
		},
		idle: []string{"Ipv4IpamPoolId", "VpcEncryptionControl"},
	},
	"AWS::EC2::VPCCidrBlock": {
		id:     "AssociationId",
		create: createBlock,
		remove: calling("DisassociateVpcCidrBlock"),
	},
	"AWS::EC2::VPCEndpoint": {
		id:     "VpcEndpointId",
		tag:    "vpc-endpoint",
		read:   "DescribeVpcEndpoints vpc_endpoints",
		wait:   true,
		create: createEndpoint,
		update: updateEndpoint,
		finish: endpointAttributes,
		remove: calling("DeleteVpcEndpoints"),
		usual:  values{"PrivateDnsEnabled": false},
	},
	"AWS::EC2::VPCGatewayAttachment": {sole: true, create: attach, update: again, remove: detach},
	"AWS::EC2::VPCPeeringConnection": {
		id:     "VpcPeeringConnectionId",
		tag:    "vpc-peering-connection",
		create: peer,
		idle:   []string{"AssumeRoleRegion", "PeerRoleArn", "VpcPeeringConnectionOptions"},
	},
	"AWS::EC2::VPNGateway": {id: "VpnGatewayId", tag: "vpn-gateway"},

	"AWS::ECR::Repository": {name: "RepositoryName", longest: 256, lower: true, allIdle: true},

	"AWS::IAM::Group": {
		name:    "GroupName",
		longest: 128,
		iam:     true,
		update:  movePath,
		apart:   policiesOfGroups,
		remove:  release,
	},
	"AWS::IAM::InstanceProfile": {
		name:    "InstanceProfileName",
		longest: 128,
		iam:     true,
		apart: []separate{
			{
				property: "Roles",
				set:      "AddRoleToInstanceProfile",
				unset:    "RemoveRoleFromInstanceProfile",
				member:   "RoleName",
			},
		},
		remove: release,
	},
	"AWS::IAM::ManagedPolicy": {
		id:      "PolicyArn",
		ref:     "{arn}",
		noun:    "Policy",
		name:    "ManagedPolicyName",
		longest: 128,
		iam:     true,
		finish:  managedPolicy,
		apart:   holdersOfPolicies,
		remove:  release,
	},
	"AWS::IAM::Policy": {
		iam:    true,
		create: createInline,
		update: nothing,
		apart:  holdersOfInline,
		remove: unset,
	},
	"AWS::IAM::Role": {
		name:    "RoleName",
		longest: 64,
		iam:     true,
		read:    "GetRole role",
		apart:   policiesOfRoles,
		remove:  release,
	},
	"AWS::IAM::User": {
		name:    "UserName",
		longest: 64,
		iam:     true,
		update:  movePath,
		apart:   policiesOfUsers,
		idle:    []string{"LoginProfile"},
		remove:  release,
	},

	"AWS::Lambda::Alias": {
		ref:   "{alias_arn}",
		apart: provisioned,
		idle:  []string{"RoutingConfig"},
	},
	"AWS::Lambda::EventInvokeConfig": {
		ref:    "{FunctionName}|{Qualifier}",
		noun:   "FunctionEventInvokeConfig",
		put:    true,
		create: making("PutFunctionEventInvokeConfig"),
		update: calling("PutFunctionEventInvokeConfig"),
	},
	"AWS::Lambda::Function": {
		name:    "FunctionName",
		longest: 64,
		read:    "GetFunctionConfiguration",
		create:  createFunction,
		update:  updateFunction,
		apart: []separate{
			{property: "ReservedConcurrentExecutions", set: "PutFunctionConcurrency", unset: "DeleteFunctionConcurrency"},
			{property: "CodeSigningConfigArn"},
			{property: "PackageType"},
		},
		idle: idleOfFunctions,
	},
	"AWS::Lambda::LayerVersion": {
		ref:     "{layer_version_arn}",
		name:    "LayerName",
		longest: 140,
		create:  publishLayer,
		remove:  removeLayer,
	},
	"AWS::Lambda::Permission": {
		id:     "StatementId",
		create: permit,
		remove: calling("RemovePermission"),
	},
	"AWS::Lambda::Url": {ref: "{function_arn}", noun: "FunctionUrlConfig"},
	"AWS::Lambda::Version": {
		ref:    "{function_arn}",
		create: making("PublishVersion"),
		apart:  provisioned,
		idle:   []string{"FunctionScalingConfig", "RuntimePolicy"},
		remove: calling("DeleteFunction"),
	},

	"AWS::Logs::LogGroup": {
		name:    "LogGroupName",
		longest: 512,
		read:    "DescribeLogGroups log_groups",
		finish:  groupAttributes,
		apart: []separate{
			{property: "RetentionInDays", set: "PutRetentionPolicy", unset: "DeleteRetentionPolicy"},
		},
		idle: idleOfLogGroups,
	},
	"AWS::Logs::LogStream": {name: "LogStreamName", longest: 512},

	"AWS::Route53::HostedZone": {
		id:     "Id",
		create: createZone,
		update: describeZone,
		apart: []separate{
			{property: "VPCs", set: "AssociateVPCWithHostedZone", unset: "DisassociateVPCFromHostedZone", member: "VPC"},
		},
		idle: []string{"DelegationSetId", "HostedZoneFeatures", "QueryLoggingConfig"},
	},
	"AWS::Route53::RecordSet": {
		ref:    "{Name}",
		create: createRecords,
		update: updateRecords,
		remove: removeRecords,
	},
	"AWS::Route53::RecordSetGroup": {create: createRecords, update: updateRecords, remove: removeRecords},

	"AWS::S3::Bucket": {
		id:      "Bucket",
		name:    "BucketName",
		longest: 63,
		lower:   true,
		finish:  bucketAttributes,
		allIdle: true,
	},
	"AWS::S3::BucketPolicy": {
		ref:    "{Bucket}",
		put:    true,
		create: putBucketPolicy,
		update: putBucketPolicy,
		remove: removeBucketPolicy,
	},

	"AWS::SSM::Parameter": {
		name:    "Name",
		longest: 2048,
		read:    "GetParameter parameter",
		create:  making("PutParameter"),
		update:  overwriteParameter,
	},
}

var (
	rulesOfGroups = []separate{
		{
			property: "SecurityGroupEgress",
			set:      "AuthorizeSecurityGroupEgress",
			unset:    "RevokeSecurityGroupEgress",
			member:   "IpPermissions",
		},
		{
			property: "SecurityGroupIngress",
			set:      "AuthorizeSecurityGroupIngress",
			unset:    "RevokeSecurityGroupIngress",
			member:   "IpPermissions",
		},
	}
	holdersOfPolicies = []separate{
		{property: "PolicyDocument"},
		{property: "Groups", set: "AttachGroupPolicy", unset: "DetachGroupPolicy", member: "GroupName"},
		{property: "Roles", set: "AttachRolePolicy", unset: "DetachRolePolicy", member: "RoleName"},
		{property: "Users", set: "AttachUserPolicy", unset: "DetachUserPolicy", member: "UserName"},
	}
	holdersOfInline = []separate{
		{property: "Groups", set: "PutGroupPolicy", unset: "DeleteGroupPolicy", member: "GroupName"},
		{property: "Roles", set: "PutRolePolicy", unset: "DeleteRolePolicy", member: "RoleName"},
		{property: "Users", set: "PutUserPolicy", unset: "DeleteUserPolicy", member: "UserName"},
	}
	policiesOfRoles = []separate{
		{property: "AssumeRolePolicyDocument", set: "UpdateAssumeRolePolicy", member: "PolicyDocument"},
		{property: "PermissionsBoundary", set: "PutRolePermissionsBoundary", unset: "DeleteRolePermissionsBoundary"},
		{property: "ManagedPolicyArns", set: "AttachRolePolicy", unset: "DetachRolePolicy", member: "PolicyArn"},
		{property: "Policies", set: "PutRolePolicy", unset: "DeleteRolePolicy"},
	}
	policiesOfGroups = []separate{
		{property: "ManagedPolicyArns", set: "AttachGroupPolicy", unset: "DetachGroupPolicy", member: "PolicyArn"},
		{property: "Policies", set: "PutGroupPolicy", unset: "DeleteGroupPolicy"},
	}
	policiesOfUsers = []separate{
		{property: "Groups", set: "AddUserToGroup", unset: "RemoveUserFromGroup", member: "GroupName"},
		{property: "PermissionsBoundary", set: "PutUserPermissionsBoundary", unset: "DeleteUserPermissionsBoundary"},
		{property: "ManagedPolicyArns", set: "AttachUserPolicy", unset: "DetachUserPolicy", member: "PolicyArn"},
		{property: "Policies", set: "PutUserPolicy", unset: "DeleteUserPolicy"},
	}
	provisioned = []separate{
		{
			property: "ProvisionedConcurrencyConfig",
			set:      "PutProvisionedConcurrencyConfig",
			unset:    "DeleteProvisionedConcurrencyConfig",
		},
	}

	idleOfSubnets = []string{
		"AssignIpv6AddressOnCreation", "EnableDns64", "EnableLniAtDeviceIndex", "Ipv4IpamPoolId",
		"Ipv6IpamPoolId", "Ipv6Native", "Ipv6NetmaskLength", "OutpostArn", "PrivateDnsNameOptionsOnLaunch",
	}
	idleOfFunctions = []string{
		"CapacityProviderConfig", "DurableConfig", "FunctionScalingConfig", "PublishToLatestPublished",
		"RecursiveLoop", "RuntimeManagementConfig", "TenancyConfig",
	}
	idleOfLogGroups = []string{
		"BearerTokenAuthenticationEnabled", "DataProtectionPolicy", "DeletionProtectionEnabled",
		"FieldIndexPolicies", "KmsKeyId", "LogGroupClass", "ResourcePolicyDocument",
	}
)

// otherNames are the properties that operations call otherwise.
var otherNames = map[string]string{
	"AccessLogSetting": "AccessLogSettings", "ApiKeySourceType": "ApiKeySource", "BucketName": "Bucket", "CanarySetting": "CanarySettings",
	"CloudWatchRoleArn": "CloudwatchRoleArn", "Icmp": "IcmpTypeCode", "Id": "DomainNameId", "ManagedPolicyName": "PolicyName", "RestApiId": "RestapiId",
	"TargetFunctionArn": "FunctionName", "UsagePlanName": "Name",
}

// initials are the values that resources have without a property, by its plainName, where those
// aren't empty, false or 0.
var initials = values{
	"apikeysource": "HEADER", "minimumcompressionsize": "", "schema": "{}", "ipaddresstype": "ipv4", "authtype": "custom", "authorizerresultttlinseconds": "300",
	"maxsessionduration": "3600", "enablednssupport": true, "timeout": "3", "memorysize": "128", "architectures": []any{"x86_64"}, "invokemode": "BUFFERED",
	"tracingconfig": values{"Mode": "PassThrough"}, "ephemeralstorage": values{"Size": "512"}, "snapstart": values{"ApplyOn": "None"},
}

// IsCustom reports whether a function makes the resources of a type.
func IsCustom(kind string) bool { return strings.HasPrefix(kind, "Custom::") || kind == customResource }

// IsSupported reports whether a stack can have resources of a type.
func IsSupported(kind string) bool {
	_, known := rows[kind]
	return known || IsCustom(kind)
}

// IsImportable reports whether a stack can adopt resources of a type.
func IsImportable(kind string) bool {
	return rows[kind].read != "" && rows[kind].id+rows[kind].name != ""
}

// Capability returns the one that a stack with a resource needs, "" if none.
func Capability(kind string, properties values) string {
	switch row := rows[kind]; {
	case !row.iam:
		return ""
	case properties[row.name] != nil:
		return "CAPABILITY_NAMED_IAM"
	}
	return "CAPABILITY_IAM"
}

// rowOf returns the row of a type. One that Postern can't have is left out, in stacks that ask for that.
func rowOf(kind string) row {
	if IsCustom(kind) {
		kind = customResource
	}
	if row, ok := rows[kind]; ok {
		return row
	}
	return leftOutRow
}
