package ec2

import (
	"context"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// TestEveryStoredFieldIsServedOrNamed fails if a new field can be stored, but no edge or DNS server acts on
// it and no warning mentions it. No client has an IPv6 address, so IPv6 ranges are only described.
func TestEveryStoredFieldIsServedOrNamed(t *testing.T) {
	servicetest.WantGaps(t, gaps, "../../..", `
		Vpc                     vpc enable_dns_support loopback_octet private_zone_id
		VpcCidrBlockAssociation cidr_block
		SecurityGroup           rules
		SecurityGroupRule       is_egress ip_protocol from_port to_port cidr_ipv4 cidr_ipv6 prefix_list_id referenced_group_info
		PrefixList              entries
		PrefixListEntry         cidr
		Subnet                  availability_zone
		NetworkAcl              entrys associations default network_acl_id
		NetworkAclAssociation   subnet_id
		NetworkAclEntry         cidr_block egress ipv6_cidr_block port_range protocol rule_action rule_number
		PortRange               from to
		ReferencedSecurityGroup group_id user_id vpc_id vpc_peering_connection_id
		VpcEndpoint             endpoint vpc_id service_name groups private_dns_enabled network_interface_ids dns_suffix available_at deleted_at policy late
		GroupIdentifier         group_id
		LateInterface           availability_zone accepts_at
		RouteTable              associations routes route_table_id
		RouteTableAssociation   main subnet_id
		Route                   destination_cidr_block destination_ipv6_cidr_block egress_only_internet_gateway_id gateway_id nat_gateway_id
		Route                   network_interface_id vpc_peering_connection_id state destination_prefix_list_id transit_gateway_id
		InternetGateway         attachments
		InternetGatewayAttachment vpc_id
		NatGateway              state
		VpnGateway              vpc_attachments
		VpcAttachment           vpc_id
		VpcPeeringConnection    accepter_vpc_info requester_vpc_info status
		VpcPeeringConnectionVpcInfo vpc_id
		VpcPeeringConnectionStateReason code`, `
		Vpc                     vpc_id state owner_id tags is_default dhcp_options_id cidr_block cidr_block_associations ipv6_cidr_block_associations
		Vpc                     enable_dns_hostnames main_route_table_id default_network_acl_id default_security_group_id
		VpcCidrBlockAssociation association_id cidr_block_state
		Ipv6CidrBlockAssociation association_id ipv6_cidr_block ipv6_cidr_block_state network_border_group ipv6_pool ipv6_address_attribute ip_source
		CidrBlockState          state status_message
		Tag                     key value
		SecurityGroup           group group_id group_name group_description owner_id vpc_id tags security_group_arn ip_permissions ip_permissions_egress
		IpPermission            from_port to_port ip_protocol ip_ranges ipv6_ranges prefix_list_ids user_id_group_pairs
		IpRange                 cidr_ip description
		Ipv6Range               cidr_ipv6 description
		PrefixListId            prefix_list_id description
		UserIdGroupPair         description group_id group_name peering_status user_id vpc_id vpc_peering_connection_id
		SecurityGroupRule       security_group_rule_id group_id group_owner_id description tags
		ReferencedSecurityGroup peering_status
		VpcEndpoint             vpc_endpoint_id vpc_endpoint_type state policy_document route_table_ids subnet_ids ip_address_type dns_options requester_managed
		VpcEndpoint             dns_entrys creation_timestamp tags owner_id last_error service_region settled_at
		GroupIdentifier         group_name
		DnsOptions              dns_record_ip_type private_dns_only_for_inbound_resolver_endpoint
		DnsEntry                dns_name hosted_zone_id
		LastError               message code
		Subnet                  availability_zone_id available_ip_address_count cidr_block default_for_az enable_lni_at_device_index map_public_ip_on_launch
		Subnet                  map_customer_owned_ip_on_launch state subnet_id vpc_id owner_id assign_ipv6_address_on_creation ipv6_cidr_block_associations
		Subnet                  tags subnet_arn ipv6_native private_dns_name_options_on_launch
		PrivateDnsNameOptions   hostname_type enable_resource_name_dns_a_record enable_resource_name_dns_aaaa_record
		DhcpOptions             owner_id tags dhcp_options_id
		DhcpConfiguration       key values
		AttributeValue          value
		PrefixList              list
		PrefixListEntry         description
		ManagedPrefixList       prefix_list_id address_family state state_message prefix_list_arn prefix_list_name max_entries version tags owner_id
		NetworkAcl              tags vpc_id owner_id
		NetworkAclAssociation   network_acl_association_id network_acl_id
		NetworkAclEntry         icmp_type_code
		IcmpTypeCode            code type
		RouteTable              propagating_vgws tags vpc_id owner_id
		PropagatingVgw          gateway_id
		RouteTableAssociation   route_table_association_id route_table_id gateway_id association_state
		AssociationState        state status_message
		Route                   instance_id instance_owner_id local_gateway_id carrier_gateway_id
		Route                   core_network_arn origin
		InternetGateway         internet_gateway_id owner_id tags
		InternetGatewayAttachment state
		Address                 allocation_id association_id domain network_interface_id network_interface_owner_id private_ip_address tags
		Address                 public_ipv4_pool network_border_group instance_id public_ip
		NatGateway              create_time delete_time failure_code failure_message nat_gateway_addresses nat_gateway_id subnet_id vpc_id tags
		NatGateway              connectivity_type availability_mode
		NatGatewayAddress       allocation_id network_interface_id private_ip public_ip association_id is_primary failure_message status
		VpcPeeringConnection    expiration_time tags vpc_peering_connection_id
		VpcPeeringConnectionVpcInfo cidr_block cidr_blocks owner_id peering_options region
		VpcPeeringConnectionStateReason message
		CidrBlock               cidr_block
		VpcBlockPublicAccessOptions   aws_account_id aws_region state reason last_update_timestamp managed_by exclusions_allowed
		VpcBlockPublicAccessExclusion exclusion_id internet_gateway_exclusion_mode resource_arn state reason creation_timestamp
		VpcBlockPublicAccessExclusion last_update_timestamp deletion_timestamp tags
		FlowLog                 creation_time deliver_logs_error_message deliver_logs_permission_arn deliver_cross_account_role deliver_logs_status
		FlowLog                 flow_log_id flow_log_status log_group_name resource_id log_destination_type log_destination log_format tags
		FlowLog                 max_aggregation_interval destination_options
		DestinationOptionsResponse file_format hive_compatible_partitions per_hour_partition
		VpnGateway              amazon_side_asn tags vpn_gateway_id state type availability_zone
		VpcAttachment           state
		CustomerGateway         certificate_arn device_name tags bgp_asn_extended customer_gateway_id state type ip_address bgp_asn
		PeeringConnectionOptions allow_egress_from_local_classic_link_to_remote_vpc allow_egress_from_local_vpc_to_remote_classic_link`,
		[]string{"controlplane/snapshot", "controlplane/model/reach", "internal/vpc/topology", "controlplane/service/dnschange", "controlplane/dnsfeed", "dataplane"},
		&statev1.Vpc{}, &statev1.SecurityGroup{}, &statev1.VpcEndpoint{}, &ec2v1.Subnet{}, &ec2v1.DhcpOptions{}, &ec2v1.NetworkAcl{}, &statev1.PrefixList{},
		&ec2v1.RouteTable{}, &ec2v1.InternetGateway{}, &ec2v1.Address{}, &ec2v1.NatGateway{}, &ec2v1.VpcPeeringConnection{},
		&ec2v1.FlowLog{}, &ec2v1.VpcBlockPublicAccessOptions{}, &ec2v1.VpcBlockPublicAccessExclusion{}, &ec2v1.VpnGateway{}, &ec2v1.CustomerGateway{})
}

func TestGapsAreNamedWhenSaved(t *testing.T) {
	s := newLab(t)
	vpc, err := s.CreateVpc(context.Background(), &ec2v1.CreateVpcRequest{CidrBlock: new("10.0.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	group, err := s.CreateSecurityGroup(context.Background(), &ec2v1.CreateSecurityGroupRequest{
		VpcId: vpc.GetVpc().VpcId, GroupName: new("web"), GroupDescription: new("web"),
	})
	if err != nil {
		t.Fatal(err)
	}
	rule := func(cidr string) []*ec2v1.IpPermission {
		return []*ec2v1.IpPermission{{IpProtocol: new("-1"), IpRanges: []*ec2v1.IpRange{{CidrIp: &cidr}}}}
	}
	for _, c := range []struct {
		name, want string
		call       func(context.Context) error
	}{
		{"tenancy", "instanceTenancy", func(ctx context.Context) error {
			_, err := s.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16"), InstanceTenancy: new("dedicated")})
			return err
		}},
		{"plain VPC", "", func(ctx context.Context) error {
			_, err := s.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.2.0.0/16")})
			return err
		}},
		{"address metrics", "enableNetworkAddressUsageMetrics", func(ctx context.Context) error {
			_, err := s.ModifyVpcAttribute(ctx, &ec2v1.ModifyVpcAttributeRequest{VpcId: vpc.GetVpc().VpcId, EnableNetworkAddressUsageMetrics: &ec2v1.AttributeBooleanValue{Value: new(true)}})
			return err
		}},
		{"ingress", "", func(ctx context.Context) error {
			_, err := s.AuthorizeSecurityGroupIngress(ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{GroupId: group.GroupId, IpPermissions: rule("10.0.0.0/8")})
			return err
		}},
		{"some egress", "", func(ctx context.Context) error {
			_, err := s.AuthorizeSecurityGroupEgress(ctx, &ec2v1.AuthorizeSecurityGroupEgressRequest{GroupId: group.GroupId, IpPermissions: rule("10.0.0.0/8")})
			return err
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, headers := servicetest.WithHeaders(context.Background())
			if err := c.call(ctx); err != nil {
				t.Fatal(err)
			}
			got := headers.Get("x-postern-warning")
			if (c.want == "") != (len(got) == 0) || len(got) > 0 && !strings.HasPrefix(got[0], c.want) {
				t.Errorf("warnings %q, want %q", got, c.want)
			}
		})
	}
}
