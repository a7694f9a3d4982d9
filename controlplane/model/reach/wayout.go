package reach

import (
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// HasPrivateWayOut reports whether a subnet has a route to the internet for interfaces without a public
// address, such as those of Lambda functions.
func HasPrivateWayOut(v *state.View, vpc *statev1.Record, subnet string) bool {
	from := Interface{vpc: vpc, subnet: subnet, table: tableOf(RouteTables(v, vpc), subnet)}
	route, _ := choose(v, from, anyPublicAddress)
	return route.GetState() == active && translates(route)
}

// translates reports whether the target of a route can give a private address a way to the internet. An
// internet gateway or a peering connection cannot. Other targets, such as a NAT gateway or a transit
// gateway, are assumed to.
func translates(route *ec2v1.Route) bool {
	return !strings.HasPrefix(route.GetGatewayId(), "igw-") && route.GetVpcPeeringConnectionId() == ""
}
