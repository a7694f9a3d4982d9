package existing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/reach"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type routeTable struct {
	VpcId        string
	Associations []*ec2v1.RouteTableAssociation
	Routes       []*ec2v1.Route
	Tags         []*ec2v1.Tag
}

func (d *routeTable) comesWithVPC() bool {
	return slices.ContainsFunc(d.Associations, (*ec2v1.RouteTableAssociation).GetMain)
}

func (d *routeTable) create(l *loader, it *item) error {
	owner, err := l.enterVPC(it, d.VpcId)
	if err != nil {
		return err
	}
	recordID := d.VpcId + "/" + it.id
	if !d.comesWithVPC() {
		_, err = l.ec2.CreateRouteTable(l.as(it.place, ids{"rtb": {it.id}}), &ec2v1.CreateRouteTableRequest{VpcId: &d.VpcId})
	} else if err = requireSamePart(it, owner.GetMainRouteTableId()); err == nil {
		err = l.put(it.place.key(statev1.Type_TYPE_ROUTE_TABLE, recordID), reach.NewRouteTable(owner, it.id))
	}
	if err != nil {
		return err
	}
	return l.finish(it, recordID, d.Tags, nil)
}

func (d *routeTable) link(l *loader, it *item) error {
	for _, a := range d.Associations {
		if a.GetMain() || !slices.Contains([]string{"", "associated", "associating"}, a.GetAssociationState().GetState()) {
			continue
		}
		ctx := l.as(it.place, ids{"rtbassoc": {a.GetRouteTableAssociationId()}})
		req := &ec2v1.AssociateRouteTableRequest{RouteTableId: &it.id, SubnetId: a.SubnetId, GatewayId: a.GatewayId}
		// A subnet or a gateway that is not loaded needs no table.
		if _, err := l.ec2.AssociateRouteTable(ctx, req); err != nil && !isUnavailable(err) {
			if err := l.tolerate(it, err); err != nil {
				return err
			}
		}
	}
	// Static routes come first, because they win against propagated ones.
	slices.SortStableFunc(d.Routes, func(a, b *ec2v1.Route) int { return strings.Compare(a.GetOrigin(), b.GetOrigin()) })
	for _, r := range d.Routes {
		if err := l.tolerate(it, d.addRoute(l, it, r)); err != nil {
			return err
		}
	}
	return nil
}

func (d *routeTable) addRoute(l *loader, it *item, r *ec2v1.Route) error {
	gateway := l.view.Get(it.place.key(statev1.Type_TYPE_VPC_ENDPOINT, r.GetGatewayId())).GetVpcEndpoint().GetEndpoint()
	if r.GetGatewayId() == reach.Local || slices.Contains(gateway.GetRouteTableIds(), it.id) {
		// Postern derives these routes from the VPC and from its gateway endpoints.
		return nil
	}
	if r.DestinationPrefixListId != nil {
		r.DestinationPrefixListId = new(l.prefixListID(it.place, r.GetDestinationPrefixListId()))
	}
	_, err := l.ec2.CreateRoute(l.as(it.place, nil), routeRequest(it.id, r))
	isDuplicate := err != nil && apierr.FromGRPC(err).Code == "RouteAlreadyExists"
	hasDestination := isRange(r.GetDestinationCidrBlock()+r.GetDestinationIpv6CidrBlock()) || r.DestinationPrefixListId != nil
	isFact := hasDestination && (r.State != nil || r.Origin != nil)
	switch {
	case isDuplicate && r.GetOrigin() == "EnableVgwRoutePropagation":
		// The static route wins.
		return nil
	case err != nil && isFact, isUnavailable(err):
		// No request can create the route, or its target is not loaded.
		return l.edit(it.place.key(statev1.Type_TYPE_ROUTE_TABLE, d.VpcId+"/"+it.id), func(table *statev1.Record) {
			r.TargetUnknown = new(r.GetState() != "blackhole")
			r.Origin = cmp.Or(r.Origin, new("CreateRoute"))
			r.State = nil
			table.GetRouteTable().Routes = append(table.GetRouteTable().Routes, r)
		})
	}
	return err
}

func routeRequest(table string, r *ec2v1.Route) *ec2v1.CreateRouteRequest {
	req := &ec2v1.CreateRouteRequest{
		RouteTableId:                &table,
		DestinationCidrBlock:        r.DestinationCidrBlock,
		DestinationIpv6CidrBlock:    r.DestinationIpv6CidrBlock,
		DestinationPrefixListId:     r.DestinationPrefixListId,
		GatewayId:                   r.GatewayId,
		EgressOnlyInternetGatewayId: r.EgressOnlyInternetGatewayId,
		NatGatewayId:                r.NatGatewayId,
		NetworkInterfaceId:          r.NetworkInterfaceId,
		VpcPeeringConnectionId:      r.VpcPeeringConnectionId,
		TransitGatewayId:            r.TransitGatewayId,
		LocalGatewayId:              r.LocalGatewayId,
		CarrierGatewayId:            r.CarrierGatewayId,
		CoreNetworkArn:              r.CoreNetworkArn,
	}
	// The output names both an instance and its interface, whereas a request takes one target.
	if r.NetworkInterfaceId == nil {
		req.InstanceId = r.InstanceId
	}
	return req
}

type prefixList struct{ PrefixListName string }

// findServiceLists finds AWS's prefix lists for S3 and DynamoDB, by their names or by the routes of gateway endpoints.
func (l *loader) findServiceLists() map[string]string {
	services := map[string]string{}
	for _, it := range l.items[prefixLists] {
		if name := it.decoded.(*prefixList).PrefixListName; strings.HasSuffix(name, ".s3") || strings.HasSuffix(name, ".dynamodb") {
			services[it.id] = name
		}
	}
	for _, it := range l.items[routeTables] {
		for _, r := range it.decoded.(*routeTable).Routes {
			e := described[endpoint](l, endpoints, r.GetGatewayId())
			if e != nil && e.endpointType() == gatewayType && r.DestinationPrefixListId != nil {
				services[r.GetDestinationPrefixListId()] = e.ServiceName
			}
		}
	}
	return services
}

// prefixListID replaces the ID of a service's prefix list with that of Postern's list, whose addresses the simulated
// service has.
func (l *loader) prefixListID(at Place, id string) string {
	if service := l.serviceLists[id]; service != "" {
		return reach.ServicePrefixList(at.Region, service)
	}
	return id
}
