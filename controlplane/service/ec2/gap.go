package ec2

import (
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// gaps lists the EC2 settings that Postern stores but does not implement. Requests that need IPAM or
// unsupported endpoint types are rejected instead.
var gaps = service.NewGaps(service.GapRows{
	"postern.ec2.v1.Vpc.instance_tenancy": service.GapIf(func(v *ec2v1.Vpc) bool { return v.GetInstanceTenancy() != "default" },
		"instanceTenancy: instances have no virtual machines"),
	"postern.state.v1.Vpc.enable_network_address_usage_metrics": service.GapIf((*statev1.Vpc).GetEnableNetworkAddressUsageMetrics,
		"enableNetworkAddressUsageMetrics: nothing is sent to CloudWatch"),
	"postern.ec2.v1.Subnet.enable_dns64": service.GapIf((*ec2v1.Subnet).GetEnableDns64,
		"enableDns64: resolvers make no IPv6 addresses from IPv4 ones"),
	"postern.ec2.v1.VpcBlockPublicAccessOptions.internet_gateway_block_mode": service.GapIf(
		func(o *ec2v1.VpcBlockPublicAccessOptions) bool {
			return o.GetInternetGatewayBlockMode() != "off"
		}, "internetGatewayBlockMode: nothing is blocked"),
	"postern.ec2.v1.FlowLog.traffic_type": service.GapIf(func(*ec2v1.FlowLog) bool { return true },
		"flow logs: nothing is written to their destination"),
	"postern.ec2.v1.DhcpOptions.dhcp_configurations": service.GapIf(func(o *ec2v1.DhcpOptions) bool {
		return reach.OtherDNSServer(o) != ""
	}, "domain-name-servers: clients in the VPC ask its own resolver"),
	"postern.ec2.v1.PeeringConnectionOptions.allow_dns_resolution_from_remote_vpc": service.GapIf(
		(*ec2v1.PeeringConnectionOptions).GetAllowDnsResolutionFromRemoteVpc,
		"allowDnsResolutionFromRemoteVpc: instances have no public host names"),
})

// Ineffective describes the settings in a message that the service stores without effect.
func Ineffective(m proto.Message) []string { return gaps.WarningsFor(m) }
