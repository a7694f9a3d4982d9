package ec2

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// This file implements route tables. Implicit entries, such as the VPC's local route, are not stored;
// package reach adds them when a table is read.

func (s *server) CreateRouteTable(ctx context.Context, req *ec2v1.CreateRouteTableRequest) (*ec2v1.CreateRouteTableResponse, error) {
	return create(ctx, s, req, ec2kind.RouteTable, func(
		v *state.View, c service.Caller, tags []*ec2v1.Tag,
	) (*service.Decision[*ec2v1.CreateRouteTableResponse], error) {
		answer := &ec2v1.CreateRouteTableResponse{}
		w, err := openVPC(s.cfg, v, c, req.GetVpcId())
		if err != nil {
			return nil, err
		}
		table := reach.NewRouteTable(w.vpc, s.cfg.NewEC2ID("rtb"))
		table.Tags = tags
		w.put(w.child(statev1.Type_TYPE_ROUTE_TABLE, table.GetRouteTableId()), table)
		answer.RouteTable, answer.ClientToken = proto.CloneOf(table), req.ClientToken
		reach.Complete(v, v.Get(w.key), answer.RouteTable)
		return service.NewDecision(w.done(), answer), nil
	})
}

// openTable starts a write in the VPC of a route table, and returns a copy of the table
// that the action may modify.
func openTable(cfg service.Config, v *state.View, c service.Caller, id string) (*vpcWrite, *ec2v1.RouteTable, error) {
	vpc := ""
	r, err := findChild(v, c, ec2kind.RouteTable, id)
	if err == nil {
		vpc = r.GetRouteTable().GetVpcId()
	}
	for r := range v.List(statev1.Type_TYPE_VPC, c.Account, c.Region, "") {
		if r.GetVpc().GetMainRouteTableId() == id {
			vpc, err = r.GetKey().GetId(), nil
		}
	}
	if err != nil {
		return nil, nil, err
	}
	w, err := openVPC(cfg, v, c, vpc)
	if err != nil {
		return nil, nil, err
	}
	return w, w.routeTable(id), nil
}

// routeTable returns a modifiable copy of one of the VPC's route tables. The main table is not stored until
// its first write.
func (w *vpcWrite) routeTable(id string) *ec2v1.RouteTable {
	key := w.child(statev1.Type_TYPE_ROUTE_TABLE, id)
	if r := w.open(key); r != nil {
		return r.GetRouteTable()
	}
	table := reach.NewRouteTable(w.vpc, id)
	w.put(key, table)
	return table
}

func (s *server) DeleteRouteTable(ctx context.Context, req *ec2v1.DeleteRouteTableRequest) (*ec2v1.DeleteRouteTableResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.DeleteRouteTableResponse], error) {
		w, table, err := openTable(s.cfg, v, c, req.GetRouteTableId())
		if err != nil {
			return nil, err
		}
		id := table.GetRouteTableId()
		if id == w.vpc.GetMainRouteTableId() || len(table.GetAssociations()) > 0 {
			return nil, dependencyViolation("The routeTable '%s' has dependencies and cannot be deleted.", id)
		}
		w.drop(w.child(statev1.Type_TYPE_ROUTE_TABLE, id).Proto())
		for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, c.Account, c.Region, "") {
			if slices.Contains(r.GetVpcEndpoint().GetEndpoint().GetRouteTableIds(), id) {
				e := w.open(state.KeyOf(r.GetKey())).GetVpcEndpoint().GetEndpoint()
				e.RouteTableIds = slices.DeleteFunc(e.RouteTableIds, func(t string) bool { return t == id })
			}
		}
		return service.NewDecision(w.done(), &ec2v1.DeleteRouteTableResponse{Return: new(true)}), nil
	})
}

var routeTableListing = listing[*ec2v1.RouteTable]{
	kind: ec2kind.RouteTable.ID, idsParameter: "routeTableIds", id: (*ec2v1.RouteTable).GetRouteTableId,
	filters: members[*ec2v1.RouteTable](
		"route-table-id", "vpc-id", "owner-id", "association.route-table-id", "association.route-table-association-id",
		"association.subnet-id", "association.gateway-id", "route.destination-cidr-block", "route.destination-ipv6-cidr-block",
		"route.destination-prefix-list-id", "route.egress-only-internet-gateway-id", "route.gateway-id", "route.nat-gateway-id",
		"route.instance-id", "route.transit-gateway-id", "route.origin", "route.state", "route.vpc-peering-connection-id",
	).and(filters[*ec2v1.RouteTable]{
		"association.main": func(t *ec2v1.RouteTable) []string {
			return []string{strconv.FormatBool(slices.ContainsFunc(t.GetAssociations(), (*ec2v1.RouteTableAssociation).GetMain))}
		},
	}).withTags(),
	all: func(_ *server, v *state.View, c service.Caller) []*ec2v1.RouteTable {
		var all []*ec2v1.RouteTable
		for r := range v.List(statev1.Type_TYPE_VPC, c.Account, c.Region, "") {
			all = append(all, reach.RouteTables(v, r)...)
		}
		for _, t := range all {
			addEndpointRoutes(v, c, t)
		}
		return all
	},
}

// addEndpointRoutes adds to t a route for each gateway endpoint (S3 or DynamoDB) that uses the route table.
// These routes never carry calls to a private API.
func addEndpointRoutes(v *state.View, c service.Caller, t *ec2v1.RouteTable) {
	for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, c.Account, c.Region, "") {
		e := r.GetVpcEndpoint().GetEndpoint()
		if e.GetVpcEndpointType() == "Gateway" && slices.Contains(e.GetRouteTableIds(), t.GetRouteTableId()) {
			t.Routes = append(t.Routes, &ec2v1.Route{
				DestinationPrefixListId: new(reach.ServicePrefixList(c.Region, e.GetServiceName())), GatewayId: e.VpcEndpointId,
				Origin: new("CreateRoute"), State: new("active"),
			})
		}
	}
}

func (s *server) DescribeRouteTables(
	ctx context.Context, req *ec2v1.DescribeRouteTablesRequest,
) (*ec2v1.DescribeRouteTablesResponse, error) {
	found, next, err := describe(ctx, s, routeTableListing, req, req.GetRouteTableIds())
	return &ec2v1.DescribeRouteTablesResponse{RouteTables: found, NextToken: next}, err
}

// findAssociation looks up a route table association by ID. It finds subnet, gateway and main associations.
func findAssociation(v *state.View, c service.Caller, id string) (*ec2v1.RouteTableAssociation, error) {
	if err := idTableAssociation.Check(id); err != nil {
		return nil, err
	}
	for r := range v.List(statev1.Type_TYPE_VPC, c.Account, c.Region, "") {
		for _, t := range reach.RouteTables(v, r) {
			for _, a := range t.GetAssociations() {
				if a.GetRouteTableAssociationId() == id {
					return a, nil
				}
			}
		}
	}
	return nil, idTableAssociation.Missing(id)
}

func (s *server) AssociateRouteTable(
	ctx context.Context, req *ec2v1.AssociateRouteTableRequest,
) (*ec2v1.AssociateRouteTableResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.AssociateRouteTableResponse], error) {
		switch {
		case req.GetPublicIpv4Pool() != "":
			return nil, unsupportedPool()
		case (req.GetSubnetId() == "") == (req.GetGatewayId() == ""):
			return nil, invalidCombination("The request must contain exactly one of subnetId and gatewayId")
		}
		id := s.cfg.NewEC2ID("rtbassoc")
		w, table, err := openTable(s.cfg, v, c, req.GetRouteTableId())
		if err != nil {
			return nil, err
		}
		if req.GetSubnetId() != "" {
			r, err := findChild(v, c, ec2kind.Subnet, req.GetSubnetId())
			if err != nil {
				return nil, err
			}
			if r.GetSubnet().GetVpcId() != w.id() {
				return nil, invalidValue("route table %s and subnet %s belong to different networks",
					table.GetRouteTableId(), req.GetSubnetId())
			}
		} else if err := w.attached(table.GetRouteTableId(), req.GetGatewayId()); err != nil {
			return nil, err
		}
		for _, t := range reach.RouteTables(v, v.Get(w.key)) {
			if slices.ContainsFunc(t.GetAssociations(), func(a *ec2v1.RouteTableAssociation) bool {
				return !a.GetMain() && a.GetSubnetId() == req.GetSubnetId() && a.GetGatewayId() == req.GetGatewayId()
			}) {
				return nil, alreadyAssociated(
					"the specified association for route table %s conflicts with an existing association",
					table.GetRouteTableId())
			}
		}
		table.Associations = append(table.Associations, &ec2v1.RouteTableAssociation{
			Main:                    new(false),
			RouteTableAssociationId: &id,
			RouteTableId:            table.RouteTableId,
			SubnetId:                req.SubnetId,
			GatewayId:               req.GatewayId,
		})
		return service.NewDecision(w.done(), &ec2v1.AssociateRouteTableResponse{
			AssociationId: &id, AssociationState: &ec2v1.AssociationState{State: new("associated")},
		}), nil
	})
}

func (s *server) DisassociateRouteTable(
	ctx context.Context, req *ec2v1.DisassociateRouteTableRequest,
) (*ec2v1.DisassociateRouteTableResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.DisassociateRouteTableResponse], error) {
		a, err := findAssociation(v, c, req.GetAssociationId())
		if err != nil {
			return nil, err
		}
		if a.GetMain() {
			return nil, invalidValue("cannot disassociate the main route table association %s", req.GetAssociationId())
		}
		w, table, err := openTable(s.cfg, v, c, a.GetRouteTableId())
		if err != nil {
			return nil, err
		}
		dropAssociation(table, a.GetRouteTableAssociationId())
		return service.NewDecision(w.done(), &ec2v1.DisassociateRouteTableResponse{Return: new(true)}), nil
	})
}

func dropAssociation(t *ec2v1.RouteTable, id string) {
	t.Associations = slices.DeleteFunc(t.Associations, func(a *ec2v1.RouteTableAssociation) bool {
		return a.GetRouteTableAssociationId() == id
	})
}

// ReplaceRouteTableAssociation associates a subnet with another table. Replacing the main association makes
// that table the VPC's main table.
func (s *server) ReplaceRouteTableAssociation(
	ctx context.Context, req *ec2v1.ReplaceRouteTableAssociationRequest,
) (*ec2v1.ReplaceRouteTableAssociationResponse, error) {
	return write(ctx, s, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*ec2v1.ReplaceRouteTableAssociationResponse], error) {
		a, err := findAssociation(v, c, req.GetAssociationId())
		if err != nil {
			return nil, err
		}
		w, table, err := openTable(s.cfg, v, c, req.GetRouteTableId())
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(reach.RouteTables(v, v.Get(w.key)), func(t *ec2v1.RouteTable) bool {
			return t.GetRouteTableId() == a.GetRouteTableId()
		}) {
			return nil, invalidValue("route table %s and association %s belong to different networks",
				table.GetRouteTableId(), req.GetAssociationId())
		}
		before := w.routeTable(a.GetRouteTableId())
		id := reach.MainAssociation(table.GetRouteTableId())
		if a.GetMain() {
			w.vpc.MainRouteTableId = table.GetRouteTableId()
		} else {
			dropAssociation(before, a.GetRouteTableAssociationId())
			id = s.cfg.NewEC2ID("rtbassoc")
			a.RouteTableAssociationId, a.RouteTableId = new(id), table.RouteTableId
			table.Associations = append(table.Associations, a)
		}
		return service.NewDecision(w.done(), &ec2v1.ReplaceRouteTableAssociationResponse{
			NewAssociationId: &id, AssociationState: &ec2v1.AssociationState{State: new("associated")},
		}), nil
	})
}

// forgetSubnet removes the association between a deleted subnet and its route table.
func (w *vpcWrite) forgetSubnet(subnet string) {
	for r := range w.view.List(statev1.Type_TYPE_ROUTE_TABLE, w.key.Account, w.key.Region, w.id()+"/") {
		for _, a := range r.GetRouteTable().GetAssociations() {
			if a.GetSubnetId() == subnet {
				dropAssociation(w.routeTable(r.GetRouteTable().GetRouteTableId()), a.GetRouteTableAssociationId())
			}
		}
	}
}

// gatewayKind returns the kind of gateway that id refers to. Each kind has its own error codes.
func gatewayKind(id string) ec2kind.ID {
	if strings.HasPrefix(id, ec2kind.EgressOnlyInternetGateway.Prefix) {
		return ec2kind.EgressOnlyInternetGateway.ID
	}
	return idRouteGateway
}
