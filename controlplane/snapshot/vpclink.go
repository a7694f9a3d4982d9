package snapshot

import (
	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindVPCLink = "vpclink"

// vpcLink publishes the resource with the targets of a VPC link. Edges send the requests of integrations
// that use the link to these targets.
func (b *Builder) vpcLink(k state.Key, r *statev1.Record) {
	name := kindVPCLink + "/" + k.ID
	if m := r.GetVpcLink(); m != nil {
		b.Offer(name, "", &edgev1.VpcLink{Id: k.ID, Account: k.Account, Region: k.Region, TargetArns: m.GetTargetArns()})
		return
	}
	b.Offer(name, "", nil)
}
