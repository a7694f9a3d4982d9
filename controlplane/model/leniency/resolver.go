package leniency

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ResolverRoute is the leniency that lets a Resolver rule reach a target that its queries would not reach on AWS.
const ResolverRoute Kind = "resolver-route"

func resolverRoutes(v *state.View, within scope) []Finding {
	var all []Finding
	for r := range records(v, statev1.Type_TYPE_RESOLVER_RULE, within) {
		for _, target := range r.GetResolverRule().GetRule().GetTargetIps() {
			way := reach.Forwards(v, r, target.GetIp()+target.GetIpv6(), target.GetPort())
			if way.Blocked == nil {
				continue
			}
			fix := "Connect the VPCs with a peering connection or a transit gateway, and add routes in both directions."
			if way.VPC == "" {
				fix = "Use the address of an inbound endpoint."
			}
			all = append(all, Finding{
				Kind:    ResolverRoute,
				Subject: state.KeyOf(r.GetKey()),
				Message: fmt.Sprintf(
					"The Resolver rule %s forwards to %s, which its outbound endpoint cannot reach (%s: %s). On AWS, the queries time out. %s",
					r.GetKey().GetId(), target.GetIp(), way.Blocked.Subject, way.Blocked.Detail, fix),
			})
		}
	}
	return all
}
