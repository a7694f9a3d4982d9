package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/partition"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// endpointPage is the data for the page of a VPC endpoint.
type endpointPage struct {
	*ec2v1.VpcEndpoint
	VPC   ref
	Stack *ref
	// Policy is the endpoint's policy, indented.
	Policy                  string
	Interfaces, Rules, APIs list
	EditPolicy              form
}

// endpoint shows a VPC endpoint with everything that decides who can use it.
func (v *visit) endpoint() error {
	id := v.r.PathValue("endpoint")
	found, err := v.ec2.DescribeVpcEndpoints(v.ctx, &ec2v1.DescribeVpcEndpointsRequest{VpcEndpointIds: []string{id}})
	if err != nil {
		return err
	}
	if len(found.GetVpcEndpoints()) == 0 {
		return apierr.NotFound("There is no VPC endpoint %s", id)
	}
	e := found.GetVpcEndpoints()[0]
	page := endpointPage{
		VpcEndpoint: e,
		VPC:         vpcRef(e.GetVpcId(), v.vpcNames()[e.GetVpcId()]),
		Stack:       v.stackOf(id),
		Policy:      readable(e.GetPolicyDocument()),
	}
	page.Interfaces, err = v.interfacesOf(e)
	if err = v.without(err); err != nil {
		return err
	}
	page.Rules, err = v.inboundRulesOf(e.GetGroups())
	if err = v.without(err); err != nil {
		return err
	}
	page.APIs, err = v.apisAssociatedWith(id)
	if err = v.without(err); err != nil {
		return err
	}
	page.EditPolicy = form{
		As:         v.User,
		Operations: []string{"ec2 modify-vpc-endpoint"},
		Fields: []field{
			hidden("vpc_endpoint_id", id),
			{Name: "policy_document", Label: "Policy", Kind: "area", Value: page.Policy, Required: true},
		},
		Submit: "Save policy",
		Next:   endpointRef(id, "").URL,
	}
	f := frame{
		Title:   cmp.Or(nameTag(e.GetTags()), id),
		Crumbs:  []ref{{Label: "VPCs", URL: Prefix + "network"}, page.VPC},
		Actions: []ref{{Label: "Show on the map", URL: Prefix + "map?focus=" + id}},
		Live:    "vpc-endpoint security-group rest-api vpc",
		Data:    page,
	}
	if f.Title != id {
		f.Subtitle = id
	}
	return v.show("endpoint", f)
}

func (v *visit) interfacesOf(e *ec2v1.VpcEndpoint) (list, error) {
	var rows [][]cell
	var err error
	// A request without IDs would return all of the account's interfaces.
	if ids := e.GetNetworkInterfaceIds(); len(ids) > 0 {
		var answer *ec2v1.DescribeNetworkInterfacesResponse
		answer, err = v.ec2.DescribeNetworkInterfaces(v.ctx, &ec2v1.DescribeNetworkInterfacesRequest{NetworkInterfaceIds: ids})
		for _, eni := range answer.GetNetworkInterfaces() {
			rows = append(rows, []cell{
				{Text: eni.GetAvailabilityZone(), Class: "id"},
				{Text: eni.GetPrivateIpAddress(), Class: "id"},
				{Text: eni.GetSubnetId(), Class: "id"},
				{Text: eni.GetNetworkInterfaceId(), Class: "id"},
			})
		}
	}
	columns := []string{"Availability Zone", "IP address", "Subnet", "Network interface"}
	return v.newList("interfaces", columns, sortByName(rows), "No network interface is visible."), err
}

// inboundRulesOf lists the inbound rules of security groups. A group without such rules has one row that says so.
func (v *visit) inboundRulesOf(groups []*ec2v1.GroupIdentifier) (list, error) {
	var rows [][]cell
	for _, g := range groups {
		answer, err := v.ec2.DescribeSecurityGroupRules(v.ctx, &ec2v1.DescribeSecurityGroupRulesRequest{
			Filters: []*ec2v1.Filter{{Name: new("group-id"), Values: []string{g.GetGroupId()}}},
		})
		if err != nil {
			return list{Empty: "The rules are not visible."}, err
		}
		group := cell{Ref: ref{Label: g.GetGroupName(), ID: g.GetGroupId()}}
		inbound := slices.DeleteFunc(answer.GetSecurityGroupRules(), (*ec2v1.SecurityGroupRule).GetIsEgress)
		for _, r := range inbound {
			source := r.GetCidrIpv4() + r.GetCidrIpv6() + r.GetPrefixListId() + r.GetReferencedGroupInfo().GetGroupId()
			rows = append(rows, []cell{group, {Text: trafficOf(r), Class: "id"}, {Text: source, Class: "id"}, {Text: r.GetDescription()}})
		}
		if len(inbound) == 0 {
			rows = append(rows, []cell{group, {Text: "No inbound rules", Class: "tag warn"}, {}, {}})
		}
	}
	return v.newList("rules", []string{"Security group", "Allows", "Source", "Description"}, rows, "The endpoint has no security group."), nil
}

// trafficOf describes the protocol and ports of a rule, such as "TCP 443".
func trafficOf(r *ec2v1.SecurityGroupRule) string {
	protocol := strings.ToUpper(r.GetIpProtocol())
	switch {
	case protocol == "-1":
		return "All traffic"
	case r.GetFromPort() == r.GetToPort():
		return fmt.Sprintf("%s %d", protocol, r.GetFromPort())
	}
	return fmt.Sprintf("%s %d–%d", protocol, r.GetFromPort(), r.GetToPort())
}

func (v *visit) apisAssociatedWith(endpoint string) (list, error) {
	all, err := v.allAPIs()
	var rows [][]cell
	for _, a := range all {
		if slices.Contains(a.GetEndpointConfiguration().GetVpcEndpointIds(), endpoint) {
			name := a.GetId() + "-" + endpoint + "." + partition.APIDomain(v.User.Region)
			rows = append(rows, []cell{{Ref: apiRef(a.GetId(), a.GetName())}, {Text: name, Class: "id"}})
		}
	}
	return v.newList("apis", []string{"API", "DNS name"}, rows, "No API of this account is associated with the endpoint."), err
}

// stateCell returns a badge for the state of an EC2 resource.
func stateCell(state string) cell {
	if state == "available" {
		return cell{Text: state, Class: "tag good"}
	}
	return cell{Text: state, Class: "tag warn"}
}

// endpointList lists endpoints. vpcNames maps the ID of a VPC to its name.
func (v *visit) endpointList(endpoints []*ec2v1.VpcEndpoint, vpcNames map[string]string) list {
	var rows [][]cell
	for _, e := range endpoints {
		privateDNS := "Disabled"
		if e.GetPrivateDnsEnabled() {
			privateDNS = "Enabled"
		}
		rows = append(rows, []cell{
			{Ref: endpointRef(e.GetVpcEndpointId(), nameTag(e.GetTags()))},
			{Ref: vpcRef(e.GetVpcId(), vpcNames[e.GetVpcId()])},
			stateCell(e.GetState()),
			{Text: privateDNS},
		})
	}
	columns := []string{"VPC endpoint", "VPC", "State", "Private DNS"}
	return v.newList("endpoints", columns, sortByName(rows), "There is no VPC endpoint for private APIs yet.")
}

// otherEndpointList lists endpoints for services other than private APIs. These endpoints have no pages.
func (v *visit) otherEndpointList(endpoints []*ec2v1.VpcEndpoint, vpcNames map[string]string) list {
	var rows [][]cell
	for _, e := range endpoints {
		rows = append(rows, []cell{
			{Ref: ref{Label: nameTag(e.GetTags()), ID: e.GetVpcEndpointId()}},
			{Ref: vpcRef(e.GetVpcId(), vpcNames[e.GetVpcId()])},
			stateCell(e.GetState()),
			{Text: e.GetServiceName(), Class: "id"},
		})
	}
	return v.newList("other-endpoints", []string{"VPC endpoint", "VPC", "State", "Service"}, sortByName(rows), "")
}
