package snapshot

import (
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindVPCLink = "vpclink"

// updateVPCLinkResource publishes a VPC link of either version. Edges send the requests of integrations that use the
// link to its load balancer.
func (b *Builder) updateVPCLinkResource(v *state.View, r *statev1.Record) {
	b.SetResource(kindVPCLink+"/"+r.GetKey().GetId(), "", reach.Link(v, r))
}
