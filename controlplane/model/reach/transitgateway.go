package reach

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// GatewayFacts returns the facts about a transit gateway, or nil if it does not exist.
func GatewayFacts(v *state.View, id string) *edgev1.TransitGateway {
	type key string
	return state.Memoize(v, key(id), func(v *state.View) *edgev1.TransitGateway {
		g := FindGateway(v, "", id)
		if g.Record == nil {
			return nil
		}
		m := &edgev1.TransitGateway{
			Id:          id,
			Account:     g.Record.GetKey().GetAccount(),
			Attachments: map[string]*edgev1.TransitAttachment{},
			Region:      g.Record.GetKey().GetRegion(),
			Peers:       map[string]*edgev1.TransitAttachment{},
			Tables:      map[string]*edgev1.TransitTable{},
		}
		associated := map[string]string{}
		for _, t := range g.Tables() {
			table := t.GetTable().GetTransitGatewayRouteTableId()
			m.Tables[table] = g.tableFacts(t)
			for _, attachment := range t.GetAssociations() {
				associated[attachment] = table
			}
		}
		references := g.Record.GetTransitGateway().GetOptions().GetSecurityGroupReferencingSupport() == Enable
		for _, a := range g.Attachments() {
			available := a.GetState() == AttachmentAvailable
			m.Attachments[a.GetVpcId()] = &edgev1.TransitAttachment{
				Id:              a.GetTransitGatewayAttachmentId(),
				Available:       available,
				Subnets:         a.GetSubnetIds(),
				Table:           associated[a.GetTransitGatewayAttachmentId()],
				GroupReferences: references && available && a.GetOptions().GetSecurityGroupReferencingSupport() == Enable,
			}
		}
		for _, p := range g.Peerings() {
			m.Peers[PeerOf(p).GetTransitGatewayId()] = &edgev1.TransitAttachment{
				Id:        p.GetTransitGatewayAttachmentId(),
				Available: p.GetState() == AttachmentAvailable,
				Table:     associated[p.GetTransitGatewayAttachmentId()],
			}
		}
		return m
	})
}

func (g Gateway) tableFacts(t *statev1.TransitGatewayRouteTable) *edgev1.TransitTable {
	m := &edgev1.TransitTable{Routes: map[string]*edgev1.TransitRoute{}}
	for _, r := range g.Routes(t) {
		route := &edgev1.TransitRoute{Type: r.GetType()}
		for _, a := range r.GetTransitGatewayAttachments() {
			if a.GetResourceType() == AttachedPeering {
				route.Peer = a.GetResourceId()
			} else {
				route.Vpc = a.GetResourceId()
			}
		}
		if p, err := netip.ParsePrefix(r.GetDestinationCidrBlock()); err == nil {
			m.Routes[p.Masked().String()] = route
		}
	}
	return m
}

// gatewaysOf returns the sorted IDs of the transit gateways to which a VPC has an available attachment.
func gatewaysOf(v *state.View, vpc string) []string {
	type key string
	return state.Memoize(v, key(vpc), func(v *state.View) []string {
		var ids []string
		for _, r := range v.Where(statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT, func(r *statev1.Record) bool {
			a := r.GetTransitGatewayAttachment()
			return a.GetVpcId() == vpc && a.GetState() == AttachmentAvailable
		}) {
			ids = append(ids, r.GetTransitGatewayAttachment().GetTransitGatewayId())
		}
		slices.Sort(ids)
		return slices.Compact(ids)
	})
}

// ReferableThroughGateways returns the other VPCs whose security groups the inbound rules of a VPC can refer
// to through a transit gateway. The gateway and both attachments must have SecurityGroupReferencingSupport.
func ReferableThroughGateways(v *state.View, vpc *statev1.Key) []*statev1.Record {
	var all []*statev1.Record
	for _, gateway := range gatewaysOf(v, vpc.GetId()) {
		attachments := GatewayFacts(v, gateway).GetAttachments()
		for _, id := range slices.Sorted(maps.Keys(attachments)) {
			if id != vpc.GetId() && attachments[id].GetGroupReferences() && attachments[vpc.GetId()].GetGroupReferences() {
				all = append(all, v.Find(statev1.Type_TYPE_VPC, "", id))
			}
		}
	}
	return all
}
