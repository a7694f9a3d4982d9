package policy

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// serviceActions are the actions of a service that Postern implements.
type serviceActions struct {
	service string
	// complete is true if names lists every action of the service. Otherwise it lists only the actions that
	// Postern checks, and AWS has more.
	complete bool
	names    []string
}

// knownActions is used to recognize misspelt actions. The list for API Gateway follows AWS's Service
// Authorization Reference; other operations are added as Postern implements them. sts:AssumeRoot is listed
// so that it is not taken for a misspelling of sts:AssumeRole.
var knownActions = []serviceActions{
	{"apigateway", true, strings.Fields(`
		AddCertificateToDomain CreateAccessAssociation CreatePortal CreatePortalProduct CreateProductPage CreateProductRestEndpointPage
		CreateRoutingRule DELETE DeletePortal DeletePortalProduct DeletePortalProductSharingPolicy DeleteProductPage
		DeleteProductRestEndpointPage DeleteRoutingRule DisablePortal GET GetPortal GetPortalProduct GetPortalProductSharingPolicy
		GetProductPage GetProductRestEndpointPage GetRoutingRule ListPortalProducts ListPortals ListProductPages
		ListProductRestEndpointPages ListRoutingRules PATCH POST PUT PreviewPortal PublishPortal PutPortalProductSharingPolicy
		RejectAccessAssociation RemoveCertificateFromDomain SetWebACL UpdateDomainNameManagementPolicy UpdateDomainNamePolicy UpdatePortal
		UpdatePortalProduct UpdateProductPage UpdateProductRestEndpointPage UpdateRestApiPolicy UpdateRoutingRule`)},
	{"execute-api", true, strings.Fields(`
		InvalidateCache Invoke ManageConnections`)},
	{"postern", true, strings.Fields(`
		AddPeer AdvanceDns CheckFlows ClearDnsFaults CreateAccount CreateConsoleLink CreateInstanceSession
		EnsureClient EnsureFunctionSession ExplainConnection
		ExplainDecision ExplainName FollowDnsChanges GetCanaryCounts GetSettings GetTraffic HashState KeepServer
		ListAccounts ListAuditEvents ListCertificates ListDecisions ListDnsChanges ListDnsFaults
		ListFlows ListLabels ListPeers ListServers ListWarnings LoadExisting ReadLogs ReadRequests ReportFlows
		RecoverTargets RegisterPlaces RemovePeer RemovePlace RemoveServer Reset RevokeCertificate RouteFunctionCall SaveSnapshot
		SetDnsFault Status TransferLeader TryPolicy UpdateSettings UseConsoleLink Wait WatchOutages`)},
	{"ec2", false, strings.Fields(`
		AcceptTransitGatewayPeeringAttachment
		AcceptTransitGatewayVpcAttachment AcceptVpcPeeringConnection AllocateAddress AssignIpv6Addresses AssignPrivateIpAddresses
		AssociateAddress AssociateDhcpOptions AssociateIamInstanceProfile AssociateRouteTable AssociateSubnetCidrBlock
		AssociateTransitGatewayRouteTable AssociateVpcCidrBlock AttachInternetGateway AttachNetworkInterface AttachVpnGateway
		AuthorizeSecurityGroupEgress AuthorizeSecurityGroupIngress CreateCustomerGateway CreateDefaultSubnet CreateDefaultVpc
		CreateDhcpOptions CreateEgressOnlyInternetGateway CreateFlowLogs CreateInstanceConnectEndpoint CreateInternetGateway CreateKeyPair
		CreateLaunchTemplate CreateLaunchTemplateVersion CreateManagedPrefixList CreateNatGateway CreateNetworkAcl CreateNetworkAclEntry
		CreateNetworkInterface CreateRoute CreateRouteTable CreateSecurityGroup CreateSubnet CreateTags CreateTransitGateway
		CreateTransitGatewayPeeringAttachment
		CreateTransitGatewayRoute CreateTransitGatewayRouteTable CreateTransitGatewayVpcAttachment CreateVpc
		CreateVpcBlockPublicAccessExclusion CreateVpcEndpoint CreateVpcPeeringConnection CreateVpnGateway DeleteCustomerGateway
		DeleteDhcpOptions DeleteEgressOnlyInternetGateway DeleteFlowLogs DeleteInstanceConnectEndpoint DeleteInternetGateway DeleteKeyPair
		DeleteLaunchTemplate DeleteManagedPrefixList DeleteNatGateway DeleteNetworkAcl DeleteNetworkAclEntry DeleteNetworkInterface
		DeleteRoute DeleteRouteTable DeleteSecurityGroup DeleteSubnet DeleteTags DeleteTransitGateway
		DeleteTransitGatewayPeeringAttachment DeleteTransitGatewayRoute
		DeleteTransitGatewayRouteTable DeleteTransitGatewayVpcAttachment DeleteVpc DeleteVpcBlockPublicAccessExclusion DeleteVpcEndpoints
		DeleteVpcPeeringConnection DeleteVpnGateway DescribeAccountAttributes DescribeAddresses DescribeAddressesAttribute
		DescribeAvailabilityZones DescribeCustomerGateways DescribeDhcpOptions DescribeEgressOnlyInternetGateways DescribeFlowLogs
		DescribeIamInstanceProfileAssociations DescribeImages DescribeInstanceAttribute DescribeInstanceConnectEndpoints
		DescribeInstanceCreditSpecifications DescribeInstanceStatus DescribeInstanceTypes DescribeInstances DescribeInternetGateways
		DescribeKeyPairs DescribeLaunchTemplateVersions DescribeLaunchTemplates DescribeManagedPrefixLists DescribeNatGateways
		DescribeNetworkAcls DescribeNetworkInterfaces DescribePrefixLists DescribeRegions DescribeRouteTables DescribeSecurityGroupRules
		DescribeSecurityGroups DescribeSubnets DescribeTags DescribeTransitGatewayAttachments
		DescribeTransitGatewayPeeringAttachments DescribeTransitGatewayRouteTables
		DescribeTransitGatewayVpcAttachments DescribeTransitGateways DescribeVolumes DescribeVpcAttribute
		DescribeVpcBlockPublicAccessExclusions DescribeVpcBlockPublicAccessOptions DescribeVpcEndpointServices DescribeVpcEndpoints
		DescribeVpcPeeringConnections DescribeVpcs DescribeVpnGateways DetachInternetGateway DetachNetworkInterface DetachVpnGateway
		DisableTransitGatewayRouteTablePropagation DisableVgwRoutePropagation DisassociateAddress DisassociateIamInstanceProfile
		DisassociateRouteTable DisassociateSubnetCidrBlock DisassociateTransitGatewayRouteTable DisassociateVpcCidrBlock
		EnableTransitGatewayRouteTablePropagation EnableVgwRoutePropagation GetManagedPrefixListEntries
		GetTransitGatewayAttachmentPropagations GetTransitGatewayRouteTableAssociations GetTransitGatewayRouteTablePropagations
		ImportKeyPair ModifyInstanceAttribute ModifyInstanceCreditSpecification ModifyInstanceMetadataOptions ModifyLaunchTemplate
		ModifyManagedPrefixList ModifyNetworkInterfaceAttribute ModifySecurityGroupRules ModifySubnetAttribute ModifyTransitGateway
		ModifyTransitGatewayVpcAttachment ModifyVpcAttribute ModifyVpcBlockPublicAccessExclusion ModifyVpcBlockPublicAccessOptions
		ModifyVpcEndpoint ModifyVpcPeeringConnectionOptions MonitorInstances RebootInstances RejectTransitGatewayVpcAttachment
		RejectVpcPeeringConnection ReleaseAddress ReplaceIamInstanceProfileAssociation ReplaceNetworkAclAssociation ReplaceNetworkAclEntry
		ReplaceRoute ReplaceRouteTableAssociation ReplaceTransitGatewayRoute RevokeSecurityGroupEgress RevokeSecurityGroupIngress
		RunInstances SearchTransitGatewayRoutes StartInstances StopInstances TerminateInstances UnassignIpv6Addresses
		UnassignPrivateIpAddresses UnmonitorInstances UpdateSecurityGroupRuleDescriptionsEgress UpdateSecurityGroupRuleDescriptionsIngress
		CreateSubnetCidrReservation CreateVpcEndpointConnectionNotification DeleteSubnetCidrReservation
		DeleteVpcEndpointConnectionNotifications DescribeVpcEndpointConnectionNotifications DisableEbsEncryptionByDefault
		DisableImageBlockPublicAccess DisableSerialConsoleAccess DisableSnapshotBlockPublicAccess EnableEbsEncryptionByDefault
		EnableImageBlockPublicAccess EnableSerialConsoleAccess EnableSnapshotBlockPublicAccess GetEbsDefaultKmsKeyId
		GetEbsEncryptionByDefault GetImageBlockPublicAccessState GetSerialConsoleAccessStatus GetSnapshotBlockPublicAccessState
		GetSubnetCidrReservations ModifyEbsDefaultKmsKeyId ModifyVpcEndpointConnectionNotification ResetEbsDefaultKmsKeyId`)},
	{"iam", false, strings.Fields(`
		AddClientIDToOpenIDConnectProvider AddRoleToInstanceProfile AddUserToGroup AttachGroupPolicy AttachRolePolicy AttachUserPolicy
		CreateAccessKey CreateAccountAlias CreateGroup CreateInstanceProfile CreateOpenIDConnectProvider CreatePolicy CreatePolicyVersion
		CreateRole CreateSAMLProvider CreateUser CreateVirtualMFADevice DeactivateMFADevice DeleteAccessKey DeleteAccountAlias
		DeleteAccountPasswordPolicy DeleteGroup DeleteGroupPolicy DeleteInstanceProfile DeleteLoginProfile DeleteOpenIDConnectProvider
		DeletePolicy DeletePolicyVersion DeleteRole DeleteRolePermissionsBoundary DeleteRolePolicy DeleteSAMLProvider DeleteUser
		DeleteUserPermissionsBoundary DeleteUserPolicy DeleteVirtualMFADevice DetachGroupPolicy DetachRolePolicy DetachUserPolicy
		EnableMFADevice GetAccountPasswordPolicy GetGroup GetGroupPolicy GetInstanceProfile GetLoginProfile GetMFADevice
		GetOpenIDConnectProvider GetPolicy GetPolicyVersion GetRole GetRolePolicy GetSAMLProvider GetUser GetUserPolicy ListAccessKeys
		ListAccountAliases ListAttachedGroupPolicies ListAttachedRolePolicies ListAttachedUserPolicies ListEntitiesForPolicy ListGroupPolicies
		ListGroups ListGroupsForUser ListInstanceProfileTags ListInstanceProfiles ListInstanceProfilesForRole ListMFADeviceTags ListMFADevices
		ListOpenIDConnectProviderTags ListOpenIDConnectProviders ListPolicies ListPolicyTags ListPolicyVersions ListRolePolicies ListRoleTags
		ListRoles ListSAMLProviderTags ListSAMLProviders ListSSHPublicKeys ListServiceSpecificCredentials ListSigningCertificates
		ListUserPolicies ListUserTags ListUsers ListVirtualMFADevices PutGroupPolicy PutRolePermissionsBoundary PutRolePolicy
		PutUserPermissionsBoundary PutUserPolicy RemoveClientIDFromOpenIDConnectProvider RemoveRoleFromInstanceProfile RemoveUserFromGroup
		ResyncMFADevice SetDefaultPolicyVersion TagInstanceProfile TagMFADevice TagOpenIDConnectProvider TagPolicy TagRole TagSAMLProvider
		TagUser UntagInstanceProfile UntagMFADevice UntagOpenIDConnectProvider UntagPolicy UntagRole UntagSAMLProvider UntagUser UpdateAccessKey
		UpdateAccountPasswordPolicy UpdateAssumeRolePolicy UpdateGroup UpdateOpenIDConnectProviderThumbprint UpdateRole UpdateSAMLProvider
		UpdateUser`)},
	{"route53", false, strings.Fields(`
		AssociateVPCWithHostedZone ChangeResourceRecordSets ChangeTagsForResource CreateHostedZone CreateVPCAssociationAuthorization
		DeleteHostedZone DeleteVPCAssociationAuthorization DisassociateVPCFromHostedZone GetChange GetDNSSEC GetHostedZone
		GetHostedZoneCount ListHostedZones ListHostedZonesByName ListHostedZonesByVPC ListResourceRecordSets ListTagsForResource
		ListTagsForResources ListVPCAssociationAuthorizations TestDNSAnswer UpdateHostedZoneComment
		CreateHealthCheck CreateHealthCheckSource DeleteHealthCheck DeleteHealthCheckSource GetHealthCheck GetHealthCheckSource
		GetHealthCheckStatus ListHealthCheckSources ListHealthChecks ListHealthChecksBySource UpdateHealthCheck
		CreateQueryLoggingConfig DeleteQueryLoggingConfig GetQueryLoggingConfig ListQueryLoggingConfigs`)},
	{"sts", false, strings.Fields(`
		AssumeRole AssumeRoot GetCallerIdentity GetSessionToken SetSourceIdentity TagSession`)},
}

// maxTypos is the largest edit distance between a misspelt action or service and
// the name that was probably meant.
const maxTypos = 2

// explainUnknownAction explains why an action, which may contain wildcards, probably matches nothing: either it is
// misspelt, or it is missing from a service whose actions are all known. It returns "" for every other
// action, because AWS accepts any name.
func explainUnknownAction(text string) string {
	service, name, found := strings.Cut(text, ":")
	if !found || service == "*" {
		return ""
	}
	i := slices.IndexFunc(knownActions, func(s serviceActions) bool { return strings.EqualFold(s.service, service) })
	if i < 0 {
		if meant := mostSimilar(service, longServices); meant != "" {
			return "unknown service; did you mean " + meant + "?"
		}
		return ""
	}
	s := &knownActions[i]
	p := parsePattern(strings.ToLower(name), true, false)
	if slices.ContainsFunc(s.names, func(known string) bool { return p.match(strings.ToLower(known), nil) }) {
		return ""
	}
	meant := ""
	if !strings.ContainsAny(name, "*?") {
		meant = mostSimilar(name, s.names)
	}
	switch {
	case meant != "":
		return "unknown action; did you mean " + s.service + ":" + meant + "?"
	case s.service == "apigateway":
		return "unknown action; most actions of apigateway are HTTP methods, such as apigateway:GET"
	case s.complete:
		return "unknown action of " + s.service
	}
	return ""
}

// longServices lists the known services whose names are so long that a similar name must be a misspelling.
// Short names are left out, because AWS has real services such as ecs and sns, which differ from ec2 and
// sts by one letter.
var longServices = func() (names []string) {
	for _, s := range knownActions {
		if len(s.service) > 2*maxTypos {
			names = append(names, s.service)
		}
	}
	return names
}()

// mostSimilar returns the name that is most similar to a misspelt one, ignoring
// case, or "" if none is similar.
func mostSimilar(misspelt string, names []string) string {
	best, bestCost := "", maxTypos+1
	for _, name := range names {
		if cost := lookalike.EditDistance(strings.ToLower(misspelt), strings.ToLower(name)); cost < bestCost {
			best, bestCost = name, cost
		}
	}
	return best
}
