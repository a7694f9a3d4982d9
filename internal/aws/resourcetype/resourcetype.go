// Package resourcetype says how the resource types of CloudFormation and Terraform relate to the path of a request.
package resourcetype

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/wildcard"
)

// Traits describes a type. A type without traits matters only if it refers to a place that accepts an API's requests.
type Traits uint16

const (
	// OnPath types can lie on the path of a request.
	OnPath Traits = 1 << iota
	// Party types are callers, backends and their permissions, which often have no relation to an API.
	Party
	// Runs marks the parties that send requests themselves.
	Runs
	// Passive types only watch, describe or store what they refer to.
	Passive
	// Carries marks the types that can add or remove a way through a network, rather than only live in it.
	Carries
	// BringsCallers marks the types that lead callers into a network, whose rules may admit only those callers.
	BringsCallers
	// Filters marks the types that can only block requests or lookups, so that their absence explains no defect.
	Filters
	// Points marks the parts of a path that lead nowhere else if their target is a stand-in.
	Points
	// Group marks security groups and their rules, which matter only where a request meets the group.
	Group
	// Locatable types have attributes that show whether they are on the way to an API.
	Locatable
)

// table holds patterns for both spellings of each type, without the prefixes AWS:: and aws_. The first matching row counts.
var table = []struct {
	stacks, terraform string
	traits            Traits
}{
	{"*Documentation* *FlowLog *Logging* *NetworkInsights*", "*documentation* flow_log *logging* *network_insights* *query_log*", Passive},
	{"*DNSSEC* *KeySigningKey *Notification EC2::IPAM*", "*dnssec* *key_signing* *notification *_ipam* route53domains_*", 0},
	{"Route53RecoveryReadiness::*", "route53recoveryreadiness_*", 0},
	{"EC2::Capacity* EC2::Host EC2::KeyPair EC2::PlacementGroup", "ec2_capacity* ec2_host key_pair placement_group", 0},
	{"EC2::LaunchTemplate EC2::Snapshot* EC2::Volume*", "launch_template ebs_* volume_*", 0},
	{"EC2::NetworkPerformance* EC2::TrafficMirror*", "vpc_network_performance* ec2_traffic_mirror*", 0},
	{"Serverless::StateMachine Serverless::SimpleTable Serverless::HttpApi Serverless::GraphQLApi", "", 0},

	{"Lambda::Function EC2::Instance", "lambda_function instance", Party | Runs},
	{"Lambda::Alias Lambda::Version Lambda::Permission", "lambda_alias lambda_permission", Party},
	{"EC2::NetworkInterface*", "network_interface*", Party},
	{"ApiGatewayV2::VpcLink", "apigatewayv2_vpc_link", Party},
	{"IAM::*", "iam_*", Party | Carries | Locatable},
	{"S3::Bucket", "s3_bucket", Party | Passive},

	{"WAFv2::* WAFRegional::*", "wafv2_* wafregional_*", Filters},
	{"NetworkFirewall::*", "networkfirewall_*", Filters | Carries},
	{"Route53Resolver::Firewall*", "route53_resolver_firewall*", OnPath | Filters | Carries | Locatable},

	{"ApiGateway::* Serverless::* CloudFormation::Stack*", "api_gateway_*", OnPath | Locatable},
	{"ApiGatewayV2::ApiMapping ApiGatewayV2::RoutingRule", "apigatewayv2_api_mapping apigatewayv2_routing_rule", OnPath | Points},
	{"", "lb_target_group_attachment alb_target_group_attachment", OnPath | Points | Locatable},
	{"ElasticLoadBalancingV2::*", "lb* alb*", OnPath | Locatable},
	{"", "acm_certificate_validation", OnPath | Points | Passive},
	{"CertificateManager::Certificate", "acm_certificate", OnPath | Passive},
	{"Route53::RecordSet*", "route53_record", OnPath | Points | Carries | Locatable},
	{"Route53*", "route53*", OnPath | Carries | Locatable},
	{"EC2::SecurityGroup*", "*security_group security_group_rule vpc_security_group_*", OnPath | Group | Carries | Locatable},
	{"EC2::VPCEndpointService*", "vpc_endpoint_service*", OnPath | Carries | BringsCallers | Locatable},
	{"EC2::VPCEndpoint* EC2::Route* EC2::*NetworkAcl*", "vpc_endpoint* route* *network_acl*", OnPath | Carries | Locatable},
	{"EC2::PrefixList", "ec2_managed_prefix_list*", OnPath | Carries | Locatable},
	{"EC2::TransitGateway* EC2::VPCPeering* EC2::*RouteTable*", "ec2_transit_gateway* vpc_peering* *route_table*", OnPath | Carries},
	{"EC2::VPN*", "vpn_*", OnPath | Carries | BringsCallers},

	{"EC2::ClientVpn* EC2::VerifiedAccess*", "ec2_client_vpn* verifiedaccess_*", Carries | BringsCallers},
	{"NetworkManager::* VpcLattice::*", "networkmanager_* vpclattice_*", Carries | BringsCallers},
	{"DirectConnect::*", "dx_*", Carries},
	{"ApiGatewayV2::* CloudFront::* GlobalAccelerator::*", "apigatewayv2_* cloudfront_* globalaccelerator_*", BringsCallers},

	{"EC2::* RAM::*", "vpc* subnet* default_* *internet_gateway* nat_gateway* ram_*", OnPath},

	// Terraform names the types of EventBridge, which can call an API, after CloudWatch.
	{"Events::*", "cloudwatch_event_*", 0},
	{"Application* CloudTrail* CloudWatch* Logs* XRay*", "application* cloudtrail* cloudwatch* xray*", Passive},
	{"Budgets* Config* InternetMonitor* RUM* Synthetics*", "budgets* config* internetmonitor* rum* synthetics*", Passive},
	{"AppConfig* CDK* DynamoDB* ResourceGroups* S3* SES* SSM*", "appconfig* dynamodb* resourcegroups* s3* ses* ssm*", Passive},
	{"ACM* CertificateManager* Cognito* KMS* SecretsManager* Shield*", "acm* cognito* kms* secretsmanager* shield*", Passive},
}

// Of returns the traits of a type such as AWS::EC2::VPC, aws_vpc or awscc_ec2_vpc. Terraform's data sources are passive.
func Of(kind string) Traits {
	if strings.HasPrefix(kind, "data.") {
		return Passive
	}
	name, isTerraform := strings.CutPrefix(kind, "aws_")
	if rest, isCloudControl := strings.CutPrefix(kind, "awscc_"); isCloudControl {
		name = strings.ReplaceAll(strings.Replace(rest, "_", "::", 1), "_", "")
	} else if rest, isOfStack := strings.CutPrefix(kind, "AWS::"); isOfStack {
		name = strings.ToLower(rest)
	} else if !isTerraform {
		return 0
	}
	for _, row := range table {
		patterns := row.terraform
		if !isTerraform {
			patterns = strings.ToLower(row.stacks)
		}
		if slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool { return wildcard.Match(pattern, name) }) {
			return row.traits
		}
	}
	return 0
}

// Has reports whether a type has any of the traits.
func (t Traits) Has(wanted Traits) bool { return t&wanted != 0 }

// IsPathService reports whether the service with a signing name creates the parts of a path.
func IsPathService(name string) bool {
	return slices.Contains([]string{"apigateway", "cloudformation", "ec2", "elasticloadbalancing", "route53", "route53resolver"}, name)
}
