package snapshot

import (
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindVPCLink = "vpclink"

// vpcLinks publishes the VPC links of both versions. Edges send the requests of integrations that use a
// link to its load balancer.
func (b *Builder) vpcLinks(v *state.View) {
	for _, t := range []statev1.Type{statev1.Type_TYPE_VPC_LINK, statev1.Type_TYPE_VPC_LINK_V2} {
		for r := range v.All(t) {
			b.Offer(kindVPCLink+"/"+r.GetKey().GetId(), "", reach.Link(v, r))
		}
	}
}
