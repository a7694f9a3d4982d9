package reach

import (
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the types of the resources that can be attached to a transit gateway.
const (
	AttachedVPC     = "vpc"
	AttachedPeering = "peering"
)

// PeerOf returns the gateway at the other end of a peering attachment.
func PeerOf(p *ec2v1.TransitGatewayPeeringAttachment) *ec2v1.PeeringTgwInfo {
	if p.GetTransitGatewayId() == p.GetRequesterTgwInfo().GetTransitGatewayId() {
		return p.GetAccepterTgwInfo()
	}
	return p.GetRequesterTgwInfo()
}

// Peering returns a peering attachment of the gateway, or nil if there is none or it was deleted.
func (g Gateway) Peering(id string) *ec2v1.TransitGatewayPeeringAttachment {
	p := g.View.Get(g.ChildKey(statev1.Type_TYPE_TRANSIT_GATEWAY_PEERING, id)).GetTransitGatewayPeering()
	if p.GetState() == AttachmentDeleted {
		return nil
	}
	return p
}

// Peerings returns the gateway's available and pending peering attachments.
func (g Gateway) Peerings() []*ec2v1.TransitGatewayPeeringAttachment {
	var all []*ec2v1.TransitGatewayPeeringAttachment
	for _, r := range g.children(statev1.Type_TYPE_TRANSIT_GATEWAY_PEERING) {
		if p := r.GetTransitGatewayPeering(); p.GetState() != AttachmentDeleted {
			all = append(all, p)
		}
	}
	return all
}

// Target returns an attachment of either type as route tables refer to it, or nil if there is none or it has ended.
func (g Gateway) Target(id string) *ec2v1.TransitGatewayRouteAttachment {
	target := &ec2v1.TransitGatewayRouteAttachment{TransitGatewayAttachmentId: &id}
	if a := g.Attachment(id); a != nil {
		target.ResourceType = new(AttachedVPC)
		target.ResourceId = a.VpcId
		return target
	}
	if p := g.Peering(id); p != nil {
		target.ResourceType = new(AttachedPeering)
		target.ResourceId = PeerOf(p).TransitGatewayId
		return target
	}
	return nil
}
