package leniency

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// LinkTarget is the leniency of a VPC link whose load balancer does not exist in the link's account.
const LinkTarget Kind = "link-target"

// linkTargets finds the VPC links of version 1 that lead to no load balancer, or share one.
func linkTargets(v *state.View, within scope) []Finding {
	var found []Finding
	for r := range records(v, statev1.Type_TYPE_VPC_LINK, within) {
		k := state.KeyOf(r.GetKey())
		for _, arn := range r.GetVpcLink().GetTargetArns() {
			if other := balancing.OtherLinkTo(v, k, arn); other != "" {
				found = append(found, Finding{Kind: LinkTarget, Subject: k, Message: fmt.Sprintf(
					"On AWS, the later of the VPC links %s and %s fails, because a load balancer can have only one link of version 1. "+
						"Use one link for all APIs.", k.ID, other)})
			}
			if balancing.IsLinkTarget(v, k.Account, k.Region, arn) {
				continue
			}
			found = append(found, Finding{Kind: LinkTarget, Subject: k, Message: fmt.Sprintf(
				"On AWS, the VPC link %s fails, because account %s has no load balancer %s in %s. "+
					"Name a load balancer of this account. Create it before the link, or give it an address with `postern api balancer set`.",
				k.ID, k.Account, arn, k.Region)})
		}
	}
	return found
}

// checkTargetOwner reports an integration whose integrationTarget belongs to another account.
func (s *served) checkTargetOwner(verb, path string, in *apigatewayv1.Integration) {
	if in.GetConnectionType() != "VPC_LINK" {
		return
	}
	if err := balancing.CheckTargetOwner(s.api.Account, s.filled(in.GetIntegrationTarget())); err != nil {
		s.add(LinkTarget, s.deployment, "On AWS, %s %s in stage %s of API %s fails, because %v. "+
			"Name a load balancer of this account.", verb, path, s.stage, s.api.ID, err)
	}
}
